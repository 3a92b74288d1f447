import { expect, test } from "vitest";
import { formatCheckpoint, parseCheckpoint } from "./checkpoint.ts";
import { ScrubFindings } from "./findings.ts";
import { FIRST_SEGMENT, Pass } from "./pass.ts";

const MB = 1e6;
const logOf = (name: string, ...sizes: number[]) => ({
  name,
  endOffset: 10 * sizes.length,
  segments: sizes.map((size, index) => ({ baseOffset: 10 * index, sizeBytes: size * MB })),
});
const LOGS = [logOf("b-0", 500), logOf("empty-0", 0), logOf("a-0", 100, 400)];

test("gives each segment its share of the time, in the order of names", () => {
  const pass = new Pass(LOGS, 0, 1000, FIRST_SEGMENT);
  expect([pass.cursor, pass.remainingCost]).toEqual([{ partition: "a-0", offset: 0 }, 1000 * MB]);
  pass.advance({ nextOffset: 10, bytes: 100 * MB, beganMs: 0 });
  expect([pass.cursor, Math.round(pass.dueMs)]).toEqual([{ partition: "a-0", offset: 10 }, 100]);
  // The log has grown, which is left to the next pass.
  pass.advance({ nextOffset: 25, bytes: 900 * MB, beganMs: 100 });
  expect([pass.cursor, Math.round(pass.dueMs)]).toEqual([{ partition: "b-0", offset: 0 }, 500]);
  pass.advance({ nextOffset: Infinity, bytes: 0, beganMs: 500 });
  expect([pass.cursor, pass.remainingCost]).toEqual([undefined, 0]);
});

test("a resumed pass has only the rest to do, and no time to spare if it is late", () => {
  const pass = new Pass(LOGS, -5000, 1000, { partition: "a-0", offset: 10 });
  expect([pass.remainingCost, pass.totalCost]).toEqual([900 * MB, 1000 * MB]);
  pass.advance({ nextOffset: Infinity, bytes: 400 * MB, beganMs: 7 });
  expect(pass.dueMs).toBe(7);
  expect(new Pass(LOGS, 0, 1000, { partition: "a-gone", offset: 5 }).cursor).toEqual({ partition: "b-0", offset: 0 });
});

test("a checkpoint that is malformed or from the future is ignored", () => {
  const checkpoint = { passStartMs: 50, next: { partition: "a-0", offset: 10 }, verifiedSinceMs: 20 };
  const text = formatCheckpoint(checkpoint);
  expect(parseCheckpoint(text, 50)).toEqual(checkpoint);
  expect(parseCheckpoint(text, 49)).toBeUndefined();
  for (const bad of ["", "\0\0", "null", "[]", text.slice(0, 30), text.replace("10", '"x"'), text.replace(":1", ":2")])
    expect(parseCheckpoint(bad, 50)).toBeUndefined();
});

test("repairs of one segment are bounded until it is intact, even if the damage keeps changing", () => {
  const findings = new ScrubFindings();
  const repairs = (position: (round: number) => number) =>
    Array.from({ length: 20 }).filter((_, round) =>
      findings.damaged("t-0", 0, { what: "batch", position: position(round), checksum: 1 }),
    ).length;
  expect([repairs(() => 7), findings.unrepaired.length]).toEqual([2, 1]);
  findings.intact("t-0", 0);
  expect([findings.unrepaired.length, repairs((round) => round)]).toEqual([0, 8]);
});
