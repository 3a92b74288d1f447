import type { WriteStatus } from "./leader-status.ts";

/** A log that completes no write for this long is idle or stuck. */
const PAUSE_MS = 2000;
/** Longer than a transactional producer's request waits for a coordinator that cannot be reached. */
const TRANSACTIONS_MS = 60_000;

/** How the writes to a leader fare, which decides whether a hand-over would help. Times are monotonic. */
export class WriteProgress {
  /** The end offset of the last write with acks=0 or acks=1. */
  #leaderOnlyEnd = -1;
  /** The end offset of the last write that was acknowledged without waiting for the followers. */
  #acknowledgedEnd = -1;
  #unwritten = 0;
  /** Since when the unwritten batches have waited without any write completing. */
  #waitingSinceMs = -Infinity;
  #writtenMs = -Infinity;
  /** The first write after the last pause. */
  #steadySinceMs = Infinity;
  #verifyingMs = -Infinity;

  get acknowledgedEnd(): number {
    return this.#acknowledgedEnd;
  }

  /** Either `refused` or `written` must follow. */
  appending(nowMs: number): void {
    if (this.#unwritten++ === 0) this.#waitingSinceMs = nowMs;
  }

  refused(): void {
    this.#unwritten--;
  }

  written(nowMs: number): void {
    this.#unwritten--;
    if (nowMs - this.#writtenMs >= PAUSE_MS) this.#steadySinceMs = nowMs;
    this.#writtenMs = this.#waitingSinceMs = nowMs;
  }

  leaderOnly(endOffset: number): void {
    this.#leaderOnlyEnd = Math.max(this.#leaderOnlyEnd, endOffset);
  }

  acknowledged(endOffset: number): void {
    this.#acknowledgedEnd = Math.max(this.#acknowledgedEnd, endOffset);
  }

  verifying(nowMs: number): void {
    this.#verifyingMs = nowMs;
  }

  isStuck(nowMs: number): boolean {
    return this.#unwritten > 0 && nowMs - this.#waitingSinceMs >= PAUSE_MS;
  }

  status(highWatermark: number, nowMs: number): WriteStatus {
    return {
      leaderOnlyEnd: this.#leaderOnlyEnd > highWatermark ? this.#leaderOnlyEnd : -1,
      hasUncommittedAcks: this.#acknowledgedEnd > highWatermark,
      hasTransactions: nowMs - this.#verifyingMs < TRANSACTIONS_MS,
      progress: this.#progress(nowMs),
    };
  }

  #progress(nowMs: number): WriteStatus["progress"] {
    if (this.isStuck(nowMs)) return "stuck";
    const isWriting = nowMs - this.#writtenMs < PAUSE_MS;
    return isWriting && nowMs - this.#steadySinceMs >= 2 * PAUSE_MS ? "steady" : "unknown";
  }
}
