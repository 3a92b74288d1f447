import type { RealHost } from "../../host/real/host.ts";
import { serveHttp, type HttpServer, type Page } from "../../host/real/http/http.ts";
import { loopFamilies, processFamilies } from "../../host/real/process/process-metrics.ts";
import { OperationalError, toError } from "../../lib/error.ts";
import { family, labels, METRICS_CONTENT_TYPE, prepareMetrics, renderMetrics, type Family } from "../../lib/metrics.ts";
import { printable } from "../../lib/text/printable.ts";

/** The readiness and metrics of one component (broker or member) at one moment. */
export interface Observation {
  /** Why the component is not ready for clients; undefined if it is ready. */
  readonly unready: string | undefined;
  readonly families: readonly Family[];
}

/** A component named `broker` or `member`, which may run in another thread. */
export interface Observed {
  readonly name: string;
  observe(): Observation | Promise<Observation>;
}

export interface EndpointAddress {
  /** Undefined listens on all addresses. */
  readonly host: string | undefined;
  readonly port: number;
  readonly alsoOnLoopback?: boolean;
  /** The config key that sets the port, for error messages. */
  readonly setting: string;
}

/** Observes a component in this thread, adding event loop metrics. `current` returns undefined until it has started. */
export function observed(host: RealHost, name: "broker" | "member", current: () => Observation | undefined): Observed {
  const loop = loopFamilies(name, host.callbacks, host.memory);
  return {
    name,
    observe() {
      const component = current();
      return component === undefined
        ? { unready: "it has not started yet", families: loop }
        : { unready: component.unready, families: [...component.families, ...loop] };
    },
  };
}

/**
 * Serves /metrics and /ready for all components of a process. Rejects with ERR_METRICS_PORT if the port cannot be
 * bound.
 */
export async function serveMetrics(
  { setting, ...address }: EndpointAddress,
  components: readonly Observed[],
  disks: readonly Family[],
): Promise<HttpServer> {
  const own = [...disks, ...processFamilies()];
  const observeAll = (): Promise<readonly { readonly name: string; readonly observation: Observation }[]> =>
    Promise.all(
      components.map(async (component) => ({ name: component.name, observation: await component.observe() })),
    );
  const metrics = async (): Promise<Page> => {
    const observations = await observeAll();
    const readiness = family("gauge", "odradek_ready", "1 if the component is ready, as /ready reports it", () =>
      observations.map(({ name, observation }) => [
        labels({ component: name }),
        Number(observation.unready === undefined),
      ]),
    );
    const families = [...observations.flatMap(({ observation }) => observation.families), readiness, ...own];
    await prepareMetrics(families);
    return { status: 200, contentType: METRICS_CONTENT_TYPE, chunks: renderMetrics(families) };
  };
  const ready = async (): Promise<Page> => {
    const reasons = (await observeAll()).flatMap(({ name, observation: { unready } }) =>
      unready === undefined ? [] : [`the ${name} is not ready: ${printable(unready)}\n`],
    );
    return {
      status: reasons.length === 0 ? 200 : 503,
      contentType: "text/plain; charset=utf-8",
      chunks: reasons.length === 0 ? ["ready\n"] : reasons,
    };
  };
  try {
    // Components start collecting metrics when they are first observed.
    const [server] = await Promise.all([
      serveHttp({ ...address, pages: { "/metrics": metrics, "/ready": ready } }),
      observeAll(),
    ]);
    return server;
  } catch (error) {
    const cause = toError(error);
    throw new OperationalError(
      "ERR_METRICS_PORT",
      `failed to serve metrics on port ${address.port}: ${cause.message}. Choose another port with ${setting}`,
      { cause },
    );
  }
}
