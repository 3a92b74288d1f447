import { restoredEpochOf } from "./earlier-epochs.ts";
import { withPendingLoss, witnessesOf, type Loss, type LossRecord, type Witness } from "./loss.ts";
import { estimateMargin, resumeOffset, type Rate } from "./resume-offset.ts";

/** A power cut takes only the last writes, however long the outage lasts. */
const UNSYNCED_MS_MAX = 300_000;

/** What a new leader knows when it finds a pending loss. */
export interface Survivor {
  /** The log's end, and when the partition had it. */
  readonly witness: Witness;
  /** Before any gap that the log ends in. */
  readonly recordsEnd: number;
  /** The leader epochs of the log's batches, ascending. */
  readonly epochs: readonly number[];
  readonly takesGap: boolean;
  readonly topicCreatedMs: number | undefined;
  readonly fastestRate: Rate | undefined;
}

/** Whether the log has records in the loss's gap. */
export function hasGivenUpRecords(
  log: { readonly recordsEnd: number; readonly endOffset: number },
  loss: Loss,
): boolean {
  return log.recordsEnd > loss.from && log.endOffset < loss.to;
}

/**
 * A log that has lost records, but not their gap, has returned from before the loss. It lacks whatever has followed the gap, so that
 * is a new loss.
 */
export function withReturnedLog(
  record: LossRecord,
  log: { readonly recordsEnd: number; readonly endOffset: number; readonly leaderEpoch: number },
  timeMs: number,
): LossRecord {
  const { last, pending } = record;
  const hasReturned = last !== undefined && hasGivenUpRecords(log, last);
  if (!hasReturned || pending !== undefined) return record;
  const loss = { timeMs, afterEpoch: log.leaderEpoch, knownEnd: 0, margin: undefined, holes: [] };
  return withPendingLoss(record, { ...loss, cause: "repair", abortsTransactions: true });
}

/** Decides where the partition goes on. Returns a record without a pending loss. */
export function completeLoss(record: LossRecord, survivor: Survivor, nowMs: number): LossRecord {
  const { pending, ...rest } = record;
  const { witness, recordsEnd, epochs, takesGap, topicCreatedMs, fastestRate } = survivor;
  if (pending === undefined) return record;
  const hasGoneOn = epochs.some((epoch) => epoch > pending.afterEpoch);
  if (hasGoneOn) return rest;

  const timed = [witness, { end: 0, timeMs: topicCreatedMs }, ...witnessesOf(record)];
  if (pending.cause === "power-cut") timed.push({ end: 0, timeMs: nowMs - UNSYNCED_MS_MAX });
  const rates = fastestRate === undefined ? [] : [fastestRate];
  const margin = takesGap ? (pending.margin ?? estimateMargin(timed, rates, nowMs).offsets) : 0;
  const to = takesGap ? resumeOffset([witness, { end: pending.knownEnd }], margin) : recordsEnd;
  const last = { ...pending, margin, from: recordsEnd, to };
  const doubtedEnd = pending.abortsTransactions
    ? recordsEnd
    : record.doubtedEnd && Math.min(record.doubtedEnd, recordsEnd);
  return { ...rest, last, doubtedEnd, restoredEpoch: restoredEpochOf(record, epochs) };
}
