import type { DiskWatch } from "../../../host/disk-watch.ts";
import { scaledTo } from "../../../host/memory.ts";
import { RequestBudget } from "../../../host/request-budget.ts";
import { ConnectionQuotas } from "../../network/connection-quotas.ts";
import { RequestQueueLimit } from "../../network/request-queue-limit.ts";
import type { Route } from "../../network/request.ts";
import { Server, type ServerOptions } from "../../network/server.ts";
import { RESPONSE_BYTES_MAX, UnsentResponses } from "../../network/unsent-responses.ts";
import type { Endpoint } from "../../protocol/endpoint.ts";
import { plaintextClientLog } from "../../security/plaintext-clients.ts";
import { ListenerSet } from "../lifecycle/listener-set.ts";
import { bufferBytes } from "../settings/buffer-bytes.ts";
import type { StartupContext } from "./context.ts";
import type { Quotas } from "./quotas.ts";
import type { ShutdownSteps } from "./shutdown-steps.ts";

export interface Listeners {
  readonly listeners: ListenerSet;
  readonly queueLimit: RequestQueueLimit;
  readonly unsent: UnsentResponses;
}

/** What all listeners have in common. */
type SharedOptions = Required<
  Pick<ServerOptions, "quotas" | "rates" | "meters" | "budget" | "unsent" | "queueLimit" | "nextConnectionNumber">
>;

/** Binds every listener. The caller starts them. */
export async function bindListeners(
  context: StartupContext,
  routes: readonly Route[],
  quotas: Quotas,
  diskWatch: DiskWatch,
  shutdown: ShutdownSteps,
): Promise<Listeners> {
  const { host, config, settings, requests } = context;
  let connectionCount = 0;
  host.scheduler.allowLongSlicesWhile(() => !diskWatch.hasRunningSteps);
  const shared: SharedOptions = {
    nextConnectionNumber: () => connectionCount++,
    quotas: new ConnectionQuotas(
      (address) => settings.config.maxConnectionsPerIpOverrides.get(address) ?? settings.config.maxConnectionsPerIp,
      context.statePool,
    ),
    rates: quotas.connections,
    meters: quotas.clients,
    budget: new RequestBudget(host, {
      bytesMax: bufferBytes(settings, host.memory, "queued.max.request.bytes", config.queuedMaxRequestBytes),
      stallMsMax: config.requestTimeoutMs,
    }),
    unsent: new UnsentResponses(host, scaledTo(host.memory, RESPONSE_BYTES_MAX)),
    queueLimit: new RequestQueueLimit(config.queuedMaxRequests),
  };
  const listeners = new ListenerSet({
    ...context,
    createServer: (endpoint) => new Server(host, serverOptions(context, endpoint, shared), routes, requests),
  });
  shutdown.add(() => listeners.close());
  await listeners.bind();
  return { listeners, queueLimit: shared.queueLimit, unsent: shared.unsent };
}

function serverOptions(
  { host, settings, authorizer, tls, sasl, refusals }: StartupContext,
  endpoint: Endpoint,
  shared: SharedOptions,
): ServerOptions {
  const { config } = settings;
  const isLeftOpen = endpoint.securityProtocol === "PLAINTEXT" && config.interBrokerSecurityProtocol.endsWith("SSL");
  return {
    listenerName: endpoint.listenerName,
    tls: tls.server(endpoint.listenerName),
    sasl: sasl.server(endpoint.listenerName),
    host: endpoint.host === "" ? undefined : endpoint.host,
    port: endpoint.port,
    requestBytesMax: config.socketRequestMaxBytes,
    idleMsMax: config.connectionsMaxIdleMs,
    ...shared,
    authorizer,
    refusals,
    onClient: isLeftOpen ? plaintextClientLog(host) : undefined,
    // Source: protectedListener in SocketServer.scala.
    get isProtected() {
      const { listeners, interBrokerListenerName, controlPlaneListenerName } = settings.config;
      const ofData = listeners.filter(({ listenerName }) => listenerName !== controlPlaneListenerName);
      const name = endpoint.listenerName;
      return name === controlPlaneListenerName || (name === interBrokerListenerName && ofData.length > 1);
    },
    get connectionsMax() {
      const { maxConnections, listenerConnectionsMax } = settings.config;
      return Math.min(maxConnections, listenerConnectionsMax.get(endpoint.listenerName) ?? Infinity);
    },
  };
}
