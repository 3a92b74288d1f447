import type { Timers } from "../clock.ts";

/** A callback for the end of this turn of the event loop. It runs once, however often it is scheduled. */
export class TurnEnd {
  readonly #timers: Timers;
  readonly #callback: () => void;
  #isScheduled = false;

  constructor(timers: Timers, callback: () => void) {
    this.#timers = timers;
    this.#callback = callback;
  }

  get isScheduled(): boolean {
    return this.#isScheduled;
  }

  schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#timers.soon(this.#run);
  }

  readonly #run = (): void => {
    this.#isScheduled = false;
    this.#callback();
  };
}
