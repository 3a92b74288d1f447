import { getEventListeners } from "node:events";
import { expect, test } from "vitest";
import { World } from "./sim/world.ts";
import { Backoff, sleep, Sleeper, within } from "./wait.ts";

function stage() {
  const world = new World({ seed: 1, timerLateMsMax: 0, clockDriftPpmMax: 0 });
  const { host } = world.addNode("one");
  const running = new Set();
  const after = (ms, callback) => {
    const timer = host.timers.after(ms, () => {
      running.delete(timer);
      callback();
    });
    running.add(timer);
    return { cancel: () => running.delete(timer) && timer.cancel() };
  };
  /** The outcome, the time at which it came, and the number of timers left. */
  const outcome = async (promise) => [await world.settle(promise), Math.round(world.nowMs), running.size];
  return { world, timers: { after }, outcome };
}

test("wake ends only the current sleep, and close ends all", async () => {
  const { world, timers, outcome } = stage();
  const sleeper = new Sleeper(timers);
  sleeper.wake();
  expect(await outcome(sleeper.sleep(100))).toEqual([undefined, 100, 0]);
  world.after(10, () => sleeper.wake());
  expect(await outcome(sleeper.sleep(100))).toEqual([undefined, 110, 0]);
  world.after(10, () => sleeper.close());
  expect(await outcome(sleeper.sleep(Infinity))).toEqual([undefined, 120, 0]);
  expect(await outcome(sleeper.sleep(100))).toEqual([undefined, 120, 0]);
});

test("a signal ends a sleep, and keeps no listener", async () => {
  const { world, timers, outcome } = stage();
  const abort = new AbortController();
  expect(await outcome(sleep(timers, 100, abort.signal))).toEqual([undefined, 100, 0]);
  expect(getEventListeners(abort.signal, "abort")).toEqual([]);
  world.after(10, () => abort.abort());
  expect(await outcome(sleep(timers, 100, abort.signal))).toEqual([undefined, 110, 0]);
  expect(await outcome(sleep(timers, 100, abort.signal))).toEqual([undefined, 110, 0]);
});

test("within settles like the work if that is in time, and otherwise ignores it", async () => {
  const { timers, outcome } = stage();
  const succeed = (ms) => sleep(timers, ms).then(() => "done");
  const fail = (ms) => sleep(timers, ms).then(() => Promise.reject(new Error("failed")));
  expect(await outcome(within(timers, 100, succeed(10)))).toEqual(["done", 10, 0]);
  expect(await outcome(within(timers, 100, fail(10)).catch(String))).toEqual(["Error: failed", 20, 0]);
  expect(await outcome(within(timers, 100, fail(150)))).toEqual([undefined, 120, 1]);
  expect(await outcome(sleep(timers, 100))).toEqual([undefined, 220, 0]);
});

test("a backoff doubles up to its limit, and starts again after a reset", () => {
  const backoff = new Backoff(20, 100);
  expect(Array.from({ length: 5 }, () => backoff.next())).toEqual([20, 40, 80, 100, 100]);
  backoff.reset();
  expect(backoff.next()).toBe(20);
});
