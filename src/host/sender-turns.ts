import type { Timer, Timers } from "./clock.ts";

/** A send from the page cache takes a few milliseconds. */
export const STUCK_MS = 50;

/**
 * Shares out the threads that send responses. A thread that meets a cold page waits for the disk, and nothing tells that
 * in advance. So nobody waits long for a turn: while all threads are stuck, responses are read the ordinary way.
 */
export class SenderTurns {
  readonly #timers: Timers;
  readonly #threads: number;
  readonly #waiting: ((hasTurn: boolean) => void)[] = [];
  #running = 0;
  #isStuck = false;
  /** Runs while all threads are busy. */
  #timer: Timer | undefined;

  constructor(timers: Timers, threads: number) {
    this.#timers = timers;
    this.#threads = threads;
  }

  get isStuck(): boolean {
    return this.#isStuck;
  }

  /** Returns the bytes that `send` has sent, or 0 without calling it. */
  async run(send: (isAlone: boolean) => Promise<number>): Promise<number> {
    if (this.#isStuck) return 0;
    if (this.#running < this.#threads) this.#running++;
    else if (!(await new Promise<boolean>((resolve) => this.#waiting.push(resolve)))) return 0;
    if (this.#running === this.#threads) this.#timer ??= this.#timers.after(STUCK_MS, this.#turnAway);
    try {
      return await send(this.#running === 1);
    } finally {
      this.#passOn();
    }
  }

  #passOn(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#isStuck = false;
    const next = this.#waiting.shift();
    if (next === undefined) this.#running--;
    else next(true);
  }

  readonly #turnAway = (): void => {
    this.#isStuck = true;
    for (const waiter of this.#waiting.splice(0)) waiter(false);
  };
}
