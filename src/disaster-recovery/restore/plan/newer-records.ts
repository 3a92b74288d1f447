import { closedMark, restoreIdOf } from "../../../kafka/marks/marks.ts";
import { PROTECTED_CONFIG } from "../../../kafka/protocol/extensions.ts";
import { maxOf } from "../../../lib/collections/lists.ts";
import type { PartitionCopy, TopicCopy } from "../../backup/format/manifest.ts";
import { visibleEndOf } from "../../backup/format/visible-end.ts";
import { restorableConfigs } from "../../backup/topic-configs.ts";
import { withKeys } from "../../rules/merge.ts";
import { SelectedRecords } from "../select/selected-records.ts";
import type { RestoredRange, SelectedTopic } from "../select/selection.ts";
import type { CopyAction, PlacedOffset, ReplaceAction } from "./actions.ts";
import { creationOf, placeOffsets } from "./copy.ts";
import { mergedPositions } from "./replace.ts";
import { separateTopicOf, type Replacement } from "./replacement.ts";

/** Decides, without I/O, which of a replaced topic's records follow the restored ones, and at which offsets. */

export interface NewerRecords {
  /** By partition of the restored topic. */
  readonly ranges: (RestoredRange | undefined)[];
  /** The saved partitions that may have records from before `--until` behind their cut. */
  readonly unordered: number[];
}

/** `records` has visited the saved partition. */
export function uncopiedRangeOf(
  { kind }: Replacement,
  own: PartitionCopy & { readonly directory: string },
  { sourceStart, records, lastKept, cutOffset = own.next }: SelectedRecords,
): RestoredRange | undefined {
  const range = { directory: own.directory, files: own.files, start: Math.max(sourceStart, own.sourceStart ?? 0) };
  // An emptied topic ends as it did, even if only markers are newer than the copy.
  if (kind === "emptied")
    return own.next > range.start ? { ...range, end: own.next, visibleEnd: visibleEndOf(own) } : undefined;
  const end = Math.min(cutOffset, lastKept.offset + 1 + Number(own.hasTransactions === true));
  return records > 0 ? { ...range, end, visibleEnd: end } : undefined;
}

/** For a record that a recreated topic has in the partition `from`. Undefined if it is unknown where its key belongs. */
export function partitionOfNewer(
  { topic, present, partitioner }: ReplaceAction,
  from: number,
  key: Buffer | null,
): number | undefined {
  const count = topic.partitions.length;
  return key === null || present.partitions.length === count ? from % count : partitioner?.(key, count);
}

/** Where a recreated topic's newer records begin. */
export function newerStartOf({ copy, oldEnds }: SelectedTopic, partition: number): number {
  const { knownEnd = 0, margin = 0 } = oldEnds?.[partition] ?? {};
  return Math.max(copy.partitions[partition]?.next ?? 0, knownEnd + margin);
}

/** The second half of a replacement, which needs the saved topic's last records and offsets. */
export function copyOfReplacement(
  action: ReplaceAction,
  { saved, ranges, mark }: Pick<NewerRecords, "ranges"> & { readonly saved: TopicCopy; readonly mark: string },
): { copy: CopyAction; offsets: PlacedOffset[] } {
  const sequel = action.topic.partitions.map((_, at) => ({
    range: ranges[at],
    floor: saved.partitions[at]?.next ?? 0,
  }));
  // Clients remember the replaced topic's leader epochs too, and ignore a leader with a lower one.
  const partitions = action.topic.copy.partitions.map((partition, index) => {
    const epochs = [partition, saved.partitions[index]].map((one) => one?.compared?.leaderEpoch ?? 0);
    return { ...partition, compared: { leaderEpoch: maxOf(epochs), atMs: 0 } };
  });
  const topic = { ...action.topic, copy: { ...action.topic.copy, partitions }, sequel };
  const copy = creationOf({ topic, mark, configs: action.configs }, action.replicas);
  return { copy, offsets: placeOffsets(topic, mergedPositions(action, saved), false) };
}

/** For newer records that cannot follow the restored ones. */
export function copyOfSaved({ replacement, replicas }: ReplaceAction, saved: TopicCopy): CopyAction {
  const name = separateTopicOf(replacement);
  const partitions = saved.partitions.map(
    (stored) => new SelectedRecords([], Infinity, { ...stored, skipDeleted: true }),
  );
  const [directory, restoreId] = [replacement.saved, restoreIdOf(name)];
  const topic = { way: "keep-offsets", name, directory, copy: saved, restoreId, partitions } as const;
  const configs = withKeys(restorableConfigs(saved, replicas), (key) => key !== PROTECTED_CONFIG);
  return creationOf({ topic, mark: closedMark(restoreId, "created", ""), configs }, replicas);
}
