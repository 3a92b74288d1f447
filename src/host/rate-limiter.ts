import type { Host } from "./host.ts";
import type { Sleeper } from "./wait.ts";

/** Shorter sleeps are put off until they add up. */
const SLEEP_MS_MIN = 10;
/** A longer sleep is split, so that a new rate takes effect soon. */
const SLEEP_MS_MAX = 100;

/** Holds background work to a rate of bytes. Source: kafka.utils.Throttler. */
export class RateLimiter {
  /** All bytes so far. */
  bytes = 0;
  readonly #host: Pick<Host, "clock">;
  readonly #bytesPerSecond: () => number;
  /** How many of `bytes` the rate had allowed at `#settledMs`. */
  #allowedBytes = 0;
  #settledMs: number;

  /** A rate of 0 or less means no limit. */
  constructor(host: Pick<Host, "clock">, bytesPerSecond: () => number) {
    this.#host = host;
    this.#bytesPerSecond = bytesPerSecond;
    this.#settledMs = host.clock.monotonicMs();
  }

  /** Call for each transfer. Resolves when the work may go on, or the sleeper is closed. */
  async take(bytes: number, sleeper: Pick<Sleeper, "sleep" | "isClosed">): Promise<void> {
    const total = (this.bytes += bytes);
    for (let ms = this.#msUntil(total); ms >= SLEEP_MS_MIN && !sleeper.isClosed; ms = this.#msUntil(total))
      await sleeper.sleep(Math.min(Math.ceil(ms), SLEEP_MS_MAX));
  }

  #msUntil(total: number): number {
    const nowMs = this.#host.clock.monotonicMs();
    const bytesPerMs = this.#bytesPerSecond() / 1000;
    const earnedBytes = bytesPerMs > 0 && bytesPerMs < Infinity ? (nowMs - this.#settledMs) * bytesPerMs : Infinity;
    this.#settledMs = nowMs;
    this.#allowedBytes = Math.min(this.bytes, this.#allowedBytes + earnedBytes);
    return total <= this.#allowedBytes ? 0 : (total - this.#allowedBytes) / bytesPerMs;
  }
}
