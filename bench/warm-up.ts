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
const SECONDS_MIN = 45;
const COMPILER_NICENESS = -15;

/** Warms up a new cluster with these loads. Returns the last share of the JVMs' compilers. */
export async function warmUp(cluster: Contestant, loads: readonly Load[], secondsMax: number): Promise<number> {
  const hasBrokers = cluster.topology !== "ensemble";
  if (hasBrokers) await createTopic(cluster, STANDING_TOPIC, 3);
  if (hasBrokers) await createTopic(cluster, WARM_TOPIC, 12);
  const pass = async (): Promise<Measured> => {
    for (const load of loads) await load(cluster);
    return {};
  };
  const seconds = { min: Math.min(SECONDS_MIN, secondsMax / 3), max: secondsMax };
  const { compilerShare = 0 } = await untilWarm(cluster, seconds, () => withCosts(cluster, pass));
  if (hasBrokers) await deleteTopic(cluster, WARM_TOPIC);
  return compilerShare;
}

/** Repeats `pass` until the JVMs' compilers are nearly idle in it, and returns the last one's result. */
export async function untilWarm(
  cluster: Contestant,
  seconds: { readonly min: number; readonly max: number },
  pass: () => Promise<Measured>,
): Promise<Measured> {
  const began = performance.now();
  // On few cores, the compilers otherwise get a small share beside the many threads that serve the load.
  setCompilerPriority(cluster, COMPILER_NICENESS);
  try {
    for (;;) {
      const measured = await pass();
      if (performance.now() - began >= scaled(1000 * (isWarm(measured) ? seconds.min : seconds.max))) return measured;
    }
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
