import type { Slots } from "../../../lib/async/slots.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";

/**
 * Keeps a file up to date in the background. One write runs at a time, and requests that arrive during it share the
 * next one. `write` must save a state that is no older than the last request.
 */
export class CoalescingWriter {
  readonly #tasks: TaskGroup;
  readonly #write: () => Promise<void>;
  #wanted = false;
  #saving: Promise<void> | undefined;
  /** Set while a write waits for its turn. Starts it. */
  #start: (() => void) | undefined;

  constructor(tasks: TaskGroup, write: () => Promise<void>) {
    this.#tasks = tasks;
    this.#write = write;
  }

  get isIdle(): boolean {
    return this.#saving === undefined;
  }

  /** With `turns`, the write waits for one of them, until something needs it. */
  request(turns?: Slots): void {
    this.#wanted = true;
    if (turns === undefined) this.hurry();
    if (this.#saving !== undefined) return;
    // Yields in any case, so that requests from one event loop turn share a write.
    let start: (() => void) | undefined;
    const saving = this.#save(turns === undefined ? Promise.resolve() : new Promise((resolve) => (start = resolve)));
    this.#saving = saving;
    this.#start = start;
    const inTurn = (): Promise<void> => {
      start?.();
      return saving;
    };
    this.#tasks.run(() => turns?.run(inTurn) ?? saving);
  }

  /** Starts a write that waits for its turn. */
  hurry(): void {
    this.#start?.();
    this.#start = undefined;
  }

  /** Resolves when all requested writes are done, or rejects with the error from `write`. */
  async settled(): Promise<void> {
    while (this.#saving !== undefined) {
      this.hurry();
      await this.#saving;
    }
  }

  async #save(started: Promise<void>): Promise<void> {
    await started;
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
