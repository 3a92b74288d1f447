import { must } from "../../lib/assert.ts";
import { Queue } from "../../lib/collections/queue.ts";
import type { Timers } from "../clock.ts";
import { TurnEnd } from "./turn-end.ts";

/** Lets work start until it has been charged `msPerTurn`. The rest waits for later turns, in the order of arrival. */
export class ChargedQueue {
  readonly #msPerTurn: number;
  readonly #turnEnd: TurnEnd;
  readonly #waiting = new Queue<() => void>();
  #chargedMs = 0;

  constructor(timers: Timers, msPerTurn: number) {
    this.#msPerTurn = msPerTurn;
    this.#turnEnd = new TurnEnd(timers, () => this.#endTurn());
  }

  get hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  /** Whether work may start now. If not, it must `wait`. */
  admits(): boolean {
    return !this.hasWaiters && this.#hasTime();
  }

  wait(resume: () => void): void {
    this.#waiting.push(resume);
    this.#turnEnd.schedule();
  }

  /** Counts time that work has taken. */
  charge(ms: number): void {
    this.#chargedMs += ms;
    // Scheduled early, so that time spent over many turns does not add up to a wait.
    if (this.#chargedMs >= this.#msPerTurn / 2) this.#turnEnd.schedule();
  }

  #hasTime(): boolean {
    return this.#chargedMs < this.#msPerTurn;
  }

  #endTurn(): void {
    this.#chargedMs = 0;
    while (this.hasWaiters && this.#hasTime()) {
      const resume = must(this.#waiting.shift(), "a waiter");
      resume();
    }
    if (this.hasWaiters) this.#turnEnd.schedule();
  }
}
