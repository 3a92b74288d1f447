import type { Host } from "../../../host/host.ts";
import { PeerTimeout } from "../../../host/peer-timeout.ts";
import { errorCode, isOperational, toError } from "../../../lib/error.ts";
import type { BrokerConnection } from "../../client/broker-connection.ts";

/** How long a broker has to answer a probe. */
const ANSWER_MS_MAX = 300;
/** Bounds of the time from one connection attempt to the next. It doubles until a connection outlasts the maximum. */
const RETRY_MS_FIRST = 20;
const RETRY_MS_MAX = 5000;
/** A dying process may reset an attempt before its port closes. After more failures, a refusal has another cause. */
const FAILURES_MAX = 2;

export interface PeerWatchOptions {
  readonly host: Pick<Host, "clock" | "timers" | "fail">;
  connect(): Promise<BrokerConnection>;
  /** Resolves with the version of the unanswered probe, or with undefined if none could be sent. */
  probe(): Promise<number | undefined>;
  /** Removes the broker's registration, unless it has answered that probe. */
  remove(probeVersion: number): Promise<void>;
}

/** What follows from the end of a connection that was established. */
interface Suspicion {
  /** Later attempts that were neither established nor refused. */
  failures: number;
  probeVersion: number | undefined;
}

/**
 * Holds an idle connection to another broker, which the kernel closes when that broker's process dies. The broker is
 * dead if it then refuses a connection, ignores a probe, and refuses again. A timeout proves nothing, and nor do
 * refusals alone: a firewall may cause them for good, and sooner or later a live broker would be too busy to answer.
 */
export class PeerWatch {
  readonly #options: PeerWatchOptions;
  #connection: BrokerConnection | undefined;
  #cancelWait: (() => void) | undefined;
  #isClosed = false;

  constructor(options: PeerWatchOptions) {
    this.#options = options;
    // Not awaited at shutdown, which must not wait for an address that drops packets.
    this.#run().catch((error: unknown) => options.host.fail(toError(error)));
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelWait?.();
    this.#connection?.close();
  }

  async #run(): Promise<void> {
    const { clock } = this.#options.host;
    let suspicion: Suspicion | undefined;
    for (let retryMs = RETRY_MS_FIRST; ; retryMs = Math.min(2 * retryMs, RETRY_MS_MAX)) {
      const beganMs = clock.monotonicMs();
      const outcome = await this.#holdConnection();
      if (this.#isClosed) return;
      if (outcome === "closed") suspicion = { failures: 0, probeVersion: undefined };
      else if (suspicion !== undefined && outcome === "failed") {
        if (++suspicion.failures > FAILURES_MAX) suspicion = undefined;
      } else if (suspicion?.probeVersion !== undefined) await this.#options.remove(suspicion.probeVersion);
      else if (suspicion !== undefined && (await this.#probe(suspicion))) continue;
      const tookMs = clock.monotonicMs() - beganMs;
      if (tookMs > RETRY_MS_MAX) retryMs = RETRY_MS_FIRST;
      await this.#sleep(Math.max(0, retryMs - tookMs));
    }
  }

  /** Resolves with true once the broker has had its time to answer, and with false if no probe could be sent. */
  async #probe(suspicion: Suspicion): Promise<boolean> {
    suspicion.probeVersion = await this.#options.probe();
    if (suspicion.probeVersion === undefined) return false;
    // What stalls this process, such as a busy machine, may stall the other broker or ZooKeeper too.
    await new Promise<void>((resolve) => {
      const timeout = new PeerTimeout(this.#options.host, resolve);
      this.#cancelWait = () => timeout.close();
      if (!this.#isClosed) timeout.start(ANSWER_MS_MAX);
    });
    return true;
  }

  /** Resolves when the connection has failed or closed. */
  async #holdConnection(): Promise<"refused" | "failed" | "closed"> {
    try {
      this.#connection = await this.#options.connect();
    } catch (error) {
      if (!isOperational(error)) throw error;
      return errorCode(error) === "ECONNREFUSED" ? "refused" : "failed";
    }
    if (this.#isClosed) this.#connection.close();
    await this.#connection.whenClosed();
    return "closed";
  }

  /** Never resolves once the watch is closed. */
  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      if (this.#isClosed) return;
      const timer = this.#options.host.timers.after(ms, resolve);
      this.#cancelWait = () => timer.cancel();
    });
  }
}
