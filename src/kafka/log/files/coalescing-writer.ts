import type { TaskGroup } from "../../../lib/task-group.ts";

/**
 * Keeps a file up to date in the background. One write runs at a time, and requests that arrive during it share the
 * next one. `write` must save the state at the time it is called.
 */
export class CoalescingWriter {
  readonly #tasks: TaskGroup;
  readonly #write: () => Promise<void>;
  #wanted = false;
  #saving: Promise<void> | undefined;

  constructor(tasks: TaskGroup, write: () => Promise<void>) {
    this.#tasks = tasks;
    this.#write = write;
  }

  get isIdle(): boolean {
    return this.#saving === undefined;
  }

  request(): void {
    this.#wanted = true;
    if (this.#saving !== undefined) return;
    const saving = this.#save();
    this.#saving = saving;
    this.#tasks.run(() => saving);
  }

  /** Resolves when all requested writes are done, or rejects with the error from `write`. */
  async settled(): Promise<void> {
    while (this.#saving !== undefined) await this.#saving;
  }

  async #save(): Promise<void> {
    // Yield, so that requests from one event loop turn share a write and `#saving` is set before this returns.
    await Promise.resolve();
    try {
      while (this.#wanted) {
        this.#wanted = false;
        await this.#write();
      }
    } finally {
      this.#saving = undefined;
    }
  }
}
