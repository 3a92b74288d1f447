import { expect, test } from "vitest";
import { changesOf, outageOf } from "./figures.ts";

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
