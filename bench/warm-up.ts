import { setPriority } from "node:os";
import type { Load, Measured } from "./case.ts";
import type { Contestant } from "./contestants/contestant.ts";
import { isWarm, withCosts } from "./meter.ts";
import { compilerTimes } from "./processes.ts";
import { scaled } from "./scale.ts";
import { createTopic, deleteTopic } from "./topics.ts";

/** Exists while a cluster with brokers warms up. */
export const WARM_TOPIC = "warm";

/**
 * Never deleted, so that brokers keep their connections to each other. Reopening them makes both sides
 * recompile.
 */
const STANDING_TOPIC = "standing";

/** V8's compiler has no threads of its own to watch, and needs about this long. */
const MS_MIN = 45_000;
const COMPILER_NICENESS = -15;

/** Repeats the loads until the JVMs' compilers are nearly idle, or for `secondsMax`. Returns their last share. */
export async function warmUp(cluster: Contestant, loads: readonly Load[], secondsMax: number): Promise<number> {
  const repeat = async (): Promise<number> => {
    const began = performance.now();
    const elapsed = (): number => performance.now() - began;
    const isOver = (): boolean => elapsed() > scaled(secondsMax * 1000);
    let first = true;
    let pass: Measured;
    do {
      pass = await withCosts(cluster, async () => {
        for (const load of loads) if (first || !isOver()) await load(cluster);
        return {};
      });
      first = false;
    } while (!isOver() && (elapsed() < scaled(Math.min(MS_MIN, (secondsMax * 1000) / 3)) || !isWarm(pass)));
    return pass["compilerShare"] ?? 0;
  };
  // On few cores, the compilers otherwise get a small share beside the many threads that serve the load.
  setCompilerPriority(cluster, COMPILER_NICENESS);
  try {
    if (cluster.topology === "ensemble") return await repeat();
    await createTopic(cluster, STANDING_TOPIC, 3);
    await createTopic(cluster, WARM_TOPIC, 12);
    const share = await repeat();
    await deleteTopic(cluster, WARM_TOPIC);
    return share;
  } finally {
    setCompilerPriority(cluster, 0);
  }
}

function setCompilerPriority(cluster: Contestant, niceness: number): void {
  for (const thread of compilerTimes(cluster.roots).keys()) {
    try {
      setPriority(thread, niceness);
    } catch {
      // Only root may raise a priority. Without it, the warm-up takes longer.
    }
  }
}
