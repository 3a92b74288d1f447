import type { PartitionCopy, TopicCopy } from "../../backup/format/manifest.ts";
import { deletedBefore, hasNoRetention } from "../../backup/prune/holds.ts";
import { hasReliableConfigs } from "../../backup/prune/plan.ts";
import { effectiveConfigs, hasDeletion } from "../../backup/topic-configs.ts";
import { isRepartitionTopic } from "../../../kafka/protocol/streams-topics.ts";

/**
 * Decides where the standby's logs begin. They follow a start that the source's configs explain, and otherwise stay where
 * they are, because the source may have lost files. The directory has holds of its own, which a cut does not take over.
 */

/** `earlier` is the same copy in the previous cut. */
export function withStartsAfter(earlier: TopicCopy | undefined, copy: TopicCopy): TopicCopy {
  if (earlier === undefined) return copy;
  const followsSource = isTrimmedByStreams(copy);
  const isExplained = explainsDeletions(earlier, copy);
  const partitions = copy.partitions.map((partition, index) => {
    const before = earlier.partitions[index];
    if (before?.sourceStart === undefined) return partition;
    // A new leader may begin earlier than the last one did, which does not bring records back.
    const sourceStart = Math.max(before.sourceStart, partition.sourceStart ?? 0);
    const moves = followsSource || (isExplained && sourceStart > before.sourceStart);
    const start = moves ? sourceStart : deletedBefore(before);
    return { ...partition, sourceStart, heldFrom: start < sourceStart ? start : undefined };
  });
  return { ...copy, partitions };
}

/** The records may have been deleted before or after a change of the configs between the two cuts. */
function explainsDeletions(earlier: TopicCopy, copy: TopicCopy): boolean {
  return hasReliableConfigs(copy) && [earlier, copy].some(hasRetention);
}

/** Kafka Streams deletes the records of such a topic as soon as its group has passed them. */
function isTrimmedByStreams(copy: TopicCopy): boolean {
  return isRepartitionTopic(copy.name) && hasDeletion(effectiveConfigs(copy));
}

/** Where the standby's log is to begin. */
export function startOnStandby(partition: PartitionCopy): number {
  return Math.min(deletedBefore(partition), partition.neededFrom ?? Infinity);
}

/** Keeps the records that the source has deleted, for as long as a delayed group has not passed them here. */
export function withUnreadInput(earlier: TopicCopy | undefined, copy: TopicCopy): TopicCopy {
  const delayed = [...copy.groups, ...(copy.zookeeperGroups ?? [])].filter(({ newer }) => newer !== undefined);
  const byPartition = Map.groupBy(delayed, ({ partition }) => String(partition));
  const partitions = copy.partitions.map((partition, index) => {
    const before = earlier?.partitions[index];
    const unreadFrom = (byPartition.get(String(index)) ?? []).reduce(
      (least, { offset }) => Math.min(least, offset),
      Infinity,
    );
    const start = Math.max(unreadFrom, startOnStandby(before ?? partition));
    return { ...partition, neededFrom: start < (partition.sourceStart ?? 0) ? start : undefined };
  });
  return { ...copy, partitions };
}

function hasRetention(copy: TopicCopy): boolean {
  return hasReliableConfigs(copy) && hasDeletion(effectiveConfigs(copy)) && !hasNoRetention(copy);
}

/** Whether a topic that is filled from this copy may keep records from before the source's start. */
export function mayKeepFirstRecords(copy: TopicCopy): boolean {
  return copy.partitions.some((partition) => deletedBefore(partition) < (partition.sourceStart ?? 0));
}
