import { ErrorCode } from "../protocol/error-codes.ts";

interface Waiter {
  readonly requiredOffset: number;
  /** Undefined once settled or cancelled; the entry stays in the queue until the next compaction. */
  settle: ((error: ErrorCode) => void) | undefined;
}

/**
 * Requests waiting for a partition's high watermark, sorted by required offset, so that advancing the high watermark
 * touches only the requests it completes. Source: kafka/server/DelayedProduce.scala.
 */
export class Acknowledgements {
  #waiters: Waiter[] = [];
  /** Entries before this index have been settled. */
  #head = 0;
  #cancelled = 0;

  get size(): number {
    return this.#waiters.length - this.#head - this.#cancelled;
  }

  /** Returns a function that cancels the wait. `settle` is called exactly once, unless the wait is cancelled first. */
  add(requiredOffset: number, settle: (error: ErrorCode) => void): () => void {
    const waiter: Waiter = { requiredOffset, settle };
    // The latest append needs the highest offset, so a new entry nearly always goes at the end.
    let at = this.#waiters.length;
    while (at > this.#head && (this.#waiters[at - 1]?.requiredOffset ?? -1) > requiredOffset) at--;
    if (at === this.#waiters.length) this.#waiters.push(waiter);
    else this.#waiters.splice(at, 0, waiter);
    return () => {
      if (waiter.settle === undefined) return;
      waiter.settle = undefined;
      this.#cancelled++;
      if (this.#cancelled * 2 > this.#waiters.length - this.#head) this.#compact();
    };
  }

  /** Settles every waiter whose required offset is at most `offset` with NONE. */
  reached(offset: number): void {
    for (
      let next = this.#waiters[this.#head];
      next !== undefined && next.requiredOffset <= offset;
      next = this.#waiters[this.#head]
    )
      this.#settleFirst(next, ErrorCode.NONE);
    if (this.#head * 2 > this.#waiters.length) this.#compact();
  }

  /** Fails every waiter with `error`. */
  drop(error: ErrorCode): void {
    for (let next = this.#waiters[this.#head]; next !== undefined; next = this.#waiters[this.#head])
      this.#settleFirst(next, error);
    this.#compact();
  }

  #settleFirst(first: Waiter, error: ErrorCode): void {
    this.#head++;
    const { settle } = first;
    first.settle = undefined;
    if (settle === undefined) this.#cancelled--;
    else settle(error);
  }

  #compact(): void {
    this.#waiters =
      this.#head === this.#waiters.length
        ? []
        : this.#waiters.filter(({ settle }, index) => index >= this.#head && settle !== undefined);
    this.#head = 0;
    this.#cancelled = 0;
  }
}
