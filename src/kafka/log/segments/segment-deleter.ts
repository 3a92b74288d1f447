import type { Timer, Timers } from "../../../host/clock.ts";
import type { Scheduler } from "../../../host/scheduler/scheduler.ts";
import { closeAll, type Closable } from "../../../lib/async/close-all.ts";
import type { Segment } from "./segment.ts";

/** The longest delay that a timer supports. */
const DELAY_MS_MAX = 2 ** 31 - 1;
/** The cost of closing a segment. */
const CLOSE_ITEMS = 10;

/** Closing a segment need not wait for anything, so thousands would be closed in one turn. */
export function closeSegments(scheduler: Scheduler, segments: readonly Closable[]): Promise<void> {
  const pace = scheduler.background();
  return closeAll(segments, () => pace.step(CLOSE_ITEMS));
}

/** Renames segments that were removed from their log to `.deleted`, and deletes their files after a delay. */
export class SegmentDeleter {
  readonly #timers: Timers;
  readonly #scheduler: Scheduler;
  readonly #background: (task: () => Promise<void>) => void;
  readonly #waiting = new Map<Timer, readonly Segment[]>();
  readonly #started = new WeakSet<Timer>();

  constructor(timers: Timers, scheduler: Scheduler, background: (task: () => Promise<void>) => void) {
    this.#timers = timers;
    this.#scheduler = scheduler;
    this.#background = background;
  }

  /** With `keptIn`, the `.log` files move to that directory instead. */
  scheduleDeletion(segments: readonly Segment[], delayMs: number, keptIn?: string): void {
    const timer = this.#timers.after(Math.min(delayMs, DELAY_MS_MAX), () => this.#remove(timer, segments));
    // Register them before a rename can fail, because nothing else would close them.
    this.#waiting.set(timer, segments);
    for (const segment of segments) {
      if (keptIn === undefined) segment.markDeleted();
      else segment.setAside(keptIn);
    }
  }

  /** Ends all delays. */
  hurry(): void {
    for (const [timer, segments] of this.#waiting) if (!this.#started.has(timer)) this.#remove(timer, segments);
  }

  #remove(timer: Timer, segments: readonly Segment[]): void {
    timer.cancel();
    this.#started.add(timer);
    this.#background(async () => {
      for (const segment of segments) await segment.remove();
      // Only after the removals: if one fails, `close` must still find the remaining segments.
      this.#waiting.delete(timer);
    });
  }

  /** Files that still await deletion are removed at the next startup. */
  async close(): Promise<void> {
    const segments = [...this.#waiting.values()].flat();
    for (const timer of this.#waiting.keys()) timer.cancel();
    this.#waiting.clear();
    await closeSegments(this.#scheduler, segments);
  }
}
