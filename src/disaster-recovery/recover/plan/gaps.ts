import { isInternalTopic } from "../../../kafka/protocol/internal-topics.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { maxOf } from "../../../lib/collections/lists.ts";
import { counted, lineIf } from "../../../lib/text/wording.ts";
import { nameOf } from "../elections.ts";
import { HighestOffsets } from "../group-offsets.ts";
import type { Gap } from "../orders.ts";
import type { Inventory } from "./inventory.ts";

/** Decides where the partitions go on that may have lost records. Their new leaders skip the offsets up to there. */

/** `ends` are those of the partition's logs, and of an earlier recovery's gap. Undefined if it takes no gap. */
export type GapEndOf = (at: TopicPartition, ends: readonly number[]) => number | undefined;

export function gapEndsFor({ offsetGap, reports, survivors, metadata, backup }: Inventory): GapEndOf {
  const inBackup = new HighestOffsets();
  for (const { name: topic, partitions, groups, zookeeperGroups = [] } of backup?.manifest.topics ?? []) {
    for (const [partition, { next }] of partitions.entries()) inBackup.add({ topic, partition }, next);
    for (const { partition, offset, newer = offset } of [...groups, ...zookeeperGroups])
      inBackup.add({ topic, partition }, newer);
  }
  const witnesses = [...survivors, metadata, ...reports.map(({ live }) => live)];
  const known = [inBackup.found, ...witnesses.map((one) => one?.groupOffsets ?? {})];
  return (at, ends) => {
    if (offsetGap === 0 || isInternalTopic(at.topic)) return undefined;
    return maxOf([...ends, ...known.map((offsets) => offsets[nameOf(at)] ?? 0)], 0) + offsetGap;
  };
}

export function gapSteps({ offsetGap }: Inventory, gaps: readonly Gap[]): string[] {
  const count = gaps.filter(({ gapEnd }) => gapEnd !== undefined).length;
  return lineIf(
    count > 0,
    `Skip ${counted(offsetGap, "offset")} in ${counted(count, "partition")} that may have lost records, so that no offset is ` +
      "used again. Some applications need care at such a gap: see docs/operate/recover.md#the-gap",
  );
}
