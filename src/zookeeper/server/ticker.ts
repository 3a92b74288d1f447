import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";

/** Fires at each multiple of the tick time on the monotonic clock, which is when ExpiryQueue buckets are due. */
export class Ticker {
  readonly #host: Pick<Host, "clock" | "timers">;
  readonly #tickMs: number;
  readonly #onTick: (now: number) => void;
  #timer: Timer | undefined;
  #skipped = false;

  constructor(host: Pick<Host, "clock" | "timers">, tickMs: number, onTick: (now: number) => void) {
    this.#host = host;
    this.#tickMs = tickMs;
    this.#onTick = onTick;
  }

  start(): void {
    const { clock, timers } = this.#host;
    const now = clock.monotonicMs();
    const dueMs = now - (now % this.#tickMs) + this.#tickMs;
    const timer = timers.after(dueMs - now, () => {
      // After a process stall, handle the input that arrived in the meantime before expiring anything.
      timers.soon(() => {
        if (this.#timer !== timer) return;
        this.#tick(dueMs);
        if (this.#timer === timer) this.start();
      });
    });
    this.#timer = timer;
  }

  /** Skips one tick after a stall, so that peers can be heard before anything expires. */
  #tick(dueMs: number): void {
    const now = this.#host.clock.monotonicMs();
    this.#skipped = !this.#skipped && now - dueMs > this.#tickMs / 2;
    if (!this.#skipped) this.#onTick(now);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
