import type { Timer, Timers } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import type { OperationalError } from "../../lib/error.ts";
import { ZooKeeperClient, type ZooKeeperClientOptions } from "../../zookeeper/client/client.ts";

/** Why ZooKeeper does not serve a session. Each tool turns it into its own error or result. */
export interface Silence {
  /** Whether the session was given up at its time limit. */
  readonly isLate: boolean;
  /** Set if another cluster's ensemble has responded. */
  readonly refusal: OperationalError | undefined;
  /** For messages: the last failure with each member. */
  readonly reason: string;
}

/** A tool's session with ZooKeeper. It starts to connect at once, and requests wait for the connection. */
export class ToolSession {
  readonly client: ZooKeeperClient;
  readonly #timers: Timers;
  #limit: Timer | undefined;
  #isLate = false;

  constructor(host: Host, options: ZooKeeperClientOptions) {
    this.#timers = host.timers;
    this.client = new ZooKeeperClient(host, options);
    this.client.start();
  }

  /** Gives up the session after `ms`. Pending and later requests then fail with ConnectionLoss. */
  limitTo(ms: number): void {
    this.liftLimit();
    this.#limit = this.#timers.after(ms, () => {
      this.#isLate = true;
      void this.client.abandon();
    });
  }

  liftLimit(): void {
    this.#limit?.cancel();
  }

  /** Resolves with undefined once there is a connection, or with the reason why there will be none. */
  async connect(): Promise<Silence | undefined> {
    return (await this.client.whenConnected()) ? undefined : this.silence();
  }

  /** For a caller whose request has failed, or has taken too long. */
  silence(): Silence {
    const { state, failures, refusal } = this.client;
    return { isLate: this.#isLate, refusal, reason: state === "connected" ? "its member does not respond" : failures };
  }

  close(): Promise<void> {
    this.liftLimit();
    return this.client.close();
  }
}

interface LimitedOptions extends ZooKeeperClientOptions {
  /** For connecting and for the work together, unless the work lifts the limit. */
  readonly timeoutMs: number;
}

/** Runs `work` in a session of its own, and closes it. */
export async function withToolSession<T>(
  host: Host,
  { timeoutMs, ...options }: LimitedOptions,
  work: (session: ToolSession) => Promise<T>,
): Promise<T> {
  const session = new ToolSession(host, options);
  session.limitTo(timeoutMs);
  try {
    return await work(session);
  } finally {
    await session.close();
  }
}
