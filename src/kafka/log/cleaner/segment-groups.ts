import type { Segment } from "../segments/segment.ts";

export interface SizedSegment {
  readonly segment: Pick<Segment, "baseOffset" | "sizeBytes">;
  readonly offsetIndexBytes: number;
  readonly timeIndexBytes: number;
}

export interface SegmentGroupLimits {
  readonly logBytes: number;
  /** Limit for each index. */
  readonly indexBytes: number;
  /** No input segment has a record at or above this offset. */
  readonly firstUncleanable: number;
}

const OFFSET_SPAN_MAX = 2 ** 31 - 1;

/**
 * Groups adjacent segments that fit in one, so that compaction does not leave many tiny files. Each group is cleaned
 * into one segment. An oversized segment forms its own group. Source: Cleaner.groupSegmentsBySize.
 */
export function groupSegments<S extends SizedSegment>(segments: readonly S[], limits: SegmentGroupLimits): S[][] {
  const groups: S[][] = [];
  let sum = { log: 0, offsets: 0, times: 0 };
  for (const [index, one] of segments.entries()) {
    // The next segment's base offset is an upper bound for this one's last offset.
    const end = segments[index + 1]?.segment.baseOffset ?? limits.firstUncleanable;
    const next = {
      log: sum.log + one.segment.sizeBytes,
      offsets: sum.offsets + one.offsetIndexBytes,
      times: sum.times + one.timeIndexBytes,
    };
    const group = groups.at(-1);
    const isEmpty = one.segment.sizeBytes === 0;
    const areOffsetsInReach = end - 1 - (group?.[0]?.segment.baseOffset ?? 0) <= OFFSET_SPAN_MAX;
    const fits =
      next.log <= limits.logBytes &&
      next.offsets <= limits.indexBytes &&
      next.times <= limits.indexBytes &&
      (isEmpty || areOffsetsInReach);
    if (group !== undefined && fits) {
      group.push(one);
      sum = next;
    } else {
      groups.push([one]);
      sum = { log: one.segment.sizeBytes, offsets: one.offsetIndexBytes, times: one.timeIndexBytes };
    }
  }
  return groups;
}
