import type { LossRecord } from "./loss.ts";

/** Releases up to 0.12.0 stored no record of a loss, but coded it in the size of a step in the leader epochs. */

/** A recovery may have ordered a gap in the topic's znode. */
export const ORDERED_GAP_STEP = 1000;
/** The least step that counts as a flag in a partition without a record. */
export const RESTORE_STEP = 100_000;
const DOUBT_STEP = 1_000_000;

/** Whether a recovery has put the transactions of the epoch `written` in doubt. */
export function isDoubtedEpoch(written: number, leaderEpoch: number): boolean {
  return written <= leaderEpoch - DOUBT_STEP;
}

interface EpochLog {
  readonly epochs: readonly { readonly epoch: number; readonly startOffset: number }[];
  readonly endOffset: number;
}

/** The transactions that began below this offset are in doubt. Undefined if no loss has put any in doubt. */
export function doubtedEndOf({ last, doubtedEnd }: LossRecord, leaderEpoch: number, log: EpochLog): number | undefined {
  if (last !== undefined) return doubtedEnd;
  if (!isDoubtedEpoch(0, leaderEpoch)) return undefined;
  const firstSound = log.epochs.findIndex(({ epoch }) => !isDoubtedEpoch(epoch, leaderEpoch));
  return firstSound === 0 ? 0 : (log.epochs[firstSound]?.startOffset ?? log.endOffset);
}

/** Undefined unless a restore or a take-over has written the log. `epochs` are those that it has had, ascending. */
export function restoredEpochOf({ last, restoredEpoch }: LossRecord, epochs: readonly number[]): number | undefined {
  if (last !== undefined) return restoredEpoch;
  return epochs.findLast((epoch, index) => epoch - (epochs[index - 1] ?? epoch) >= RESTORE_STEP);
}

/** For a tool, which knows only the partition's present leader epoch. */
export function wasRestored(record: LossRecord, leaderEpoch: number): boolean {
  return restoredEpochOf(record, [0, leaderEpoch]) !== undefined;
}
