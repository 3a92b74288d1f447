import type { Timer, Timers } from "../../../host/clock.ts";
import { closeAll } from "../../../lib/close-all.ts";
import type { Segment } from "./segment.ts";

/** What a timer can wait for. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/** Segments that are out of their log; their files stay, marked as deleted, for a while. */
export class SegmentBin {
  readonly #timers: Timers;
  readonly #background: (task: () => Promise<void>) => void;
  readonly #waiting = new Map<Timer, readonly Segment[]>();

  constructor(timers: Timers, background: (task: () => Promise<void>) => void) {
    this.#timers = timers;
    this.#background = background;
  }

  throwAway(segments: readonly Segment[], delayMs: number): void {
    const timer = this.#timers.after(Math.min(delayMs, DELAY_MS_MAX), () => {
      this.#background(async () => {
        for (const segment of segments) await segment.remove();
        // Only now: where the disk fails, the rest is still to be closed.
        this.#waiting.delete(timer);
      });
    });
    // Before anything can fail: nobody else would close them.
    this.#waiting.set(timer, segments);
    for (const segment of segments) segment.markDeleted();
  }

  /** The files that still wait are removed at the next start. */
  async close(): Promise<void> {
    const segments = [...this.#waiting.values()].flat();
    for (const timer of this.#waiting.keys()) timer.cancel();
    this.#waiting.clear();
    await closeAll(segments);
  }
}
