import { availableParallelism } from "node:os";
import type { Case, Measured, Meter } from "./case.ts";
import type { Contestant } from "./contestants/contestant.ts";
import { drive } from "./drivers/run.ts";
import { compilerTimes, cpuSecondsBetween, cpuTimes, MemoryWatch, ownCpuSeconds } from "./processes.ts";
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
  const before = { servers: cpuTimes(cluster.roots), compilers: compilerTimes(cluster.roots), own: ownCpuSeconds() };
  const began = performance.now();
  const measured = await driven();
  const machineSeconds = ((performance.now() - began) / 1000) * availableParallelism();
  const clientSeconds = ownCpuSeconds() - before.own;
  const serverSeconds = cpuSecondsBetween(before.servers, cpuTimes(cluster.roots));
  const { bytes } = measured;
  return {
    ...measured,
    clientShare: clientSeconds / machineSeconds,
    compilerShare: cpuSecondsBetween(before.compilers, compilerTimes(cluster.roots)) / machineSeconds,
    ...(bytes === undefined ? {} : { cpu: serverSeconds / (bytes / 1e9) }),
  };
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
