import { availableParallelism } from "node:os";
import type { Case, Measured, Meter } from "./case.ts";
import type { Contestant } from "./contestants/contestant.ts";
import { drive } from "./drivers/run.ts";
import { compilerTimes, cpuSecondsBetween, cpuUse, MemoryWatch, ownCpuSeconds } from "./processes.ts";
import { profiled, type Profile } from "./profile.ts";
import { scaled } from "./scale.ts";

/** A cluster counts as warm while its JIT compilers use less than this fraction of the machine. */
export const COMPILER_SHARE_MAX = 0.05;

/** With `onProfile`, the work is also profiled. */
export function meterOf(what: Case, side: Contestant, onProfile?: (profile: Profile) => void): Meter {
  return async (driven, cluster = side) => {
    // A page that a virtual machine has returned to its host costs four times as much as the write that needs it.
    if (what.fillsGigabytes !== undefined) await drive("touch", { bytes: scaled(what.fillsGigabytes * 1e9) });
    // Only on demand: reading the memory use of large processes takes 25 ms of a core, which shows in a p99.
    const watched = what.figures.some(({ key }) => key === "memory") ? () => withMemory(cluster, driven) : driven;
    if (onProfile === undefined) return withCosts(cluster, watched);
    const [measured, profile] = await profiled(
      () => cluster.roots,
      () => withCosts(cluster, watched),
    );
    onProfile(profile);
    return measured;
  };
}

export async function withCosts(cluster: Contestant, driven: () => Promise<Measured>): Promise<Measured> {
  const before = { servers: cpuUse(cluster.roots), compilers: compilerTimes(cluster.roots), own: ownCpuSeconds() };
  const began = performance.now();
  const measured = await driven();
  const machineSeconds = ((performance.now() - began) / 1000) * availableParallelism();
  const clientSeconds = ownCpuSeconds() - before.own;
  const after = cpuUse(cluster.roots);
  const total = cpuSecondsBetween(before.servers.total, after.total);
  const kernel = Math.min(total, cpuSecondsBetween(before.servers.kernel, after.kernel));
  const { amount } = workOf(measured);
  return {
    ...measured,
    clientShare: clientSeconds / machineSeconds,
    compilerShare: cpuSecondsBetween(before.compilers, compilerTimes(cluster.roots)) / machineSeconds,
    cpu: total / amount,
    userCpu: (total - kernel) / amount,
    kernelCpu: kernel / amount,
    mainCpu: cpuSecondsBetween(before.servers.main, after.main) / amount,
  };
}

/** The amount of work by which a run's CPU seconds are divided, and the unit that results. */
export function workOf({ bytes, records, count }: Measured): { readonly amount: number; readonly unit: string } {
  if (bytes !== undefined) return { amount: bytes / 1e9, unit: "s/GB" };
  if (records !== undefined) return { amount: records / 1e6, unit: "µs/record" };
  return count === undefined ? { amount: 1, unit: "s" } : { amount: count / 1e6, unit: "µs/request" };
}

async function withMemory(cluster: Contestant, driven: () => Promise<Measured>): Promise<Measured> {
  const watch = new MemoryWatch(() => cluster.roots);
  try {
    return { ...(await driven()), memory: watch.end() };
  } finally {
    watch.end();
  }
}

export function isWarm({ compilerShare = 0 }: Measured): boolean {
  return compilerShare < COMPILER_SHARE_MAX;
}
