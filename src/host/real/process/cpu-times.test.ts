// @isolated
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { realCpuTimes } from "./cpu-times.ts";

test("work on the event loop counts as its time and as the process's, in milliseconds", async () => {
  await setImmediate();
  const [before, usage, beganMs] = [realCpuTimes(), process.cpuUsage(), performance.now()];
  while (process.cpuUsage(usage).user < 20_000);
  const elapsedMs = performance.now() - beganMs;
  const after = realCpuTimes();
  expect(after.loopMs - before.loopMs).toBeGreaterThanOrEqual(elapsedMs);
  expect(after.processMs - before.processMs).toBeGreaterThanOrEqual(20);
  expect(after.processMs - before.processMs).toBeLessThan(20_000);
  expect(after.idleMs).toBeGreaterThanOrEqual(before.idleMs);
});
