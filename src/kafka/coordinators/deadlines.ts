import { Heap } from "../../lib/collections/heap.ts";

/** The time of an input: `ms` is monotonic and drives deadlines; `wallMs` is stored and drives expiry. */
export interface Now {
  readonly ms: number;
  readonly wallMs: number;
}

/** What the owner of a deadline keeps in order to cancel it. */
export interface DeadlineHandle {
  readonly atMs: number;
  cancelled: boolean;
  /** Dropped on cancellation, so that the heap does not keep a removed member or group in memory. */
  payload: unknown;
}

/** Deadlines with equal times fire in the `order` in which they were set. */
interface Deadline<T> extends DeadlineHandle {
  readonly order: number;
  payload: T | undefined;
}

/**
 * A priority queue of deadlines. Cancellation is lazy: a cancelled deadline stays in the heap until it reaches the top
 * or until half of the heap is cancelled.
 */
export class Deadlines<T> {
  readonly #heap = new Heap<Deadline<T>>((a, b) => a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order));
  #order = 0;
  #cancelled = 0;

  set(atMs: number, payload: T): DeadlineHandle {
    const deadline = { atMs, order: this.#order++, payload, cancelled: false };
    this.#heap.push(deadline);
    return deadline;
  }

  cancel(deadline: DeadlineHandle | undefined): void {
    if (deadline === undefined || deadline.cancelled) return;
    deadline.cancelled = true;
    deadline.payload = undefined;
    this.#cancelled++;
    if (this.#cancelled < 64 || this.#cancelled * 2 < this.#heap.size) return;
    this.#heap.retain((kept) => !kept.cancelled);
    this.#cancelled = 0;
  }

  get nextMs(): number | undefined {
    return this.#first()?.atMs;
  }

  /** The heap's size, including cancelled deadlines. */
  get held(): number {
    return this.#heap.size;
  }

  /** Removes and returns the earliest deadline that is due. It is marked as cancelled. */
  take(nowMs: number): T | undefined {
    const first = this.#first();
    if (first === undefined || first.atMs > nowMs) return undefined;
    this.#heap.pop();
    first.cancelled = true;
    return first.payload;
  }

  #first(): Deadline<T> | undefined {
    for (;;) {
      const first = this.#heap.peek();
      if (first?.cancelled !== true) return first;
      this.#heap.pop();
      this.#cancelled--;
    }
  }
}
