import { SLICE_ITEMS } from "../../host/scheduler/pace.ts";
import type { Steps } from "../../lib/async/steps.ts";

/** A core's passes over all its entries. They run in order, a slice at a time, and other inputs come in between. */
export class Sweeps {
  readonly #queue: Steps<unknown>[] = [];

  get isPending(): boolean {
    return this.#queue.length > 0;
  }

  /** A short sweep is over when this returns, unless it has to wait for another. */
  add(sweep: Steps<unknown>): void {
    if (this.#queue.push(sweep) === 1) this.advance();
  }

  advance(items = SLICE_ITEMS): void {
    for (let left = items, first = this.#queue[0]; first !== undefined && left > 0; first = this.#queue[0]) {
      const step = first.next();
      if (step.done === true) this.#queue.shift();
      else left -= step.value;
    }
  }
}
