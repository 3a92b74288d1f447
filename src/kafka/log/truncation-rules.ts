import { assert, assertNever, must } from "../../lib/assert.ts";
import type { PartitionLog } from "./log.ts";

/**
 * When a replica may lose records. This file lists every path, and is the only one that may truncate an open log
 * (test/house/truncation.test.ts). A leader that is in service is never truncated.
 *
 * "Set aside" means that the records move to a directory from which an operator can restore them, if they fit its
 * budget (set-aside/).
 *
 * 1. An open log loses its end for a `TruncationReason`, or all its records for a `RestartReason`. Both are below.
 *
 * 2. Loading removes no valid batch at or above the log start offset (recovery/open-log.ts).
 *    - It cuts a torn write: an incomplete batch at or above the recovery point, with no valid batch after it in its
 *      segment (recovery/recover-segment.ts). Any other bad bytes stay, and the replica is repaired.
 *    - It removes the empty segments after an end that a crash took.
 *    - It empties a log that ends below its own start offset.
 *
 * 3. A repair changes the files of a closed log, once the damage is durably recorded (recovery/repair-log.ts).
 *    - `salvage` cuts out corrupt bytes, and keeps every valid batch.
 *    - `end` sets segments aside, and puts a durable copy of the leader's batches in their place.
 *    - `delete` deletes those segments first if the disk cannot hold both. The leader's batches have been read and
 *      verified by then. The replica has left the ISR before either of these two.
 *
 * 4. A whole log is deleted on the controller's StopReplica, or after `movedAway` below. If it belongs to an earlier
 *    topic of its name, or is unassigned without proof that the leader has its records, it is set aside instead
 *    (replication/replica-manager.ts). An operator's `odradek recover` may set whole logs aside too (src/recover).
 *
 * 5. Retention and DeleteRecords remove the oldest segments (operations/delete-old.ts), and compaction removes
 *    superseded records (cleaner/). Loading completes either if a crash has interrupted it (recovery/interrupted.ts).
 */

export type TruncationReason =
  /**
   * The usual case: a follower drops what its leader lacks, as in Apache Kafka (replication/fetcher-core.ts). The offset is
   * - where the last leader epoch that both have ends, in whichever log it ends first;
   * - the follower's high watermark, if there are no epochs to compare;
   * - the leader's log end offset, if a fetch was beyond it.
   *
   * The replica must still follow in the epoch in which it asked. Committed records go only if the leader lacks them,
   * as after an unclean election or a power cut.
   */
  | "followsLeader"
  /**
   * A crash has left a hole in sound files, the replica has left the ISR, and another one leads. The log is cut at its
   * first hole, and ordinary replication brings the rest back (replication/repair/steps.ts).
   */
  | "refetchesFromHole"
  /**
   * No replica that responds has the end of a hole or anything after it, and the missing records were either never
   * acknowledged or torn by a power cut (`endsLog` in replication/repair/fill.ts). If a replica is silent, this needs an
   * operator's consent or, after a power cut, a quorum that has waited for odradek.recovery.wait.ms.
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
      return log.truncateTo(offset, { setsAside: "damaged" });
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
