import type { Manifest, OffsetSpan, PartitionCopy, TopicCopy } from "../format/manifest.ts";
import { effectiveConfigs, hasCompaction, hasOwnConfigs } from "../topic-configs.ts";

/** Decides, without I/O, what pruning holds back because the cluster may have lost it, until the operator releases it. */

/** The records before this offset count as deleted on purpose. */
export function deletedBefore({ heldFrom = Infinity, sourceStart = 0 }: PartitionCopy): number {
  return Math.min(heldFrom, sourceStart);
}

/** The records that the last snapshot kept although the source lacked them, unless it has deleted their offsets since. */
export function heldLoss(partition: PartitionCopy): OffsetSpan | undefined {
  const { lost } = partition;
  return lost !== undefined && lost.last >= deletedBefore(partition) ? lost : undefined;
}

function isOnlyCompacted(topic: TopicCopy): boolean {
  const configs = effectiveConfigs(topic);
  return hasCompaction(configs) && configs["cleanup.policy"]?.includes("delete") !== true;
}

/** Whether retention applies to a topic that has lost `compact` or gained `delete`. Either change may be a mistake. */
export function hasDoubtfulPolicy(topic: TopicCopy): boolean {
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

/** The copies from before a truncation, of topics that would have kept the lost records. */
export function heldCopies({ topics }: Manifest): TopicCopy[] {
  const held: TopicCopy[] = [];
  const latest = new Map<string, TopicCopy>();
  for (const successor of topics) {
    const copy = latest.get(successor.name);
    latest.set(successor.name, successor);
    if (copy === undefined || copy.released === true || copy.prunedMs !== undefined) continue;
    const wasRecreated = copy.topicId !== null && successor.topicId !== null && copy.topicId !== successor.topicId;
    const hasLostEnd = copy.partitions.some(({ wasTruncated }) => wasTruncated === true);
    if (hasLostEnd && !wasRecreated && keepsRecordsForEver(copy)) held.push(copy);
  }
  return held;
}

function keepsRecordsForEver(topic: TopicCopy): boolean {
  const configs = effectiveConfigs(topic);
  const hasNoRetention = ["retention.ms", "retention.bytes"].every((key) => Number(configs[key]) < 0);
  return hasOwnConfigs(topic) && (hasNoRetention || doubtsLogStart(topic));
}

/** Ends the holds that runs have reported for these topics. Returns the names of those that had any. */
export function releaseHolds(manifest: Manifest, names: readonly string[]): string[] {
  const truncated = heldCopies(manifest);
  const released = new Set<string>();
  for (const topic of manifest.topics.filter(({ name, prunedMs }) => names.includes(name) && prunedMs === undefined)) {
    if (truncated.includes(topic) || hasDoubtfulPolicy(topic)) {
      for (const partition of topic.partitions) partition.heldFrom = undefined;
      topic.released = true;
      released.add(topic.name);
    }
    for (const partition of topic.partitions.filter((one) => heldLoss(one) !== undefined)) {
      partition.released = partition.lost;
      partition.lost = undefined;
      released.add(topic.name);
    }
  }
  return [...released];
}
