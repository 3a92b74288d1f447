import { partitionDirectory, type RecordFile } from "../../backup/format/manifest.ts";
import { effectiveConfigs, hasCompaction } from "../../backup/topic-configs.ts";
import { OFFSET_GAP } from "../../../kafka/records/gap-marker.ts";
import { must } from "../../../lib/assert.ts";
import type { RestoreOptions, SelectedTopic, Selection } from "../select/selection.ts";
import type { StoredRange } from "../../writer/sources.ts";

/** Where a partition's selected records lie at their original offsets, and where it goes on. */
export interface Layout {
  /** In the order of their offsets. */
  readonly ranges: readonly StoredRange[];
  /** The log's start. */
  readonly start: number;
  /** Behind the last range. */
  readonly end: number;
  /** The gap counts from here. */
  readonly gapFrom: number;
}

/** No application knows the offsets of a new name. */
export function offsetGapOf({ offsetGap = OFFSET_GAP, newName }: RestoreOptions): number {
  return newName === undefined ? offsetGap : 0;
}

export function layoutOf({ manifest, options }: Selection, topic: SelectedTopic): Layout[] {
  const { copy, sequel } = topic;
  // Applications have seen the offsets of the records that are left out, and those of the topic's other copies.
  const namesakes = offsetGapOf(options) === 0 ? [] : manifest.topics.filter(({ name }) => name === copy.name);
  const restoredEnds = offsetGapOf(options) === 0 ? [] : (topic.restoredEnds ?? []);
  return topic.partitions.map(({ startOffset, cutOffset }, index) => {
    const { files, next, sourceStart } = must(copy.partitions[index], "the partition's copy");
    const directory = partitionDirectory(options.directory, copy, index);
    const selected = { directory, files, start: startOffset, end: cutOffset ?? next };
    const { range: later, floor = 0 } = sequel?.[index] ?? {};
    const { end } = later ?? selected;
    const storedStart = logStartOf(files, next, sourceStart, hasCompaction(effectiveConfigs(copy)));
    return {
      ranges: later === undefined ? [selected] : [selected, later],
      start: Math.min(Math.max(storedStart, startOffset), selected.end),
      end,
      gapFrom: namesakes.reduce(
        (most, { partitions }) => Math.max(most, partitions[index]?.next ?? 0),
        Math.max(end, floor, restoredEnds[index] ?? 0),
      ),
    };
  });
}

/** The source's log may have begun with a gap. A consumer whose offset is in that gap must not be out of range. */
function logStartOf(
  files: readonly RecordFile[],
  next: number,
  sourceStart: number | undefined,
  isCompacted: boolean,
): number {
  const firstOffset = files[0]?.offset ?? next;
  return Math.min(sourceStart ?? (isCompacted ? 0 : firstOffset), firstOffset);
}

/** A group that has read everything moves behind the gap, which would otherwise count as its lag. */
export function groupOffsetIn({ start, end, gapFrom }: Layout, offset: number, offsetGap: number): number {
  const withinLog = Math.max(offset, start);
  return withinLog >= end ? gapFrom + offsetGap : withinLog;
}
