import type { TopicCopy } from "../../backup/format/manifest.ts";
import { deletedBefore, hasNoRetention } from "../../backup/prune/holds.ts";
import { hasReliableConfigs } from "../../backup/prune/plan.ts";
import { effectiveConfigs, hasDeletion } from "../../backup/topic-configs.ts";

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
export function isTrimmedByStreams(copy: TopicCopy): boolean {
  return copy.name.endsWith("-repartition") && hasDeletion(effectiveConfigs(copy));
}

/** Keeps the records that Kafka Streams has deleted, for as long as its group here has not passed them. */
export function withUnreadInput(earlier: TopicCopy | undefined, copy: TopicCopy): TopicCopy {
  if (!isTrimmedByStreams(copy)) return copy;
  const partitions = copy.partitions.map((partition, index) => {
    const before = earlier?.partitions[index];
    const deferred = copy.groups.filter((one) => one.partition === index && one.newer !== undefined);
    const unreadFrom = deferred.reduce((least, { offset }) => Math.min(least, offset), Infinity);
    const start = Math.max(unreadFrom, before === undefined ? 0 : deletedBefore(before));
    return start < deletedBefore(partition) ? { ...partition, heldFrom: start } : partition;
  });
  return { ...copy, partitions };
}

function hasRetention(copy: TopicCopy): boolean {
  return hasReliableConfigs(copy) && hasDeletion(effectiveConfigs(copy)) && !hasNoRetention(copy);
}

/** Whether a topic that is filled from this copy may keep records from before the source's start. */
export function mayKeepFirstRecords(copy: TopicCopy): boolean {
  // Brokers of 0.10.0 trim no other topics.
  const canTrim = hasDeletion(effectiveConfigs(copy));
  return copy.partitions.some((partition) => {
    const { sourceStart = 0, files } = partition;
    const start = canTrim ? deletedBefore(partition) : (files[0]?.offset ?? sourceStart);
    return start < sourceStart;
  });
}
