import { must } from "../../../lib/assert.ts";
import type { Manifest, OffsetSpan, PartitionCopy, TopicCopy } from "../format/manifest.ts";
import { effectiveConfigs, hasCompaction, hasDeletion, hasOwnConfigs } from "../topic-configs.ts";

/**
 * Records are held if pruning keeps them until the operator releases them, because the cluster may have lost them.
 * This file decodes the holds from a manifest's fields, and begins and ends them there. It does no I/O.
 */

export type Hold =
  /** The whole copy from before a truncation, of a topic that would have kept the lost records. */
  | { readonly kind: "truncated-copy" }
  /** What retention deletes from a topic that has lost `compact` or gained `delete`. Either change may be a mistake. */
  | { readonly kind: "changed-policy" }
  | MissingValues;

/** The values that the last snapshot kept although the source lacked them, because nothing had replaced them. */
export interface MissingValues {
  readonly kind: "missing-values";
  readonly partition: number;
  readonly span: OffsetSpan;
  readonly mayLackTombstones: boolean;
}

/** Has an entry for every copy, in the manifest's order. */
export function decodeHolds({ topics }: Manifest): Map<TopicCopy, Hold[]> {
  const holds = new Map<TopicCopy, Hold[]>();
  const latest = new Map<string, TopicCopy>();
  for (const copy of topics) {
    const earlier = latest.get(copy.name);
    if (earlier !== undefined && hasLostItsEnd(earlier, copy)) holds.set(earlier, [{ kind: "truncated-copy" }]);
    latest.set(copy.name, copy);
    holds.set(copy, copy.retiredMs === undefined ? holdsOfCurrent(copy) : []);
  }
  return holds;
}

function holdsOfCurrent(copy: TopicCopy): Hold[] {
  const missing = missingValuesOf(copy);
  return hasDoubtfulPolicy(copy) ? [{ kind: "changed-policy" }, ...missing] : missing;
}

/** Leaves out those whose offsets the source has deleted since. */
export function missingValuesOf({ partitions }: TopicCopy): MissingValues[] {
  return partitions.flatMap((copy, partition) => {
    const { lost: span, mayLackTombstones = false } = copy;
    if (span === undefined || span.last < deletedBefore(copy)) return [];
    return { kind: "missing-values", partition, span, mayLackTombstones };
  });
}

/** The records before this offset count as deleted on purpose. */
export function deletedBefore(partition: PartitionCopy, logStart: number = partition.sourceStart ?? 0): number {
  return Math.min(partition.heldFrom ?? Infinity, logStart);
}

function hasLostItsEnd(copy: TopicCopy, successor: TopicCopy): boolean {
  if (copy.released === true || copy.prunedMs !== undefined) return false;
  const wasRecreated = copy.topicId !== null && successor.topicId !== null && copy.topicId !== successor.topicId;
  const wasTruncated = copy.partitions.some((partition) => partition.wasTruncated === true);
  return wasTruncated && !wasRecreated && keepsRecordsForEver(copy);
}

function keepsRecordsForEver(topic: TopicCopy): boolean {
  return hasOwnConfigs(topic) && (hasNoRetention(topic) || doubtsLogStart(topic));
}

export function hasNoRetention(topic: TopicCopy): boolean {
  const configs = effectiveConfigs(topic);
  return ["retention.ms", "retention.bytes"].every((key) => Number(configs[key]) < 0);
}

function isOnlyCompacted(topic: TopicCopy): boolean {
  const configs = effectiveConfigs(topic);
  return hasCompaction(configs) && !hasDeletion(configs);
}

function hasDoubtfulPolicy(topic: TopicCopy): boolean {
  if (isOnlyCompacted(topic) || topic.released === true) return false;
  const hasStoppedCompacting = topic.wasCompacted === true && !hasCompaction(effectiveConfigs(topic));
  return hasStoppedCompacting || topic.partitions.some(({ heldFrom }) => heldFrom !== undefined);
}

/** Compaction alone never moves a log's start. If it moves, segments were lost, or the policy was another for a while. */
export function doubtsLogStart(topic: TopicCopy): boolean {
  return isOnlyCompacted(topic) || hasDoubtfulPolicy(topic);
}

/**
 * For a run that has updated the topic's configs and starts. `doubtedBefore` is `doubtsLogStart` before it did.
 * No change of the policy ends a hold; only `releaseHolds` does.
 */
export function updateHolds(topic: TopicCopy, doubtedBefore: boolean): void {
  const isCompacted = hasCompaction(effectiveConfigs(topic));
  if (isCompacted) topic.released = undefined;
  const doubts = doubtedBefore || doubtsLogStart(topic);
  if (!doubts) return;
  const hasJustStoppedDeleting = isCompacted && !doubtedBefore;
  for (const partition of topic.partitions)
    partition.heldFrom ??= hasJustStoppedDeleting ? (partition.sourceStart ?? 0) : 0;
}

/** For a run that begins another copy of a topic, before it retires the earlier one. */
export function passOnHolds(earlier: TopicCopy, copy: TopicCopy, topicId: string): void {
  const hasSameId = earlier.topicId === topicId;
  if (hasSameId) {
    copy.wasCompacted = earlier.wasCompacted;
    copy.released = earlier.released;
  }
  // Without topic IDs, only a run that found the topic deleted can tell its recreation from a truncation.
  const wasDeleted = earlier.retiredMs !== undefined && !hasSameId;
  earlier.released = wasDeleted ? true : undefined;
}

/** For a finished snapshot, which has left out the released values, and has kept those in `lost`. */
export function holdMissingValues(partition: PartitionCopy, lost: OffsetSpan | undefined): void {
  const { lossCheck, next } = partition;
  const foundAt = lossCheck?.foundAt ?? next;
  partition.lost = lost;
  // Lost values may have been produced again once as many records have come. The intervals double while the loss lasts.
  partition.lossCheck = lost && { foundAt, dueAt: next + Math.max(lost.offsets, next - foundAt) };
  partition.released = undefined;
}

/** The missing values that are held, and those that are released and await the next snapshot. */
export function missingSpans({ lost, released }: PartitionCopy): Record<"held" | "released", OffsetSpan | undefined> {
  return { held: lost, released };
}

/** Whether a snapshot could leave out missing values, because they are released or may have been produced again. */
export function maySettleMissingValues({ released, lossCheck, next }: PartitionCopy): boolean {
  return released !== undefined || (lossCheck !== undefined && next >= lossCheck.dueAt);
}

/** Ends the holds that runs have reported for these topics. Returns the names of those that had any. */
export function releaseHolds(manifest: Manifest, names: readonly string[]): string[] {
  const released = new Set<string>();
  for (const [copy, holds] of decodeHolds(manifest)) {
    if (!names.includes(copy.name) || holds.length === 0) continue;
    if (holds.some(({ kind }) => kind !== "missing-values")) {
      for (const partition of copy.partitions) partition.heldFrom = undefined;
      copy.released = true;
    }
    for (const { partition, span } of missingValuesOf(copy)) {
      const stored = must(copy.partitions[partition], "the partition's copy");
      stored.released = span;
      stored.lost = undefined;
    }
    released.add(copy.name);
  }
  return [...released];
}
