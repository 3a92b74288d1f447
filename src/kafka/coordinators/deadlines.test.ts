import { expect, test } from "vitest";
import { Prng } from "../../lib/prng.ts";
import { Deadlines, type DeadlineHandle } from "./deadlines.ts";

test("deadlines fire in time order, ties in the order they were set, and cancelled ones never", () => {
  const prng = new Prng(1);
  const deadlines = new Deadlines<number>();
  let live: { handle: DeadlineHandle; atMs: number; round: number }[] = [];
  let nowMs = 0;
  for (let round = 0; round < 5000; round++) {
    const draw = prng.below(10);
    if (draw < 5) {
      const atMs = nowMs + prng.below(50);
      live.push({ handle: deadlines.set(atMs, round), atMs, round });
    } else if (draw < 8 && live.length > 0) {
      const [gone] = live.splice(prng.below(live.length), 1);
      deadlines.cancel(gone?.handle);
      deadlines.cancel(gone?.handle);
    } else {
      nowMs += prng.below(20);
      const due = live.filter(({ atMs }) => atMs <= nowMs).toSorted((a, b) => a.atMs - b.atMs || a.round - b.round);
      live = live.filter(({ atMs }) => atMs > nowMs);
      const fired: number[] = [];
      for (let next = deadlines.take(nowMs); next !== undefined; next = deadlines.take(nowMs)) fired.push(next);
      expect(fired).toEqual(due.map((entry) => entry.round));
    }
    expect(deadlines.nextMs).toBe(live.length === 0 ? undefined : Math.min(...live.map(({ atMs }) => atMs)));
  }
});

test("cancelled deadlines do not accumulate behind a distant one", () => {
  const deadlines = new Deadlines<number>();
  deadlines.set(1, 0);
  for (let round = 0; round < 100_000; round++) deadlines.cancel(deadlines.set(1_000_000, round));
  expect(deadlines.held).toBeLessThan(200);
});

test("a cancelled deadline that stays in the heap does not keep its payload in memory", () => {
  const deadlines = new Deadlines<string>();
  const deadline = deadlines.set(1, "member");
  deadlines.cancel(deadline);
  expect([deadlines.held, deadline.payload]).toEqual([1, undefined]);
});
