import { expect, test } from "vitest";
import { groupSegments, type SegmentGroupLimits, type SizedSegment } from "./segment-groups.ts";

const limits: SegmentGroupLimits = { logBytes: 100, indexBytes: 50, firstUncleanable: 1000 };

function sized(
  ...segments: readonly (readonly [base: number, log: number, offsets?: number, times?: number])[]
): SizedSegment[] {
  return segments.map(([baseOffset, sizeBytes, offsetIndexBytes = 0, timeIndexBytes = 0]) => ({
    segment: { baseOffset, sizeBytes },
    offsetIndexBytes,
    timeIndexBytes,
  }));
}

function grouped(segments: readonly SizedSegment[], over: Partial<SegmentGroupLimits> = {}): number[][] {
  return groupSegments(segments, { ...limits, ...over }).map((group) => group.map((one) => one.segment.baseOffset));
}

test("groups adjacent segments up to segment.bytes, and leaves an oversized one alone", () => {
  expect(grouped(sized([0, 40], [10, 60], [20, 1], [30, 200], [40, 99], [50, 1], [60, 0]))).toEqual([
    [0, 10],
    [20],
    [30],
    [40, 50, 60],
  ]);
  expect(grouped([])).toEqual([]);
});

test("keeps each index within segment.index.bytes", () => {
  expect(grouped(sized([0, 1, 30, 0], [10, 1, 20, 0], [20, 1, 1, 0]))).toEqual([[0, 10], [20]]);
  expect(grouped(sized([0, 1, 0, 30], [10, 1, 0, 21], [20, 1, 0, 29]))).toEqual([[0], [10, 20]]);
});

test("keeps offsets within 2^31-1 of the group's base, bounded by the next base or the first uncleanable offset", () => {
  const far = 2 ** 31;
  expect(grouped(sized([0, 1], [10, 1], [far, 1]), { firstUncleanable: far + 1 })).toEqual([[0, 10], [far]]);
  expect(grouped(sized([0, 1], [10, 1], [far + 1, 1]), { firstUncleanable: far + 2 })).toEqual([[0], [10, far + 1]]);
  expect(grouped(sized([0, 1], [10, 1]), { firstUncleanable: far })).toEqual([[0, 10]]);
  expect(grouped(sized([0, 1], [10, 1]), { firstUncleanable: far + 1 })).toEqual([[0], [10]]);
});

test("merges empty segments however far apart they are, but no records beyond the group's reach", () => {
  const far = 2 ** 31;
  const segments = sized([0, 1], [far, 0], [2 * far, 0], [3 * far, 1]);
  expect(grouped(segments, { firstUncleanable: 3 * far + 1 })).toEqual([[0, far, 2 * far], [3 * far]]);
});
