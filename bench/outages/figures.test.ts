import { expect, test } from "vitest";
import { changesOf, longestWait, outageOf } from "./figures.ts";

/** One probe a second: x fails, and . succeeds in half a second. */
const probes = (pattern) =>
  Array.from(pattern, (mark, at) => ({ startMs: at * 1000, doneMs: mark === "x" ? undefined : at * 1000 + 500 }));

test.each([
  [".....", 0, 0],
  ["xx.....", 2.5, 2.5],
  ["......x.....", 7.5, 1.5],
  ["x.....x.....", 7.5, 3],
  ["xxxx..", null, 4.5],
  [".....xx", null, 1],
])("the outage of %s ends after %s s, with writes stopped for %s s", (pattern, seconds, stoppedSeconds) => {
  expect(outageOf(probes(pattern), 0)).toEqual({ seconds, stoppedSeconds });
});

test.each([
  ["ended before the fault", { sent: 0, write: 9000 }, 0, false],
  ["began before the fault", { sent: 9000, write: 16_000 }, 6, false],
  ["began later", { sent: 20_000, write: 25_000 }, 5, false],
  ["never ended", { sent: 20_000, read: 21_000 }, 50, true],
  ["has only just begun", { sent: 69_900 }, 0.1, false],
])("an application's wait that %s", (_, record, seconds, isUnfinished) => {
  expect(longestWait([{ sent: 0, write: 1 }, record], "write", 10_000, 70_000)).toEqual({ seconds, isUnfinished });
});

const view = (id, isrNodes) => ({
  controllerId: id,
  topics: [{ partitions: [{ partitionIndex: 0, leaderId: id, isrNodes }] }],
});

test("a stale broker, a silent one and a reordered ISR add no changes", () => {
  const history = [view(1, [1, 2]), view(1, [2, 1]), undefined, view(-1, [2]), view(2, [2]), view(2, [1, 2])];
  expect(changesOf(history.map((each) => ({ views: [history[0], each, each] })))).toEqual({
    controller: 1,
    leaders: 1,
    isrs: 2,
  });
});
