import { expect, test } from "vitest";
import { CommitHabit } from "./commit-habit.ts";
import { EVENTS_MAX } from "./group-history.ts";
import { GroupHistories } from "./histories.ts";

const now = { ms: 0, wallMs: 0 };
const group = (id) => ({ id, members: new Map(), hasMembers: true, state: "Stable" });
const historiesOf = (bytesMax) => new GroupHistories({ bytesMax, admits: () => true });

function habitAfter(settledAtMs, ...timesMs) {
  const habit = new CommitHabit(0, 0);
  for (const [offset, ms] of timesMs.entries()) habit.commit(offset, ms, settledAtMs);
  return habit;
}

test("a habit is the longest recent pause, counted from the end of a rebalance at most", () => {
  expect(habitAfter(1000, 8000).pauseMs(1000)).toBe(7000);
  expect(habitAfter(0, 5000, 65_000, 70_000).pauseMs(0)).toBe(60_000);
  const steady = Array.from({ length: 130 }, (_, index) => 60_000 + index * 5000);
  expect(habitAfter(0, ...steady).pauseMs(0)).toBe(5000);
});

test("a commit at the start, before a rebalance or under a new coordinator shows no habit", () => {
  expect(habitAfter(1000, 1200).pauseMs(1000)).toBeUndefined();
  expect(habitAfter(0, 7000).pauseMs(8000)).toBeUndefined();
  expect(habitAfter(Infinity, 5000).pauseMs(6000)).toBeUndefined();
  expect(habitAfter(-Infinity, 5000).pauseMs(-Infinity)).toBeUndefined();
});

test("a repeated commit is no move", () => {
  const habit = habitAfter(0, 5000, 10_000);
  habit.commit(1, 15_000, 0);
  expect([habit.movedAtMs, habit.isRepeated]).toEqual([10_000, true]);
});

test("a history has a bounded number of events with bounded texts", () => {
  const histories = historiesOf(Infinity);
  const add = (count) => {
    for (let index = 0; index < count; index++)
      histories.record(group("g"), { cause: "left", reason: "x".repeat(30_000) }, now);
    return histories.bytes();
  };
  expect(add(EVENTS_MAX)).toBe(add(10));
  const events = histories.find("g").events(0);
  expect([events.length, events[0].reason.length]).toEqual([EVENTS_MAX, 255]);
  histories.forget("g");
  expect(histories.bytes()).toBe(0);
});

test("without room a rebalance displaces the oldest history, and a commit displaces nothing", () => {
  const histories = historiesOf(2000);
  for (const id of ["a", "b", "c"]) histories.record(group(id), { cause: "joined" }, now);
  histories.committed(group("d"), [{ topic: "t", partition: 0, offset: 1 }], now);
  expect(["a", "b", "c", "d"].filter((id) => histories.find(id) !== undefined)).toEqual(["b", "c"]);
  expect(histories.bytes()).toBeLessThanOrEqual(2000);
});

test("the history of a group that has been empty for an hour is dropped", () => {
  const histories = historiesOf(Infinity);
  const empty = { ...group("g"), hasMembers: false, state: "Empty" };
  histories.record(empty, { cause: "left" }, now);
  histories.settle(empty, now);
  histories.expire(empty, { ms: 3_500_000 });
  expect(histories.bytes()).toBeGreaterThan(0);
  histories.expire(empty, { ms: 3_700_000 });
  expect(histories.bytes()).toBe(0);
});
