import { availableParallelism, cpus } from "node:os";
import { performance } from "node:perf_hooks";
import process from "node:process";
import type { CpuTimes } from "../../saturation.ts";

/** Reading all cores can take milliseconds on a large machine, so it is best done seldom. */
export function realCpuTimes(): CpuTimes {
  const { user, system } = process.cpuUsage();
  return {
    loopMs: performance.eventLoopUtilization().active,
    processMs: (user + system) / 1000,
    idleMs: cpus().reduce((sum, { times }) => sum + times.idle, 0),
    cores: availableParallelism(),
  };
}
