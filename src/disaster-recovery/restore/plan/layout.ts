import { partitionDirectory, type RecordFile } from "../../backup/format/manifest.ts";
import { effectiveConfigs, hasCompaction } from "../../backup/topic-configs.ts";
import { visibleEndOf } from "../../backup/format/visible-end.ts";
import type { Loss } from "../../../kafka/loss/loss.ts";
import { must } from "../../../lib/assert.ts";
import type { RestoredRange, SelectedTopic } from "../select/selection.ts";

/** Where a partition's selected records lie at their original offsets, and where it goes on. */
export interface Layout {
  /** In the order of their offsets. */
  readonly ranges: readonly RestoredRange[];
  /** The log's start. */
  readonly start: number;
  /** Behind the last range. */
  readonly end: number;
  /** The offsets between the ranges. */
  readonly holes: Loss["holes"];
  /** The highest end that the partition is known to have had. */
  readonly knownEnd: number;
  /** Where the partition goes on. */
  readonly to: number;
  /** No group's offset lies beyond this. */
  readonly groupsEnd: number;
}

export function layoutOf(topic: SelectedTopic): Layout[] {
  const { copy, sequel, oldEnds } = topic;
  return topic.partitions.map(({ startOffset, cutOffset, recordsEnd, transactionsEnd }, index) => {
    const stored = must(copy.partitions[index], "the partition's copy");
    const { files, next, sourceStart } = stored;
    const directory = partitionDirectory(topic.directory, copy, index);
    const selectedEnd = cutOffset ?? next;
    const storedStart = logStartOf(files, next, sourceStart, hasCompaction(effectiveConfigs(copy)));
    const start = Math.min(Math.max(storedStart, startOffset), selectedEnd);
    const markers = Number(recordsEnd > 0 && transactionsEnd === recordsEnd);
    const seenEnd = cutOffset === undefined ? visibleEndOf(stored) : Math.min(cutOffset, recordsEnd + markers);
    const selected = { directory, files, start: startOffset, end: selectedEnd, visibleEnd: Math.max(seenEnd, start) };
    const { range: later, floor = 0 } = sequel?.[index] ?? {};
    const { end, visibleEnd } = later ?? selected;
    const { knownEnd = 0, margin = 0 } = oldEnds?.[index] ?? {};
    const to = Math.max(end, floor, knownEnd + margin);
    return {
      ranges: later === undefined ? [selected] : [selected, later],
      start,
      end,
      holes: later !== undefined && later.start > selectedEnd ? [{ from: selectedEnd, to: later.start }] : [],
      knownEnd: Math.max(end, floor, knownEnd),
      to,
      // A group returns to the time of --until, like its topic.
      groupsEnd: cutOffset === undefined ? to : visibleEnd,
    };
  });
}

export function skipsOffsets({ end, to, holes }: Layout): boolean {
  return end < to || holes.length > 0;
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

export function groupOffsetIn({ start, groupsEnd }: Layout, offset: number): number {
  return Math.min(Math.max(offset, start), groupsEnd);
}
