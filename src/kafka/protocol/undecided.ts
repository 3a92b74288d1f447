/**
 * How a transaction whose outcome was lost travels in Kafka's own messages, in values that Kafka never uses.
 *
 * DescribeProducers lists it as one more producer: its epoch is one of the two below, its coordinator epoch is the tag
 * of the gap, and its last sequence number is the number of offsets between its start and the gap. WriteTxnMarkers
 * with that tag decides it, and has an index of OUTCOMES as the producer epoch.
 */

/** `continued`: the transaction did not end in the gap, so the producer's next marker applies to it. */
export const OUTCOMES = ["aborted", "committed", "continued"] as const;
export type Outcome = (typeof OUTCOMES)[number];

/** Negative, so that no tool can write an ordinary marker with them. */
export const UNKNOWN_OUTCOME_EPOCH = -1;
export const INDEXED_ABORT_EPOCH = -2;

export function undecidedTag(gapEndOffset: number): number {
  return -2 - (gapEndOffset % 2 ** 30);
}

export function isUndecidedTag(coordinatorEpoch: number): boolean {
  return coordinatorEpoch <= -2;
}
