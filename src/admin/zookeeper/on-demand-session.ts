import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import { within } from "../../host/wait.ts";
import { OperationalError } from "../../lib/error.ts";
import type { ZooKeeperClient } from "../../zookeeper/client/client.ts";
import type { ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import { ToolSession } from "./tool-session.ts";

interface OnDemandOptions {
  readonly connect: string;
  readonly security: ZooKeeperSecurity | undefined;
  /** For each use, including the time to connect. */
  readonly timeoutMs: number;
  readonly onClose?: () => void;
}

const SESSION_TIMEOUT_MS = 10_000;
const IDLE_MS = 60_000;

/** A ZooKeeper session for reading, which is kept only while it is used. */
export class OnDemandSession {
  readonly #host: Host;
  readonly #options: OnDemandOptions;
  #session: ToolSession | undefined;
  #idle: Timer | undefined;

  constructor(host: Host, options: OnDemandOptions) {
    this.#host = host;
    this.#options = options;
  }

  /** Rejects with ERR_NO_SESSION, naming `path`, if ZooKeeper does not respond in time. */
  async use<T extends object>(path: string, work: (client: ZooKeeperClient) => Promise<T>): Promise<T> {
    const { connect, security, timeoutMs } = this.#options;
    const session = (this.#session ??= new ToolSession(this.#host, {
      connect,
      security,
      sessionTimeoutMs: SESSION_TIMEOUT_MS,
    }));
    const { client } = session;
    this.#idle?.cancel();
    this.#idle = this.#host.timers.after(timeoutMs + IDLE_MS, () => void this.close());
    // A client that has found only another ensemble is closed, and its requests fail with a less telling error.
    const working = work(client).catch((error: unknown) => {
      if (client.refusal === undefined) throw error;
    });
    const result = await within(this.#host.timers, timeoutMs, working);
    if (result !== undefined && client.refusal === undefined) return result;
    const { refusal, reason } = session.silence();
    // Otherwise requests would pile up in the client for as long as there is no quorum.
    if (this.#session === session) this.#session = undefined;
    await client.abandon();
    throw refusal ?? noSession(path, reason);
  }

  async close(): Promise<void> {
    const session = this.#session;
    this.#session = undefined;
    this.#idle?.cancel();
    this.#options.onClose?.();
    await session?.close();
  }
}

export function noSession(path: string, reason: string): OperationalError {
  return new OperationalError(
    "ERR_NO_SESSION",
    `failed to read ${path} from ZooKeeper (${reason}); check that more than half of the members run`,
  );
}
