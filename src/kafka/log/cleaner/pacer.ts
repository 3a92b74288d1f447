import type { Host } from "../../../host/host.ts";
import { nextTurn, sleep } from "../../../host/wait.ts";

/** The cleaner lets the event loop run after this long. One more step, such as a job of RecordWork, may come on top. */
const SLICE_MS = 3;
/** Shorter sleeps are put off until they add up. */
const SLEEP_MS_MIN = 10;
/** A longer sleep is split, so that an abort or a new rate takes effect soon. */
const SLEEP_MS_MAX = 100;

/** Limits the cleaner's share of the event loop and of the disk. Source: kafka.utils.Throttler. */
export class Pacer {
  /** Bytes read and written since the broker started. */
  ioBytes = 0;
  readonly #host: Pick<Host, "clock" | "timers">;
  readonly #bytesPerSecond: () => number;
  #resumedMs = 0;
  /** Bytes transferred beyond what the rate allowed until `#settledMs`. */
  #excessBytes = 0;
  #settledMs: number;

  /** A rate of 0 or less means no limit. */
  constructor(host: Pick<Host, "clock" | "timers">, bytesPerSecond: () => number) {
    this.#host = host;
    this.#bytesPerSecond = bytesPerSecond;
    this.#settledMs = host.clock.monotonicMs();
  }

  get mustPause(): boolean {
    return this.#host.clock.monotonicMs() - this.#resumedMs >= SLICE_MS;
  }

  /** Resolves in the event loop's next turn. */
  async pause(): Promise<void> {
    await nextTurn(this.#host.timers);
    this.resumed();
  }

  /** Called when the cleaner gets the event loop back. */
  resumed(): void {
    this.#resumedMs = this.#host.clock.monotonicMs();
  }

  /** Called after a read or write. Waits until the rate allows more. `checkAborted` ends the wait by throwing. */
  async transferred(bytes: number, checkAborted: () => void): Promise<void> {
    this.ioBytes += bytes;
    this.#excessBytes += bytes;
    checkAborted();
    for (let waitMs = this.#settle(); waitMs >= SLEEP_MS_MIN; waitMs = this.#settle()) {
      await sleep(this.#host.timers, Math.min(Math.ceil(waitMs), SLEEP_MS_MAX));
      checkAborted();
    }
    this.resumed();
  }

  /** Returns how long it takes until the excess is within the rate. */
  #settle(): number {
    const nowMs = this.#host.clock.monotonicMs();
    const bytesPerMs = this.#bytesPerSecond() / 1000;
    const allowedBytes = bytesPerMs > 0 && bytesPerMs < Infinity ? (nowMs - this.#settledMs) * bytesPerMs : Infinity;
    this.#settledMs = nowMs;
    this.#excessBytes = Math.max(0, this.#excessBytes - allowedBytes);
    return this.#excessBytes === 0 ? 0 : this.#excessBytes / bytesPerMs;
  }
}
