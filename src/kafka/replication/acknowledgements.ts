import { ErrorCode } from "../protocol/error-codes.ts";

interface Waiting {
  readonly requiredOffset: number;
  /** Undefined once settled or cancelled; the entry stays in the queue until the next compaction. */
  settle: ((error: ErrorCode) => void) | undefined;
}

/**
 * Requests waiting for a partition's high watermark, sorted by required offset, so that advancing the high watermark
 * touches only the requests it completes. Source: kafka/server/DelayedProduce.scala.
 */
export class Acknowledgements {
  #waiting: Waiting[] = [];
  /** Entries before this index have been settled. */
  #head = 0;
  #givenUp = 0;

  get size(): number {
    return this.#waiting.length - this.#head - this.#givenUp;
  }

  /** Returns a function that cancels the wait. `settle` is called exactly once, unless the wait is cancelled first. */
  add(requiredOffset: number, settle: (error: ErrorCode) => void): () => void {
    const waiting: Waiting = { requiredOffset, settle };
    // The latest append needs the highest offset, so a new entry nearly always goes at the end.
    let at = this.#waiting.length;
    while (at > this.#head && (this.#waiting[at - 1]?.requiredOffset ?? -1) > requiredOffset) at--;
    this.#waiting.splice(at, 0, waiting);
    return () => {
      if (waiting.settle === undefined) return;
      waiting.settle = undefined;
      this.#givenUp++;
      if (this.#givenUp * 2 > this.#waiting.length - this.#head) this.#compact();
    };
  }

  /** Settles every waiter whose required offset is at most `offset` with NONE. */
  reached(offset: number): void {
    for (
      let next = this.#waiting[this.#head];
      next !== undefined && next.requiredOffset <= offset;
      next = this.#waiting[this.#head]
    )
      this.#settleFirst(next, ErrorCode.NONE);
    if (this.#head * 2 > this.#waiting.length) this.#compact();
  }

  /** Fails every waiter with `error`. */
  drop(error: ErrorCode): void {
    for (let next = this.#waiting[this.#head]; next !== undefined; next = this.#waiting[this.#head])
      this.#settleFirst(next, error);
    this.#compact();
  }

  #settleFirst(first: Waiting, error: ErrorCode): void {
    this.#head++;
    const { settle } = first;
    first.settle = undefined;
    if (settle === undefined) this.#givenUp--;
    else settle(error);
  }

  #compact(): void {
    this.#waiting = this.#waiting.filter(({ settle }, index) => index >= this.#head && settle !== undefined);
    this.#head = 0;
    this.#givenUp = 0;
  }
}
