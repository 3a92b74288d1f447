import type { Timer, Timers } from "../../host/clock.ts";

export interface DataWaitOptions<T> {
  readonly timers: Timers;
  readonly minBytes: number;
  readonly maxWaitMs: number;
  /** The number of bytes that a read of the target would return; Infinity if the fetch should not wait. */
  availableIn(target: T): number;
  /** How much longer the fetch may wait, if the target has something other than records to send. */
  dueInMs?(target: T): number | undefined;
}

/** A few targets cost less to check than to put off, or to rid of repetitions. */
const CHECKED_AT_ONCE_MAX = 64;

/** A fetch's wait for `minBytes`. A change costs work only for the target that changed. Source: DelayedFetch.scala. */
export class DataWait<T> {
  /** Resolves when there is enough data, when `maxWaitMs` has elapsed, or on `finish`. */
  readonly done: Promise<void>;
  readonly #options: DataWaitOptions<T>;
  readonly #timer: Timer | undefined;
  #dueTimer: Timer | undefined;
  /** May list a target more than once. */
  #changed: T[] = [];
  /** The targets that have data, and the sum of their bytes. */
  #available: Map<T, number> | undefined;
  #bytes = 0;
  #resolve: (() => void) | undefined;

  /** `read`: the targets that the fetch has read. Records may have been appended while it waited for I/O. */
  constructor(read: readonly T[], options: DataWaitOptions<T>) {
    this.#options = options;
    this.done = new Promise((resolve) => (this.#resolve = resolve));
    if (read.length <= CHECKED_AT_ONCE_MAX) this.#check(read);
    else options.timers.soon(() => this.#check(read));
    if (this.#resolve !== undefined) this.#timer = options.timers.after(options.maxWaitMs, () => this.finish());
  }

  /** Checks the target after this turn of the event loop, so that one response takes all appends of the turn. */
  changed(target: T): void {
    if (this.#changed.length === 0) this.#options.timers.soon(() => this.#checkChanged());
    else if (this.#changed.at(-1) === target) return;
    this.#changed.push(target);
  }

  #checkChanged(): void {
    const changed = this.#changed;
    this.#changed = [];
    this.#check(changed.length <= CHECKED_AT_ONCE_MAX ? changed : [...new Set(changed)]);
  }

  finish(): void {
    this.#timer?.cancel();
    this.#dueTimer?.cancel();
    this.#resolve?.();
    this.#resolve = undefined;
  }

  #check(targets: readonly T[]): void {
    for (const target of targets) {
      if (this.#resolve === undefined) return;
      const dueMs = this.#options.dueInMs?.(target);
      if (dueMs !== undefined && dueMs < this.#options.maxWaitMs)
        this.#dueTimer ??= this.#options.timers.after(dueMs, () => this.finish());
      const bytes = this.#options.availableIn(target);
      const before = this.#available?.get(target) ?? 0;
      if (bytes === before) continue;
      this.#bytes += bytes - before;
      if (this.#bytes >= this.#options.minBytes) this.finish();
      else (this.#available ??= new Map()).set(target, bytes);
    }
  }
}
