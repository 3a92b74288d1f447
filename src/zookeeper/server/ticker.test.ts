import { expect, test } from "vitest";
import { Ticker } from "./ticker.ts";

/** Timers that the test fires manually. */
class ManualTimers {
  now = 0;
  delayMs: number | undefined;
  timer: (() => void) | undefined;
  soon: (() => void) | undefined;

  readonly host = {
    clock: { monotonicMs: () => this.now, wallMs: () => this.now },
    timers: {
      after: (delayMs: number, callback: () => void) => {
        this.delayMs = delayMs;
        this.timer = callback;
        return { cancel: () => (this.timer = undefined) };
      },
      soon: (callback: () => void) => {
        this.soon = callback;
      },
    },
  };

  fire(name: "timer" | "soon"): void {
    const callback = this[name];
    this[name] = undefined;
    callback?.();
  }
}

test("ticks at multiples of the tick time, after pending input has been handled", () => {
  const timers = new ManualTimers();
  const ticks: number[] = [];
  const ticker = new Ticker(timers.host, 1000, (now) => ticks.push(now));
  timers.now = 2300;
  ticker.start();
  expect(timers.delayMs).toBe(700);
  timers.now = 3100;
  timers.fire("timer");
  expect(ticks).toEqual([]);
  timers.fire("soon");
  expect(ticks).toEqual([3100]);
  expect(timers.delayMs).toBe(900);
});

test("skips one tick after a stall, but never two in a row", () => {
  const timers = new ManualTimers();
  const ticks: number[] = [];
  new Ticker(timers.host, 1000, (now) => ticks.push(now)).start();
  for (const now of [8600, 9600, 10_600, 11_000]) {
    timers.now = now;
    timers.fire("timer");
    timers.fire("soon");
  }
  expect(ticks).toEqual([9600, 11_000]);
});

test("does not tick after stop, even if a tick was pending", () => {
  const timers = new ManualTimers();
  const ticks: number[] = [];
  const ticker = new Ticker(timers.host, 1000, (now) => ticks.push(now));
  ticker.start();
  timers.fire("timer");
  ticker.stop();
  timers.fire("soon");
  expect(ticks).toEqual([]);
  expect(timers.timer).toBeUndefined();
});
