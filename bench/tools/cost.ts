import type { Case, Figure, Measured } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { cpuSecondsBetween, cpuTimes, ownCpuSeconds } from "../processes.ts";

/** `cpu` is the CPU time of the tool and the servers together. */
export type Cost = Readonly<Record<"cpu" | "seconds", number>>;

/** Unlike a case's meter, this reads whole processes, so it includes threads that have ended. */
export async function costOf<T>(cluster: Contestant, work: () => Promise<T>): Promise<[Cost, T]> {
  const servers = cpuTimes(cluster.roots);
  const [own, began] = [ownCpuSeconds(), performance.now()];
  const result = await work();
  const [tool, seconds] = [ownCpuSeconds() - own, (performance.now() - began) / 1000];
  return [{ seconds, cpu: tool + cpuSecondsBetween(servers, cpuTimes(cluster.roots)) }, result];
}

/** Does the work once, and throws if its result is wrong. */
type Side = (cluster: Contestant) => Promise<Measured>;

/** A case's `run`, in which the sides take turns to go first. The keys of the second side begin with `other.`. */
export function alternating(ours: Side, other: Side): Case["run"] {
  let round = 0;
  return async (cluster) => {
    const early = round++ % 2 === 1 ? await other(cluster) : undefined;
    const measured = await ours(cluster);
    const compared = Object.entries(early ?? (await other(cluster)));
    return { ...measured, ...Object.fromEntries(compared.map(([key, value]) => [`other.${key}`, value])) };
  };
}

export const CPU_TIME: Figure = { key: "cpu", title: "CPU", unit: "s", better: "less" };
export const WALL_TIME: Figure = { key: "seconds", title: "time", unit: "s", better: "less" };

export function against(title: string, figure: Figure): Figure {
  return { ...figure, against: { key: `other.${figure.key}`, title } };
}

export function cpuAgainst(title: string, goal: number): Figure {
  return against(title, { ...CPU_TIME, goal });
}
