import type { Timers } from "../../../host/clock.ts";
import { OperationalError, toError } from "../../../lib/error.ts";

/** `step` runs one step and returns true if it was the last. */
interface Job {
  step(): boolean;
  reject(error: Error): void;
}

/** How many jobs run at a time; the rest wait. Each active job may hold a decompressed batch. */
const ACTIVE_MAX = 8;

/**
 * Runs message format conversions round-robin, one step per event loop turn, so that other work waits for one step at
 * most. The callers bound the queue: a connection has one job at a time.
 */
export class Conversions {
  readonly #timers: Timers;
  /** The first ACTIVE_MAX jobs are active. */
  readonly #jobs: Job[] = [];
  #next = 0;
  #scheduled = false;
  #closed = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Resolves with the job's result. Rejects with ERR_STOPPING after `close`, and the request then gets no response. */
  run<T>(job: Generator<undefined, T>): Promise<T> {
    if (this.#closed) return Promise.reject(stopping());
    return new Promise((resolve, reject) => {
      const step = (): boolean => {
        const result = job.next();
        if (result.done === true) resolve(result.value);
        return result.done === true;
      };
      this.#jobs.push({ step, reject });
      this.#schedule();
    });
  }

  close(): void {
    this.#closed = true;
    for (const job of this.#jobs.splice(0)) job.reject(stopping());
  }

  #schedule(): void {
    if (this.#scheduled || this.#jobs.length === 0) return;
    this.#scheduled = true;
    this.#timers.soon(() => {
      this.#scheduled = false;
      this.#turn();
      this.#schedule();
    });
  }

  #turn(): void {
    if (this.#next >= Math.min(this.#jobs.length, ACTIVE_MAX)) this.#next = 0;
    const job = this.#jobs[this.#next];
    if (job === undefined) return;
    if (this.#isOver(job)) this.#jobs.splice(this.#next, 1);
    else this.#next++;
  }

  #isOver(job: Job): boolean {
    try {
      return job.step();
    } catch (error) {
      job.reject(toError(error));
      return true;
    }
  }
}

function stopping(): OperationalError {
  return new OperationalError(
    "ERR_STOPPING",
    "This broker is shutting down and no longer converts records. Retry on another broker, or after the restart",
  );
}
