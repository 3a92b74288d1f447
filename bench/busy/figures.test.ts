import { expect, test } from "vitest";
import { demotedBrokers, longestGaps, lostBatches, steadyRate } from "./figures.ts";

const TIMELINE = { steadyMs: 10_000, killedMs: 12_000, restartedMs: 20_000, endedMs: 30_000 };
const at = (...seconds: number[]) => ({ timesMs: seconds.map((one) => 1000 * one), offsets: [] });

test("the rate counts only the steady time before the kill", () => {
  expect(steadyRate([at(9, 10, 11, 13), at(11.5)], TIMELINE)).toBe(1.5);
});

test("a gap that spans the kill or the restart belongs to the kill", () => {
  expect(longestGaps([at(1, 11, 19, 21, 26, 30)], TIMELINE)).toEqual({ steady: 1, kill: 8, rejoin: 5 });
  expect(longestGaps([at(11, 13, 28)], TIMELINE)).toEqual({ steady: 1, kill: 15, rejoin: 2 });
});

test("a partition that never recovers has a gap until the end", () => {
  expect(longestGaps([at(11), at(11, 20, 30)], TIMELINE).kill).toBe(19);
});

test("a batch is lost if the log ends before it, or if its offset was given out again", () => {
  expect(lostBatches([0, 3, 2], 4)).toBe(0);
  expect(lostBatches([0, 1, 2], 2)).toBe(1);
  expect(lostBatches([0, 1, 1, 2], 3)).toBe(1);
});

test("finds the demoted brokers in a log", () => {
  const log = '{"reason":"broker 1: a; broker 3: b","msg":"Broker is demoted; c"}\n{"reason":"broker 2: d"}\n';
  expect(demotedBrokers(log)).toEqual([1, 3]);
});
