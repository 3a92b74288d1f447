import { availableParallelism } from "node:os";
import { must } from "../src/lib/assert.ts";
import type { Case, Measured, Meter } from "./case.ts";
import type { Contestant } from "./contestants/contestant.ts";
import { drive } from "./drivers/run.ts";
import { compilerTimes, cpuSecondsBetween, cpuUse, idleSeconds, ownCpuSeconds } from "./processes.ts";
import { profiled, type Profile } from "./profile.ts";

/** A cluster counts as warm while its JIT compilers use less than this fraction of the machine. */
export const COMPILER_SHARE_MAX = 0.05;

/** With a larger backlog, a latency is that of a growing queue, and a rate cannot be sustained. */
export const BACKLOG_SHARE_MAX = 0.01;

/** On a busier machine, a latency is mostly the wait for a core, which any other work multiplies. */
export const PACED_SHARE_MAX = 0.6;

/** With `onProfile`, the work is also profiled. */
export function meterOf(what: Case, side: Contestant, onProfile?: (profile: Profile) => void): Meter {
  return async (driven, cluster = side) => {
    // A page that a virtual machine has returned to its host costs four times as much as the write that needs it.
    if (what.fillsGigabytes !== undefined) await drive("touch", { bytes: Math.round(what.fillsGigabytes() * 1e9) });
    if (onProfile === undefined) return withCosts(cluster, driven);
    const [measured, profile] = await profiled(
      () => cluster.roots,
      () => withCosts(cluster, driven),
    );
    onProfile(profile);
    return measured;
  };
}

export async function withCosts(cluster: Contestant, driven: () => Promise<Measured>): Promise<Measured> {
  const before = { servers: cpuUse(cluster.roots), compilers: compilerTimes(cluster.roots), own: ownCpuSeconds() };
  const idleBefore = idleSeconds();
  const began = performance.now();
  const measured = await driven();
  const meteredSeconds = (performance.now() - began) / 1000;
  const machineSeconds = meteredSeconds * availableParallelism();
  const busySeconds = machineSeconds - (idleSeconds() - idleBefore);
  const clientSeconds = ownCpuSeconds() - before.own + (measured["driverCpuSeconds"] ?? 0);
  const after = cpuUse(cluster.roots);
  const total = cpuSecondsBetween(before.servers.total, after.total);
  const kernel = Math.min(total, cpuSecondsBetween(before.servers.kernel, after.kernel));
  const { amount } = workOf(measured);
  return {
    ...measured,
    meteredSeconds,
    busyShare: busySeconds / machineSeconds,
    clientShare: clientSeconds / machineSeconds,
    otherShare: Math.max(0, busySeconds - total - clientSeconds) / machineSeconds,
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

/** Repeats `pass` until it has metered `seconds`. Each figure is the mean of the passes, weighted by their times. */
export async function repeatFor(seconds: number, pass: () => Promise<Measured>): Promise<Measured> {
  const sums: Record<string, number> = {};
  let total = 0;
  while (total < seconds) {
    const { meteredSeconds, ...figures } = await pass();
    const weight = must(meteredSeconds, "the meter's result in a timed case");
    for (const [key, value] of Object.entries(figures)) sums[key] = (sums[key] ?? 0) + value * weight;
    total += weight;
  }
  return { ...Object.fromEntries(Object.entries(sums).map(([key, sum]) => [key, sum / total])), meteredSeconds: total };
}

export function isWarm({ compilerShare = 0 }: Measured): boolean {
  return compilerShare < COMPILER_SHARE_MAX;
}

export function keepsUp({ backlogShare = 0, pacedShare = 0 }: Measured): boolean {
  return backlogShare < BACKLOG_SHARE_MAX && pacedShare < PACED_SHARE_MAX;
}
