import type { Electorate } from "./electorate.ts";
import { NO_VOTE, type Vote } from "./notification.ts";

/** Long enough for the others to elect a leader, and short because they may need this member for a quorum. */
export const ABSTAIN_MS = 1500;

/**
 * Decides how long a leader that could not do its work stays out of the next election. It has the longest history, so
 * it would win again, and fail again. The time counts from the first peer that it hears looking: the others may notice
 * the failure much later, and a member that hears nobody must not be elected.
 */
export class Abstention {
  readonly #committed: number;
  /** The voters that lack a committed transaction. */
  readonly #behind = new Set<number>();
  #endsAtMs = Infinity;

  /** `committed` is the last zxid that this member committed. */
  constructor(committed: number) {
    this.#committed = committed;
  }

  get endsAtMs(): number {
    return this.#endsAtMs;
  }

  heardLooking(now: number, from: number, vote: Vote, electorate: Electorate): void {
    this.#endsAtMs = Math.min(this.#endsAtMs, now + ABSTAIN_MS);
    if (vote.leader === NO_VOTE || vote.zxid >= this.#committed) return;
    this.#behind.add(from).add(vote.leader);
    // They have lost data, and a leader from among them would erase this member's copy.
    if (electorate.isCurrentQuorum(this.#behind)) this.#endsAtMs = now;
  }
}
