import { assert, assertNever, must } from "../../lib/assert.ts";
import type { PartitionLog } from "./log.ts";

/**
 * When a replica may lose records. This file lists every path, and is the only one that may truncate an open log
 * (test/house/truncation.test.ts). A leader that is in service is never truncated.
 *
 * "Set aside" means that the records move to a directory from which an operator can restore them, if they fit its
 * budget (set-aside/). A "hole" is a range of offsets that a crash or damage may have taken from this replica, and that
 * it must ask the others for (files/damage.ts).
 *
 * 1. An open log loses its end for a `TruncationReason`, or all its records for a `RestartReason`. Both are below.
 *
 * 2. Loading removes no valid batch at or above the log start offset, with one exception (recovery/open-log.ts).
 *    - It cuts a torn write: an incomplete batch that ends its segment, at or above the recovery point
 *      (recovery/recover-segment.ts). Any other bad bytes stay, and the replica is repaired.
 *    - The exception is a batch there with a corrupt body and a corrupt length that points beyond the file. It looks
 *      like a torn write, so the rest of its segment is cut, as in Apache Kafka. Nothing is set aside.
 *    - It removes the empty segments after an end that a crash took.
 *    - It empties a log that ends below its own start offset.
 *    - It sets aside a file that an overlapping segment has superseded (recovery/leftovers.ts). The log keeps every batch
 *      of that file, apart from those that a cleaner has removed from the other segment.
 *
 * 3. A repair changes the files of a closed log, once the damage is durably recorded (recovery/repair-log.ts).
 *    - Salvage cuts out corrupt bytes, and keeps every valid batch. It does not run while two segments overlap.
 *    - A copy sets segments aside, and puts the leader's batches in their place. The replica has left the ISR by then.
 *      It replaces the whole log of a stale follower, whose files are sound (replication/repair/staleness.ts).
 *      If the disk cannot hold both, it verifies the leader's batches, deletes the segments, and then copies.
 *    - A fill or an operator's decision only adds batches here, so the replica may be in the ISR.
 *
 * 4. A whole log is deleted on the controller's StopReplica or its stored order (broker/lifecycle/ordered-deletions.ts),
 *    or after `movedAway` below. If it belongs to an earlier
 *    topic of its name, or is unassigned without proof that the leader has its records, it is set aside instead
 *    (replication/replica-manager.ts). An operator's `odradek recover` may set whole logs aside too (src/disaster-recovery/recover).
 *    The future log of a move between log directories is deleted if the move is given up or must start over
 *    (manager/future-logs.ts), or if its source is set aside (manager/assignments.ts).
 *
 * 5. Retention and DeleteRecords remove the oldest segments (operations/delete-old.ts), and compaction removes
 *    superseded records (cleaner/). Loading completes either if a crash has interrupted it (recovery/interrupted.ts).
 */

export type TruncationReason =
  /**
   * The usual case: a follower drops what its leader lacks, as in Apache Kafka (replication/fetcher-core.ts). The offset is
   * - where the last leader epoch that both have ends, in whichever log it ends first;
   * - the follower's high watermark, if it has no epochs, or the leader knows no end for its latest one;
   * - the leader's log end offset, if a fetch was beyond it.
   *
   * The replica must still follow in the epoch in which it asked. Records below its own high watermark go only if the
   * leader lacks them, as after an unclean election or a power cut. That watermark lags, so a cut at it can also take
   * committed records, which the follower then fetches again.
   */
  | "followsLeader"
  /**
   * A crash has left a hole in sound files, the replica has left the ISR, and another one leads. The log is cut at its
   * first hole, and ordinary replication brings the rest back (replication/repair/steps.ts).
   */
  | "refetchesFromHole"
  /**
   * The partition has gone on after a loss without these records, before this replica returned (replication/repair/steps.ts).
   * They may be committed, although the high watermark that it had saved is below them.
   */
  | "wasGivenUp"
  /**
   * No replica that responds has the end of a hole or anything after it. The log is then cut at the hole in two cases
   * (`endsLog` in replication/repair/fill.ts):
   * - The missing records were never acknowledged: they were not known to be committed, and every replica has responded.
   *   An operator's consent does not replace a response.
   * - A power cut tore the hole, so it may have held transaction markers. The records after it go even if they were
   *   committed. If a replica is silent, this needs an operator's consent or a wait of odradek.recovery.wait.ms. The wait
   *   counts only with a quorum if the log may lack committed records (`needsQuorum` in replication/repair/plan.ts).
   *   If no in-sync replica is sound, a leader's log is cut there even though another replica has later records.
   */
  | "endsAtHole"
  /**
   * The partition was reassigned, and its leader has shown that it has all committed records of this log
   * (broker/lifecycle/stray-replicas.ts). The rest is set aside before the log is deleted.
   */
  | "movedAway"
  /** The future log of a move between log directories is cut back to a prefix of its source (log-copy.ts). */
  | "matchesSource";

export type RestartReason =
  /**
   * The leader's log starts beyond this follower's end (replication/fetcher-core.ts). Or the follower is empty, and the
   * leader's log starts inside a batch (replication/partition.ts).
   */
  | "followsLeader"
  /** A future log cannot be continued from its source, so the move starts over (log-copy.ts). */
  | "matchesSource";

/** Removes the records from `offset` on. They are set aside, except for the uncommitted ones of a future log. */
export function truncateReplica(log: PartitionLog, offset: number, reason: TruncationReason): Promise<boolean> {
  switch (reason) {
    case "followsLeader":
    case "movedAway":
      return log.truncateTo(offset, { setsAside: true });
    case "endsAtHole":
      assertStartsHole(log, offset);
      return log.truncateTo(offset, { setsAside: true });
    case "refetchesFromHole":
      assertStartsHole(log, offset);
      return log.truncateTo(offset, { setsAside: true, label: "damaged" });
    case "wasGivenUp":
      return log.truncateTo(offset, { setsAside: true, label: "truncated" });
    case "matchesSource":
      // Committed records that the source lacks may be the last copy: the source may replace a log that has vanished.
      return log.truncateTo(offset, { setsAside: offset < log.highWatermark });
    default:
      return assertNever(reason);
  }
}

/** Deletes all records, and leaves an empty log that starts at `offset`. Nothing is set aside, whatever the reason. */
export function restartReplica(log: PartitionLog, offset: number, _reason: RestartReason): Promise<void> {
  return log.truncateFullyAndStartAt(offset);
}

/** Recorded damage keeps the replica out of service, even if it crashes during the truncation. */
function assertStartsHole(log: PartitionLog, offset: number): void {
  const { holes } = must(log.damage, `damage of ${log.name}, which a repair truncates`);
  const startsHole = holes.some(({ from }) => from === offset);
  assert(startsHole, `a repair may not truncate ${log.name} to ${offset}, where no hole starts`);
}
