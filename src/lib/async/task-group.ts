import { toError } from "../error.ts";

/**
 * Owns background tasks: `run` starts one, failures go to `onError`, and `settled` waits for all of them. This is the
 * only place where a promise may go unawaited.
 */
export class TaskGroup {
  readonly #running = new Set<Promise<void>>();
  readonly #onError: (error: Error) => void;

  constructor(onError: (error: Error) => void) {
    this.#onError = onError;
  }

  get size(): number {
    return this.#running.size;
  }

  run(task: () => Promise<void>): void {
    const promise: Promise<void> = Promise.resolve()
      .then(task)
      .then(
        () => void this.#running.delete(promise),
        (thrown: unknown) => {
          this.#running.delete(promise);
          this.#onError(toError(thrown));
        },
      );
    this.#running.add(promise);
  }

  async settled(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running);
  }
}
