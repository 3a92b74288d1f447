import { performance } from "node:perf_hooks";
import type { Clock, Timers } from "../clock.ts";
import { Timeouts } from "./http/timeouts.ts";

export const realClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
};

/** Shorter timers usually fire. */
const TIMEOUT_MS_MIN = 100;

/** `enter` is called at the start of each callback. */
export function realTimers(enter: () => void = () => undefined): Timers {
  const timeouts = new Timeouts(enter);
  const run = (callback: () => void): void => {
    enter();
    callback();
  };
  return {
    after(delayMs, callback) {
      if (delayMs >= TIMEOUT_MS_MIN) return timeouts.add(Math.min(delayMs, Number.MAX_SAFE_INTEGER), callback);
      const handle = setTimeout(run, delayMs, callback);
      return { cancel: () => clearTimeout(handle) };
    },
    soon: (callback) => void setImmediate(run, callback),
  };
}
