/**
 * A recovery raises the leader epoch by at least this much where a partition may have lost its end. Elections never add up to that
 * within one transaction, so every later leader can tell from its own log which transactions are older than the loss.
 */
export const LOSS_EPOCH_STEP = 1_000_000;

/** A recovery raises the leader epoch of every partition that it elects by at least this much. */
export const RECOVERY_EPOCH_STEP = 1000;

export function isBeforeLoss(writtenEpoch: number, leaderEpoch: number): boolean {
  return leaderEpoch - writtenEpoch >= LOSS_EPOCH_STEP;
}
