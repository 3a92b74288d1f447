import type { Timer } from "./clock.ts";
import type { Host } from "./host.ts";

/** A timer for a single, replaceable deadline on the monotonic clock. */
export class Alarm {
  readonly #host: Pick<Host, "clock" | "timers">;
  readonly #ring: () => void;
  #timer: Timer | undefined;

  constructor(host: Pick<Host, "clock" | "timers">, ring: () => void) {
    this.#host = host;
    this.#ring = ring;
  }

  /** Replaces the current deadline; undefined cancels it. */
  set(atMs: number | undefined): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (atMs === undefined) return;
    const { clock, timers } = this.#host;
    const timer = timers.after(Math.max(0, atMs - clock.monotonicMs()), () => {
      // After a process stall, handle pending input first so that the stall is not mistaken for a peer's timeout.
      timers.soon(() => {
        if (this.#timer !== timer) return;
        this.#timer = undefined;
        this.#ring();
      });
    });
    this.#timer = timer;
  }
}
