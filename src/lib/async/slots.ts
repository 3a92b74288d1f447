/** A semaphore: runs at most `count` tasks at once, and queues the others in FIFO order. */
export class Slots {
  readonly #count: () => number;
  readonly #waiting: (() => void)[] = [];
  #used = 0;

  /** A function is asked again whenever a task arrives or ends. */
  constructor(count: number | (() => number)) {
    this.#count = typeof count === "number" ? () => count : count;
  }

  async run<T>(task: () => Promise<T>): Promise<T> {
    this.#admitWaiting();
    if (this.#used < this.#count()) this.#used++;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await task();
    } finally {
      this.#used--;
      this.#admitWaiting();
    }
  }

  #admitWaiting(): void {
    for (; this.#waiting.length > 0 && this.#used < this.#count(); this.#used++) this.#waiting.shift()?.();
  }
}
