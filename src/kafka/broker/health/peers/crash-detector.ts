import type { Host } from "../../../../host/host.ts";
import { PeerTimeout } from "../../../../host/peer-timeout.ts";
import { Backoff, Sleeper } from "../../../../host/wait.ts";
import { errorCode, isOperational, toError } from "../../../../lib/error.ts";
import type { PeerLink } from "../../../client/connection/peer-link.ts";

/** How long a broker has to answer a liveness probe. */
const ANSWER_MS_MAX = 300;
/** Bounds of the time from one connection attempt to the next. It doubles until a connection outlasts the maximum. */
const RETRY_MS_FIRST = 20;
const RETRY_MS_MAX = 5000;
/** A dying process may reset an attempt before its port closes. After more failures, a refusal has another cause. */
const FAILURES_MAX = 2;

export interface CrashDetectorOptions {
  readonly host: Pick<Host, "clock" | "timers" | "fail">;
  readonly link: PeerLink;
  /** Resolves with the version of the unanswered probe, or with undefined if none could be sent. */
  probe(): Promise<number | undefined>;
  /** Removes the broker's registration, unless it has answered that probe. */
  remove(probeVersion: number): Promise<void>;
}

/** How an attempt to hold a connection has ended. Only a "closed" one was established. */
type Outcome = "closed" | "refused" | "failed";

/** What follows from the end of a connection that was established. */
interface Suspicion {
  /** Later attempts that were neither established nor refused. */
  readonly failures: number;
  probeVersion: number | undefined;
}

/**
 * Holds an idle connection to another broker, which the kernel closes when that broker's process dies. The broker is
 * dead if it then refuses a connection, ignores a probe, and refuses again. A timeout proves nothing, and nor do
 * refusals alone: a firewall may cause them for good, and sooner or later a live broker would be too busy to answer.
 */
export class CrashDetector {
  readonly #options: CrashDetectorOptions;
  readonly #sleeper: Sleeper;
  #probeTimeout: PeerTimeout | undefined;
  #isClosed = false;

  constructor(options: CrashDetectorOptions) {
    this.#options = options;
    this.#sleeper = new Sleeper(options.host.timers);
    // Not awaited at shutdown, which must not wait for ZooKeeper.
    this.#run().catch((error: unknown) => options.host.fail(toError(error)));
  }

  close(): void {
    this.#isClosed = true;
    this.#sleeper.close();
    this.#probeTimeout?.close();
    this.#options.link.close();
  }

  async #run(): Promise<void> {
    const { clock } = this.#options.host;
    let suspicion: Suspicion | undefined;
    const backoff = new Backoff(RETRY_MS_FIRST, RETRY_MS_MAX);
    while (!this.#isClosed) {
      let retryMs = backoff.next();
      const beganMs = clock.monotonicMs();
      const outcome = await this.#holdConnection();
      if (this.#isClosed) return;
      suspicion = suspicionAfter(outcome, suspicion);
      if (outcome === "refused" && suspicion !== undefined) {
        // The first refusal causes the probe, and the next one the removal.
        if (suspicion.probeVersion !== undefined) await this.#options.remove(suspicion.probeVersion);
        else if (await this.#probe(suspicion)) continue;
      }
      const tookMs = clock.monotonicMs() - beganMs;
      if (tookMs > RETRY_MS_MAX) {
        backoff.reset();
        retryMs = backoff.next();
      }
      await this.#sleeper.sleep(Math.max(0, retryMs - tookMs));
    }
  }

  /** Resolves with true once the broker has had its time to answer, and with false if no probe could be sent. */
  async #probe(suspicion: Suspicion): Promise<boolean> {
    suspicion.probeVersion = await this.#options.probe();
    if (suspicion.probeVersion === undefined) return false;
    // What stalls this process, such as a busy machine, may stall the other broker or ZooKeeper too.
    await new Promise<void>((resolve) => {
      this.#probeTimeout = new PeerTimeout(this.#options.host, resolve);
      if (!this.#isClosed) this.#probeTimeout.start(ANSWER_MS_MAX);
    });
    return true;
  }

  /** Resolves when the connection has failed or closed. */
  async #holdConnection(): Promise<Outcome> {
    try {
      await (await this.#options.link.connection()).whenClosed();
      return "closed";
    } catch (error) {
      if (!isOperational(error)) throw error;
      return errorCode(error) === "ECONNREFUSED" ? "refused" : "failed";
    }
  }
}

function suspicionAfter(outcome: Outcome, before: Suspicion | undefined): Suspicion | undefined {
  if (outcome === "closed") return { failures: 0, probeVersion: undefined };
  if (outcome === "refused" || before === undefined) return before;
  return before.failures < FAILURES_MAX ? { ...before, failures: before.failures + 1 } : undefined;
}
