import { closedMark, restoreIdOf } from "../../../kafka/marks/marks.ts";
import { PROTECTED_CONFIG } from "../../../kafka/protocol/extensions.ts";
import { must } from "../../../lib/assert.ts";
import { maxOf } from "../../../lib/collections/lists.ts";
import type { PartitionCopy, TopicCopy } from "../../backup/format/manifest.ts";
import { visibleEndOf } from "../../backup/format/visible-end.ts";
import { restorableConfigs } from "../../backup/topic-configs.ts";
import { withKeys } from "../../rules/merge.ts";
import { SelectedRecords } from "../select/selected-records.ts";
import type { RestoredRange, RestoreOptions, SelectedTopic } from "../select/selection.ts";
import type { CopyAction, ReplaceAction } from "./actions.ts";
import { creationOf, placeOffsets } from "./copy.ts";
import type { PlacedOffset } from "./groups.ts";
import { withMergedGroups } from "./replace.ts";
import { lacksRecordsUntil, separateTopicOf, type Replacement } from "./replacement.ts";

/** Decides, without I/O, which of a replaced topic's records follow the restored ones, and at which offsets. */

/** What becomes of the records of one saved partition. */
export interface Move {
  /** The records before this offset are left out. */
  readonly from: number;
  /** A record's new offset in its new partition. It is called once for each record, in their order. */
  readonly offsetOf: (offset: number, partition: number) => number;
  /** The partition ends before its first record that is not known to be from this time or earlier. */
  readonly untilMs?: number | undefined;
  /** Undefined if it is unknown. */
  readonly partitionOf: (key: Buffer | null) => number | undefined;
}

export interface StagedLog extends PartitionCopy {
  readonly directory: string;
}

/** By partition of the saved topic. */
export function planMoves({ replacement, topic, partitioner }: ReplaceAction, saved: TopicCopy): Move[] {
  const { copy, partitions: selected } = topic;
  const count = copy.partitions.length;
  if (replacement.kind !== "recreated") {
    const untilMs = replacement.kind === "rewound" ? replacement.timeMs : undefined;
    if (replacement.kind === "rewound" && !lacksRecordsUntil(replacement, copy)) return [];
    return copy.partitions.slice(0, saved.partitions.length).map(({ next }, partition) => {
      const from = selected[partition]?.cutOffset === undefined ? next : Infinity;
      return { from, offsetOf: (offset) => offset, untilMs, partitionOf: () => partition };
    });
  }
  const nextOffsets = copy.partitions.map((_, partition) => newerStartOf(topic, partition));
  const takeNext: Move["offsetOf"] = (_, target) => {
    const offset = must(nextOffsets[target], "the partition's next offset");
    nextOffsets[target] = offset + 1;
    return offset;
  };
  return saved.partitions.map((_, partition) => {
    const staysInPlace = saved.partitions.length === count;
    const partitionOf = (key: Buffer | null): number | undefined =>
      key === null || staysInPlace ? partition % count : partitioner?.(key, count);
    return { from: 0, offsetOf: takeNext, partitionOf };
  });
}

/** Where a recreated topic's newer records begin. */
function newerStartOf({ copy, oldEnds }: SelectedTopic, partition: number): number {
  const { knownEnd = 0, margin = 0 } = oldEnds?.[partition] ?? {};
  return Math.max(copy.partitions[partition]?.next ?? 0, knownEnd + margin);
}

/** The second half of a replacement, which needs the saved topic's last records and offsets. */
export function copyOfReplacement(
  options: RestoreOptions,
  action: ReplaceAction,
  { saved, logs, mark }: { readonly saved: TopicCopy; readonly logs: readonly StagedLog[]; readonly mark: string },
): { copy: CopyAction; offsets: PlacedOffset[] } {
  const sequel = action.topic.partitions.map((_, partition) => {
    const log = logs[partition];
    const range = log && rangeOf(action.replacement, action.topic, saved, partition, log);
    return { range, floor: saved.partitions[partition]?.next ?? 0 };
  });
  const merged = withMergedGroups(action, saved);
  // Clients remember the replaced topic's leader epochs too, and ignore a leader with a lower one.
  const partitions = merged.partitions.map((partition, index) => {
    const epochs = [partition, saved.partitions[index]].map((one) => one?.compared?.leaderEpoch ?? 0);
    return { ...partition, compared: { leaderEpoch: maxOf(epochs), atMs: 0 } };
  });
  const topic = { ...action.topic, copy: { ...merged, partitions }, sequel };
  const copy = creationOf({ options }, { topic, mark, configs: action.configs, replicas: action.replicas });
  return { copy, offsets: placeOffsets(options, topic, copy.partitions, false) };
}

/** For newer records that cannot follow the restored ones. */
export function copyOfSaved(
  options: RestoreOptions,
  { replacement, replicas }: ReplaceAction,
  saved: TopicCopy,
): CopyAction {
  const name = separateTopicOf(replacement);
  const partitions = saved.partitions.map(
    (stored) => new SelectedRecords([], Infinity, { ...stored, skipDeleted: true }),
  );
  const topic = { way: "keep-offsets", name, copy: saved, restoreId: restoreIdOf(name), partitions } as const;
  const configs = withKeys(restorableConfigs(saved, replicas), (key) => key !== PROTECTED_CONFIG);
  const mark = closedMark(topic.restoreId, "created", "");
  return creationOf({ options: { ...options, directory: replacement.saved } }, { topic, mark, configs, replicas });
}

function rangeOf(
  { kind }: Replacement,
  topic: SelectedTopic,
  saved: TopicCopy,
  partition: number,
  { directory, files, last, next }: StagedLog,
): RestoredRange | undefined {
  if (kind === "recreated")
    return last && { directory, files, start: newerStartOf(topic, partition), end: next, visibleEnd: next };
  const own = saved.partitions[partition];
  if (own === undefined) return undefined;
  const copiedEnd = must(topic.copy.partitions[partition], "the partition's copy").next;
  const start = Math.max(copiedEnd, own.sourceStart ?? 0);
  if (kind === "rewound") {
    const end = Math.min(own.next, next + Number(own.hasTransactions === true));
    return last && { directory, files, start, end, visibleEnd: end };
  }
  // An emptied topic ends as it did, even if only markers are newer than the copy.
  const hasNewerOffsets = own.next > start;
  return hasNewerOffsets ? { directory, files, start, end: own.next, visibleEnd: visibleEndOf(own) } : undefined;
}
