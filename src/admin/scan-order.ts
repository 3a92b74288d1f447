import type { ConsumedRecord } from "../kafka/client/fetch/fetched-batches.ts";

/**
 * The order in which a scan merges its partitions' matches: the lowest rank comes first. A rank depends only on the
 * partition's records, and never on where a fetch or a page has ended.
 */

/** JSON has no Infinity. */
const FIRST = -Number.MAX_VALUE;

/** The first of a run's records in time speaks for the run, so that a few stray timestamps hold no match back. */
const RUN_RECORDS = 32;

/** What a scan knows from the records that it has passed since a partition's last match. */
export interface Passed {
  /** The next match ranks no lower. So the other partitions need not wait until it has been found. */
  readonly floor: number;
  /** The length and the lowest rank of the run that is not yet complete. */
  readonly count: number;
  readonly lowest: number;
}

export const NOTHING_PASSED: Passed = { floor: FIRST, count: 0, lowest: FIRST };

/** A record without a timestamp comes at once, or it would hide the newer ones behind it from a backward scan. */
export function rankOf({ timestamp }: ConsumedRecord, backward: boolean): number {
  if (timestamp < 0) return FIRST;
  return backward ? -Number(timestamp) : Number(timestamp);
}

export function passing({ floor, count, lowest: before }: Passed, rank: number): Passed {
  const lowest = count === 0 ? rank : Math.min(before, rank);
  return count + 1 < RUN_RECORDS ? { floor, count: count + 1, lowest } : upTo(Math.max(floor, lowest));
}

/** Gives the next match at least this rank. */
export function upTo(floor: number): Passed {
  return { ...NOTHING_PASSED, floor };
}
