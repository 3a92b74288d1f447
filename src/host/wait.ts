import type { Timers } from "./clock.ts";

/** The sleep of one loop, which other code can cut short. */
export class Sleeper {
  readonly #timers: Timers;
  #end: (() => void) | undefined;
  #closed = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  /** Resolves after `ms`, which may be Infinity, or at `wake` or `close`. One sleep at a time. */
  sleep(ms: number): Promise<void> {
    if (this.#closed) return Promise.resolve();
    return new Promise((resolve) => {
      const end = (): void => {
        if (this.#end === end) this.#end = undefined;
        timer?.cancel();
        resolve();
      };
      const timer = ms === Infinity ? undefined : this.#timers.after(ms, end);
      this.#end = end;
    });
  }

  /** Ends the current sleep, if there is one. Later sleeps are not affected. */
  wake(): void {
    this.#end?.();
  }

  /** Ends the current sleep, and makes every later one end at once. */
  close(): void {
    this.#closed = true;
    this.wake();
  }
}

/** Resolves after `ms`, or as soon as `signal` aborts. */
export function sleep(timers: Timers, ms: number, signal?: AbortSignal): Promise<void> {
  const sleeper = new Sleeper(timers);
  if (signal === undefined) return sleeper.sleep(ms);
  if (signal.aborted) return Promise.resolve();
  const wake = (): void => sleeper.wake();
  signal.addEventListener("abort", wake);
  return sleeper.sleep(ms).then(() => signal.removeEventListener("abort", wake));
}

/** Resolves after the current event-loop turn's input is handled. */
export function nextTurn(timers: Timers): Promise<void> {
  return new Promise((resolve) => timers.soon(resolve));
}

/** Settles like `work`, or resolves with undefined after `ms`. The work goes on, and a later failure is ignored. */
export function within<T>(timers: Timers, ms: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = timers.after(ms, () => resolve(undefined));
    work.finally(() => timer.cancel()).then(resolve, reject);
  });
}

/** Delays that double from `firstMs` up to `maxMs`. */
export class Backoff {
  readonly #firstMs: number;
  readonly #maxMs: number;
  #nextMs: number;

  constructor(firstMs: number, maxMs: number) {
    this.#firstMs = firstMs;
    this.#maxMs = maxMs;
    this.#nextMs = firstMs;
  }

  next(): number {
    const ms = this.#nextMs;
    this.#nextMs = Math.min(2 * ms, this.#maxMs);
    return ms;
  }

  reset(): void {
    this.#nextMs = this.#firstMs;
  }
}

/** Whether any of the attempts succeeds within `ms`. */
export async function anyWithin(timers: Timers, ms: number, attempts: readonly Promise<unknown>[]): Promise<boolean> {
  const succeeded = Promise.any(attempts).then(
    () => true,
    () => false,
  );
  return (await within(timers, ms, succeeded)) === true;
}
