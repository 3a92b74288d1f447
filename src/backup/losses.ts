import { shellWord } from "../lib/text/shell-word.ts";
import { counted, someOf } from "../lib/text/wording.ts";
import type { Manifest, OffsetSpan, TopicCopy } from "./format/manifest.ts";
import { isPrunable } from "./prune/expiry.ts";
import { hasDoubtfulPolicy, heldCopies, heldLoss } from "./prune/holds.ts";

/** What a manifest records about possible loss, in the words that a backup, a check and a restore share. */

export function possibleLosses({ reports = [] }: Manifest, copies: readonly TopicCopy[]): string[] {
  const ofTopics = copies.flatMap(({ name, partitions }) => [
    ...partitions.flatMap(({ missed }, index) => (missed === undefined ? [] : missedLine(name, index, missed))),
    ...(partitions.some(({ mayLackTombstones }) => mayLackTombstones === true) ? [tombstonesLine(name)] : []),
  ]);
  return [...new Set([...reports.flatMap(({ warnings }) => warnings), ...ofTopics, ...copies.flatMap(lostLines)])];
}

function lostLines({ name, partitions }: TopicCopy): string[] {
  return partitions.flatMap((partition, index) => {
    const lost = heldLoss(partition);
    if (lost === undefined) return [];
    const cause =
      partition.mayLackTombstones === true ? "Their tombstones may have been missed" : "They may have been lost";
    return (
      `${name}-${index}: the source lacked ${counted(lost.offsets, "record")} at offsets ${lost.first} to ${lost.last} ` +
      `that no later record or tombstone replaces. ${cause}, and the backup keeps them.`
    );
  });
}

/** What pruning holds back of these topics, or of all, and how to release it. */
export function holdLines(manifest: Manifest, root: string, topics: readonly string[] | undefined): string[] {
  const truncated = new Set(heldCopies(manifest));
  const reasonsOf = (copy: TopicCopy): string[] => {
    const { name, number } = copy;
    if (truncated.has(copy))
      return [`Copy ${number} of topic ${name} is not pruned, because it may have records that the cluster has lost.`];
    if (copy.retiredMs !== undefined) return [];
    if (!isPrunable(copy) || !hasDoubtfulPolicy(copy)) return lostLines(copy);
    return [
      `The cleanup.policy of the compacted topic ${name} has changed. ` +
        "That may be a mistake, so the backup keeps what retention deletes.",
    ];
  };
  return manifest.topics
    .filter(({ name }) => topics?.includes(name) ?? true)
    .flatMap((copy) => {
      const reasons = reasonsOf(copy);
      if (reasons.length === 0) return [];
      const advice =
        `To read these records, restore with --topic ${copy.name} --copy ${copy.number} --as NAME. To release their ` +
        `space, run odradek backup ${shellWord(root)} --release --topic ${copy.name}`;
      return [...reasons, advice];
    });
}

export function missedLine(topic: string, partition: number, missed: OffsetSpan): string {
  const { offsets, first, last } = missed;
  return (
    `${topic}-${partition}: ${offsets > last - first ? "" : `${offsets} of the `}offsets ${first} to ${last} were ` +
    "deleted before they were backed up. Back up more often, or raise the topic's retention."
  );
}

export function tombstonesLine(topic: string): string {
  return (
    `Topic ${topic}: more than delete.retention.ms passed between two runs, so tombstones may have been missed, and a ` +
    "restore could bring back deleted keys. Back up into a new directory, and then more often."
  );
}

export function fragmentLine({ name, number }: TopicCopy): string {
  return (
    `Copy ${number} of topic ${name} was taken during an unfinished restore, so it may lack records and the topic's own ` +
    "configs. Finish that restore or give it up, and then back up again. See docs/reference/backup.md#topic-configs"
  );
}

/** Empty if every group has the newest offsets that a run has read. */
export function deferredOffsetsLine(copies: readonly TopicCopy[]): string[] {
  const deferred = new Set<string>();
  for (const { groups } of copies) for (const { group, newer } of groups) if (newer !== undefined) deferred.add(group);
  if (deferred.size === 0) return [];
  return [
    `The earlier offsets of ${counted(deferred.size, "group")} (${someOf([...deferred].toSorted())}) are kept, because the ` +
      "backup may lack what they have written since. After a restore they read records again, unless it has " +
      "--newest-offsets. A group without earlier offsets starts at the beginning.",
  ];
}
