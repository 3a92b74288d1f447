import type { Host } from "../../../host/host.ts";
import { KafkaClient } from "../../../kafka/client/kafka-client.ts";
import type { ClientSecurity } from "../../../kafka/client/connection/security.ts";
import { errorCode, OperationalError, toError } from "../../../lib/error.ts";
import type { ClusterNode } from "../cluster.ts";

export const DEFAULT_TIMEOUT_MS = 30_000;
const REQUEST_TIMEOUT_MS = 10_000;
const POLL_MS_MAX = 50;

export interface SessionOptions {
  readonly host: Host;
  readonly nodes: readonly ClusterNode[];
  readonly clientId: string;
  readonly security: ClientSecurity | undefined;
  /** False for a node that is down, paused or isolated. */
  isAvailable(node: number): boolean;
}

/** One call of the kit, with a deadline and a client that caches nothing from earlier calls. */
export class Session {
  readonly client: KafkaClient;
  /** What the call is waiting for, for the error at its deadline. */
  waitingFor = "the brokers have not responded";
  readonly #options: SessionOptions;

  constructor(options: SessionOptions) {
    this.#options = options;
    const { host, nodes, clientId, security } = options;
    // A paused node would not respond, and an isolated one would give old metadata.
    const connect: Host["net"]["connect"] = (to) => {
      const node = nodes.find(({ kafka }) => kafka.port === to.port);
      if (node === undefined || options.isAvailable(node.id)) return host.net.connect(to);
      return Promise.reject(new OperationalError("ECONNREFUSED", `node ${node.id} is down, paused or isolated`));
    };
    this.client = new KafkaClient({
      host: { ...host, net: { ...host.net, connect } },
      bootstrap: nodes.map(({ kafka }) => kafka),
      clientId,
      security,
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      retryTimeoutMs: Infinity,
      random: host.random,
    });
  }

  get availableNodes(): readonly number[] {
    return this.#options.nodes.map(({ id }) => id).filter((id) => this.#options.isAvailable(id));
  }

  /** Rejects with ERR_TIMEOUT after `timeoutMs`. Closes the client in any case. */
  async run<T>(name: string, timeoutMs: number, work: (session: Session) => Promise<T>): Promise<T> {
    let isLate = false;
    const timer = this.#options.host.timers.after(timeoutMs, () => {
      isLate = true;
      void this.client.close();
    });
    try {
      return await work(this);
    } catch (error) {
      if (!isLate) throw error;
      throw new OperationalError("ERR_TIMEOUT", `${name} timed out after ${timeoutMs} ms: ${this.waitingFor}`);
    } finally {
      timer.cancel();
      await this.client.close();
    }
  }

  /** Polls until `obstacle` returns undefined. Failed connections count as obstacles. */
  async until(obstacle: () => Promise<string | undefined>): Promise<void> {
    for (let round = 1; ; round++) {
      const found = await obstacle().catch((error: unknown) => {
        if (!this.client.isRetriable(error) || errorCode(error) === "ERR_USAGE" || error instanceof Refusal)
          throw error;
        return toError(error).message;
      });
      if (found === undefined) return;
      this.waitingFor = found;
      await this.client.pause(Math.min(round, POLL_MS_MAX));
    }
  }
}

/** A broker's error that another attempt would get too. */
export class Refusal extends OperationalError {}
