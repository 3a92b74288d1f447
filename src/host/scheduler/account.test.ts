import { expect, test } from "vitest";
import { Scheduler } from "./scheduler.ts";
import { SLICE_MS } from "./work-kinds.ts";

test("a request's later work ends the slice, and the connection with the least work goes first in the next", () => {
  const soon = [];
  const scheduler = new Scheduler({ monotonicMs: () => 0 }, { soon: (callback) => soon.push(callback) });
  const resumed = [];
  const [first, heavy, light] = ["first", "heavy", "light"].map((name) => scheduler.account(() => resumed.push(name)));
  expect(first.enter("produce")).toBe(true);
  first.pace("produce").causesLaterWork({}, SLICE_MS.short);
  heavy.pace("produce").countWork(100);
  expect([heavy.enter("produce"), light.enter("produce")]).toEqual([false, false]);
  while (soon.length > 0) soon.shift()();
  expect(resumed).toEqual(["light", "heavy"]);
});
