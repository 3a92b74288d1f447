import { must } from "../../../lib/assert.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import type { TopicCopy } from "../../backup/format/manifest.ts";
import { visibleEndOf } from "../../backup/format/visible-end.ts";
import type { RestoredRange, SelectedTopic } from "../select/selection.ts";
import type { Move, StagedLog } from "../execute/stage-records.ts";
import type { Partitioner } from "../survey/partitioners.ts";
import type { Replacement } from "../survey/reservations.ts";
import { lacksRecordsUntil } from "./replacement.ts";

/** Decides, without I/O, which of a replaced topic's records follow the restored ones, and at which offsets. */

/** By partition of the saved topic. */
export function planMoves(
  replacement: Replacement,
  topic: SelectedTopic,
  saved: TopicCopy,
  partitioner: Partitioner | undefined,
): Move[] {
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
    const offsetOf = replacement.offsetGap === undefined ? takeNext : earlierOffsetsOf(topic, saved, partition);
    return { from: 0, offsetOf, partitionOf };
  });
}

/** 0.12.0 gave each saved partition a range of offsets of its own. */
function earlierOffsetsOf(topic: SelectedTopic, saved: TopicCopy, partition: number): Move["offsetOf"] {
  const shift = newerStartOf(topic, 0) + sumOf(saved.partitions.slice(0, partition), ({ next }) => next);
  return (offset) => offset + shift;
}

/** Where a recreated topic's newer records begin. */
function newerStartOf({ copy, oldEnds }: SelectedTopic, partition: number): number {
  const { knownEnd = 0, margin = 0 } = oldEnds?.[partition] ?? {};
  return Math.max(copy.partitions[partition]?.next ?? 0, knownEnd + margin);
}

export function sequelOf(
  replacement: Replacement,
  topic: SelectedTopic,
  saved: TopicCopy,
  logs: readonly StagedLog[],
): NonNullable<SelectedTopic["sequel"]> {
  return topic.partitions.map((_, partition) => {
    const log = logs[partition];
    const range = log && rangeOf(replacement, topic, saved, partition, log);
    return { range, floor: saved.partitions[partition]?.next ?? 0 };
  });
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
