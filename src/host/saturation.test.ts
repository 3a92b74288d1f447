import { expect, test } from "vitest";
import { parseSaturation, SaturationWatch } from "./saturation.ts";

const BUSY = { loopMs: 0.97, processMs: 2.5, idleMs: 5.2, cores: 8 };

/** Each load lasts for a second, and its times are shares of that. */
function after(loads: readonly (typeof BUSY)[]) {
  const total = { loopMs: 0, processMs: 0, idleMs: 0, cores: 0 };
  const watch = new SaturationWatch(() => total);
  watch.tick(0);
  for (const [second, load] of loads.entries()) {
    for (const key of ["loopMs", "processMs", "idleMs"] as const) total[key] += Math.round(1000 * load[key]);
    total.cores = load.cores;
    watch.tick(1000 * (second + 1));
  }
  return parseSaturation(watch.text);
}

const lasting = (seconds: number, change = {}) => Array.from({ length: seconds }, () => ({ ...BUSY, ...change }));

test("a loop that is busy for a minute beside idle cores is saturated", () => {
  expect(after(lasting(60))).toEqual({ loopPercent: 97, idleCores: 5 });
});

test.each([
  ["a burst", lasting(59)],
  ["a load with breaks", [...lasting(50), ...lasting(10, { loopMs: 0.2 }), ...lasting(50)]],
  ["a load that has ended", [...lasting(100), ...lasting(10, { loopMs: 0.2 })]],
  ["a loop with time to spare", lasting(100, { loopMs: 0.8 })],
  ["a machine that is busy", lasting(100, { idleMs: 1.5 })],
  ["a process that may not use the idle cores", lasting(100, { cores: 4 })],
  ["a loop that waits for its disk", lasting(100, { processMs: 0.1 })],
])("%s is not", (_, loads) => {
  expect(after(loads)).toBeUndefined();
});
