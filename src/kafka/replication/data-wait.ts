import type { Timer, Timers } from "../../host/clock.ts";

export interface DataWaitOptions<T> {
  readonly timers: Timers;
  readonly minBytes: number;
  readonly maxWaitMs: number;
  /** The number of bytes that a read of the target would return; Infinity if the fetch should not wait. */
  availableIn(target: T): number;
}

/** A fetch's wait for `minBytes`. A change costs work only for the target that changed. Source: DelayedFetch.scala. */
export class DataWait<T> {
  /** Resolves when there is enough data, when `maxWaitMs` has elapsed, or on `finish`. */
  readonly done: Promise<void>;
  readonly #options: DataWaitOptions<T>;
  readonly #timer: Timer;
  readonly #changed = new Set<T>();
  /** The targets that have data, and the sum of their bytes. */
  readonly #available = new Map<T, number>();
  #bytes = 0;
  #resolve: (() => void) | undefined;

  /** `read`: the targets that the fetch has read. Records may have been appended while it waited for I/O. */
  constructor(read: readonly T[], options: DataWaitOptions<T>) {
    this.#options = options;
    this.done = new Promise((resolve) => (this.#resolve = resolve));
    this.#timer = options.timers.after(options.maxWaitMs, () => this.finish());
    if (read.length > 0) options.timers.soon(() => this.#check(read));
  }

  /** Checks the target once per event loop turn, however many appends the turn makes. */
  changed(target: T): void {
    if (this.#changed.size === 0)
      this.#options.timers.soon(() => {
        this.#check(this.#changed);
        this.#changed.clear();
      });
    this.#changed.add(target);
  }

  finish(): void {
    this.#timer.cancel();
    this.#resolve?.();
    this.#resolve = undefined;
  }

  #check(targets: Iterable<T>): void {
    for (const target of targets) {
      if (this.#resolve === undefined) return;
      const bytes = this.#options.availableIn(target);
      const before = this.#available.get(target) ?? 0;
      if (bytes === before) continue;
      this.#available.set(target, bytes);
      this.#bytes += bytes - before;
      if (this.#bytes >= this.#options.minBytes) this.finish();
    }
  }
}
