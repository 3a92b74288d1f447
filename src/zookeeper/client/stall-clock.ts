import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";

/** Longer than a normal leader election, and short compared with the timeouts of Kafka clients and init systems. */
const STALLED_AFTER_MS = 2000;

/** Measures how long a client has waited for a connection or for the next response. */
export class StallClock {
  readonly #host: Pick<Host, "clock" | "timers">;
  #waitingSince: number | undefined;

  constructor(host: Pick<Host, "clock" | "timers">) {
    this.#host = host;
  }

  get isStalled(): boolean {
    return this.#msUntilStalled() <= 0;
  }

  /** Has no effect if the client is waiting already. */
  beginWaiting(): void {
    this.#waitingSince ??= this.#host.clock.monotonicMs();
  }

  endWaiting(): void {
    this.#waitingSince = undefined;
  }

  whenStalled(stalled: () => void): () => void {
    const schedule = (): Timer =>
      this.#host.timers.after(Math.max(0, Math.ceil(this.#msUntilStalled())), () => {
        if (this.isStalled) stalled();
        else timer = schedule();
      });
    let timer = schedule();
    return () => timer.cancel();
  }

  #msUntilStalled(): number {
    const now = this.#host.clock.monotonicMs();
    return STALLED_AFTER_MS - (now - (this.#waitingSince ?? now));
  }
}
