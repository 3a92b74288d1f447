import { performance } from "node:perf_hooks";
import type { Timer } from "../../clock.ts";

class Timeout implements Timer {
  readonly dueMs: number;
  readonly callback: () => void;
  /** Undefined once it has left the list. */
  owner: Timeouts | undefined;
  previous: Timeout | undefined;
  next: Timeout | undefined = undefined;
  handle: NodeJS.Timeout | undefined = undefined;

  constructor(owner: Timeouts, previous: Timeout | undefined, dueMs: number, callback: () => void) {
    this.owner = owner;
    this.previous = previous;
    this.dueMs = dueMs;
    this.callback = callback;
  }

  cancel(): void {
    if (this.owner === undefined) clearTimeout(this.handle);
    else this.owner.remove(this);
  }
}

/**
 * Timers that are nearly always cancelled, such as a request's timeout. They wait in a list, behind one timer of Node's
 * that is set for the earliest deadline and never moved back. Only those that outlast it get their own.
 */
export class Timeouts {
  readonly #enter: () => void;
  #last: Timeout | undefined;
  #guard: NodeJS.Timeout | undefined;
  #guardMs = Infinity;

  /** `enter` is called before each callback. */
  constructor(enter: () => void) {
    this.#enter = enter;
  }

  add(delayMs: number, callback: () => void): Timer {
    const previous = this.#last;
    const timeout = new Timeout(this, previous, performance.now() + delayMs, callback);
    this.#last = timeout;
    if (previous !== undefined) previous.next = timeout;
    if (timeout.dueMs < this.#guardMs) {
      clearTimeout(this.#guard);
      this.#guardMs = timeout.dueMs;
      this.#guard = setTimeout(this.#expire, delayOf(delayMs));
    } else if (previous === undefined) this.#guard?.ref();
    return timeout;
  }

  remove(timeout: Timeout): void {
    const { previous, next } = timeout;
    if (previous !== undefined) previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    timeout.owner = timeout.previous = timeout.next = undefined;
    if (this.#last === undefined) this.#guard?.unref();
  }

  readonly #expire = (): void => {
    this.#guard = undefined;
    this.#guardMs = Infinity;
    const newestFirst: Timeout[] = [];
    for (let last = this.#last; last !== undefined; last = this.#last) {
      newestFirst.push(last);
      this.remove(last);
    }
    const nowMs = performance.now();
    const all = newestFirst.toReversed().toSorted((a, b) => a.dueMs - b.dueMs);
    const [first] = all;
    const due = first !== undefined && first.dueMs <= nowMs ? first : undefined;
    for (const timeout of all)
      if (timeout !== due) timeout.handle = setTimeout(this.#run, delayOf(timeout.dueMs - nowMs), timeout);
    if (due !== undefined) this.#run(due);
  };

  readonly #run = ({ callback }: Timeout): void => {
    this.#enter();
    callback();
  };
}

/** Node fires a timer with a longer delay immediately. */
const DELAY_MS_MAX = 0x7fff_ffff;

/** Node counts from the last whole millisecond, so its timers can fire that much too early. */
function delayOf(ms: number): number {
  return Math.min(Math.max(0, Math.ceil(ms)) + 1, DELAY_MS_MAX);
}
