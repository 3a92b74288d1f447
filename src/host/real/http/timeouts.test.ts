// @isolated
import { expect, test } from "vitest";
import { Timeouts } from "./timeouts.ts";

const pendingTimers = (): number => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;

test("timeouts fire in the order of their deadlines, never early, and not once they are cancelled", async () => {
  let entered = 0;
  const timeouts = new Timeouts(() => entered++);
  const fired: [number, boolean][] = [];
  const add = (delayMs: number, then?: () => void) => {
    const startMs = performance.now();
    return timeouts.add(delayMs, () => {
      fired.push([delayMs, performance.now() - startMs >= delayMs - 1]);
      then?.();
    });
  };
  await new Promise<void>((done) => {
    add(400, done);
    // This one has its own timer by the time that it is cancelled.
    const late = add(300);
    const early = add(5);
    add(20, () => late.cancel());
    add(200).cancel();
    early.cancel();
    early.cancel();
  });
  expect(fired).toEqual([
    [20, true],
    [400, true],
  ]);
  expect(entered).toBe(2);
});

test("any number of timeouts share one timer, which holds the process only while one is pending", () => {
  const timeouts = new Timeouts(() => undefined);
  const before = pendingTimers();
  for (let round = 0; round < 2; round++) {
    const all = Array.from({ length: 100 }, () => timeouts.add(Number.MAX_SAFE_INTEGER, expect.unreachable));
    expect(pendingTimers()).toBe(before + 1);
    for (const index of all.keys()) all[(index * 37) % 100].cancel();
    expect(pendingTimers()).toBe(before);
  }
});
