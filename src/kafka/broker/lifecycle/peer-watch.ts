import type { Timer } from "../../../host/clock.ts";
import type { Host } from "../../../host/host.ts";
import { errorCode, toError } from "../../../lib/error.ts";
import type { BrokerConnection } from "../../client/broker-connection.ts";

/** How long a broker has to answer a probe. */
const ANSWER_MS_MAX = 300;
/** Bounds of the time from one connection attempt to the next. It doubles until a connection outlasts the maximum. */
const RETRY_MS_FIRST = 20;
const RETRY_MS_MAX = 5000;

export interface PeerWatchOptions {
  readonly host: Pick<Host, "clock" | "timers" | "fail">;
  connect(): Promise<BrokerConnection>;
  /** Resolves with the version of the unanswered probe, or with undefined if none could be sent. */
  probe(): Promise<number | undefined>;
  /** Removes the broker's registration, unless it has answered that probe. */
  remove(probeVersion: number): Promise<void>;
}

/**
 * Holds an idle connection to another broker, which the kernel closes when that broker's process dies. The broker is
 * dead if it then refuses a connection, ignores a probe, and refuses again. A timeout proves nothing.
 */
export class PeerWatch {
  readonly #options: PeerWatchOptions;
  #connection: BrokerConnection | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(options: PeerWatchOptions) {
    this.#options = options;
    // Not awaited at shutdown, which must not wait for an address that drops packets.
    this.#run().catch((error: unknown) => options.host.fail(toError(error)));
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#connection?.close();
  }

  async #run(): Promise<void> {
    const { clock } = this.#options.host;
    for (let retryMs = RETRY_MS_FIRST; !this.#isClosed; retryMs = Math.min(2 * retryMs, RETRY_MS_MAX)) {
      const beganMs = clock.monotonicMs();
      if ((await this.#holdConnection()) === "refused") await this.#suspect();
      const tookMs = clock.monotonicMs() - beganMs;
      if (tookMs > RETRY_MS_MAX) retryMs = RETRY_MS_FIRST;
      await this.#sleep(Math.max(0, retryMs - tookMs));
    }
  }

  async #suspect(): Promise<void> {
    const probeVersion = await this.#options.probe();
    if (probeVersion === undefined) return;
    await this.#sleep(ANSWER_MS_MAX);
    if ((await this.#holdConnection()) === "refused") await this.#options.remove(probeVersion);
  }

  /** Resolves when the connection has failed or closed. */
  async #holdConnection(): Promise<"refused" | "ended"> {
    try {
      this.#connection = await this.#options.connect();
    } catch (error) {
      if (errorCode(error) === undefined) throw error;
      return errorCode(error) === "ECONNREFUSED" && !this.#isClosed ? "refused" : "ended";
    }
    if (this.#isClosed) this.#connection.close();
    await this.#connection.whenClosed();
    return "ended";
  }

  /** Never resolves once the watch is closed. */
  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      if (!this.#isClosed) this.#timer = this.#options.host.timers.after(ms, resolve);
    });
  }
}
