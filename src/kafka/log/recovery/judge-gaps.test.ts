import { describe, expect, test } from "vitest";
import { OPEN_END } from "../files/damage.ts";
import { judgeUndecided, judgeUnflushedGaps, mergeSuspects, NO_GAPS } from "./judge-gaps.ts";

const segment = (baseOffset, endOffset, kind = "intact") => ({
  baseOffset,
  hasRecords: endOffset > baseOffset || kind === "corrupt",
  isUnchanged: false,
  recovered: { kind, endOffset },
});
const CHECKPOINTS = { startOffset: 0, recoveryPoint: 2, knownOffset: 2, isCompacted: false, cleanerOffset: 0 };
const judge = (segments, checkpoints = {}) => judgeUnflushedGaps({ segments, ...CHECKPOINTS, ...checkpoints });

describe("after a crash", () => {
  test.each([
    ["an intact segment", segment(0, 6), {}, "unproven"],
    ["a segment beyond the cleaner's reach", segment(0, 6), { isCompacted: true, cleanerOffset: 9 }, "unproven"],
    ["a torn segment", segment(0, 6, "torn"), {}, "anything"],
    ["a torn segment that was compacted", segment(0, 6, "torn"), { isCompacted: true, cleanerOffset: 10 }, "anything"],
  ])("a gap after %s is a hole", (_, first, checkpoints, lost) => {
    expect(judge([first, segment(10, 12)], checkpoints)).toEqual({ holes: [{ from: 6, to: 10, lost }] });
  });

  test.each([
    ["the segments are adjacent", segment(0, 10), {}],
    ["the gap was flushed", segment(0, 6), { recoveryPoint: 10 }],
    ["the log starts after the gap", segment(0, 6), { startOffset: 10 }],
    ["the manifest had the gap", { ...segment(0, 6), isUnchanged: true }, {}],
    ["the cleaner has passed the gap", segment(0, 6), { isCompacted: true, cleanerOffset: 10 }],
    ["a compacted log has no checkpoints", segment(0, 6), { isCompacted: true, recoveryPoint: 0, knownOffset: 0 }],
    ["the segment is corrupt", segment(0, 6, "corrupt"), {}],
    ["the segment needed no recovery", { ...segment(0, 6), recovered: undefined }, {}],
  ])("nothing is recorded or removed if %s", (_, first, checkpoints) => {
    expect(judge([first, segment(10, 12)], checkpoints)).toEqual(NO_GAPS);
    expect(judge([first, segment(10, 10)], checkpoints)).toEqual(NO_GAPS);
  });

  test("the log ends at the first gap that has no records after it", () => {
    expect(judge([segment(0, 10), segment(10, 10), segment(20, 24), segment(30, 30), segment(40, 40)])).toEqual({
      holes: [{ from: 10, to: 20, lost: "unproven" }],
      emptyTailFrom: 30,
    });
  });
});

describe("an undecided gap", () => {
  const gap = { from: 10, to: 20, aborted: [], continued: [3], transactions: [] };
  const [older, newer, continued] = [1, 2, 3].map((id) => ({ producerId: id, firstOffset: id }));

  test("starts after what was filled, and lists the open transactions oldest first", () => {
    const transactions = [older, newer];
    expect(judgeUndecided(gap, 12, [continued, newer, older])).toEqual({ ...gap, from: 12, transactions });
  });

  test("is settled once it is full, or no transaction can have ended in it", () => {
    expect(judgeUndecided(gap, 20, [older])).toBeUndefined();
    expect(judgeUndecided(gap, 10, [continued])).toBeUndefined();
  });

  test("at the end of the log keeps one offset for each marker", () => {
    expect(judgeUndecided({ ...gap, to: OPEN_END }, 10, [older, newer, continued])).toMatchObject({ from: 10, to: 12 });
  });
});

test("a suspect gives way to a later one with the same end, and to a hole that overlaps it", () => {
  const [replaced, atHole, kept] = [
    { from: 5, to: 10 },
    { from: 12, to: 20 },
    { from: 3, to: 10 },
  ];
  expect(mergeSuspects([replaced, atHole, kept], [{ from: 10, to: 13 }])).toEqual([kept]);
});
