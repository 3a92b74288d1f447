import { counted, someOf } from "../lib/text/wording.ts";
import type { Manifest, PartitionCopy, TopicCopy } from "./format/manifest.ts";

/** What a manifest records about possible loss, in the words that a backup, a check and a restore share. */

export function possibleLosses({ reports = [] }: Manifest, copies: readonly TopicCopy[]): string[] {
  const ofTopics = copies.flatMap(({ name, partitions }) => [
    ...partitions.flatMap(({ missed }, index) => (missed === undefined ? [] : missedLine(name, index, missed))),
    ...(partitions.some(({ mayLackTombstones }) => mayLackTombstones === true) ? [tombstonesLine(name)] : []),
  ]);
  return [...new Set([...reports.flatMap(({ warnings }) => warnings), ...ofTopics])];
}

export function missedLine(topic: string, partition: number, missed: NonNullable<PartitionCopy["missed"]>): string {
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
export function heldGroupsLine(copies: readonly TopicCopy[]): string[] {
  const held = new Set<string>();
  for (const { groups } of copies) for (const { group, newer } of groups) if (newer !== undefined) held.add(group);
  if (held.size === 0) return [];
  return [
    `The earlier offsets of ${counted(held.size, "group")} (${someOf([...held].toSorted())}) are kept, because the ` +
      "backup may lack what they have written since. After a restore they read records again, unless it has " +
      "--newest-offsets. A group without earlier offsets starts at the beginning.",
  ];
}
