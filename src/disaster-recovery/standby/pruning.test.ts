import { expect, test } from "vitest";
import { PruningSchedule } from "./pruning.ts";

test("a round spreads snapshots over runs, and ends although they stay due", () => {
  const schedule = new PruningSchedule(400);
  const megabytes = { a: 500, b: 10, c: 10, d: 1 };
  const runAt = (nowMs: number) => {
    const { admitSnapshot } = schedule.upkeepAt(nowMs);
    if (admitSnapshot === undefined) return "no pruning";
    const admitted = Object.keys(megabytes).filter((name) => admitSnapshot(name, megabytes[name] * 1e6));
    schedule.pruned(nowMs);
    return admitted.join(" ");
  };
  expect([0, 1, 2, 3, 101, 102].map(runAt)).toEqual(["a", "b c", "d", "no pruning", "no pruning", "a"]);
});
