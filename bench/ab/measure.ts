import { run } from "../../test/support/harness/processes.ts";
import type { Case, Measured } from "../case.ts";
import { Clusters } from "../clusters.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { discardAll } from "../contestants/deployment.ts";
import { meterOf } from "../meter.ts";
import { setScale } from "../scale.ts";
import type { Pair } from "./comparison.ts";

/** The first pairs of a start do not count, because V8 is still compiling. */
const WARM_UP_SHARE = 0.3;

/** Before --scale. Many short pairs cancel a drift better than a few long ones. */
const ROUND_SECONDS = 1;

export interface Extent {
  /** Of all starts together. */
  readonly seconds: number;
  readonly starts: number;
  /** Multiplies the size of a round. */
  readonly scale: number;
}

export const USUAL_EXTENT: Extent = { seconds: 100, starts: 3, scale: 0.4 };

/** Runs a case on the sides `odradek` and `other` in turn. Returns the pairs of each start. */
export async function measureStarts(what: Case, { seconds, starts, scale }: Extent): Promise<Pair[][]> {
  setScale(scale, ROUND_SECONDS);
  const byStart: Pair[][] = [];
  for (let start = 0; start < starts; start++) {
    const pairs = await measurePairs(what, (1000 * seconds) / starts, start);
    await discardAll();
    console.log(`  start ${start + 1} of ${starts}: ${pairs.length} pairs`);
    byStart.push(pairs);
  }
  return byStart;
}

/** Starts both clusters anew, because two processes of the same build differ in what V8 has made of their code. */
async function measurePairs(what: Case, withinMs: number, start: number): Promise<Pair[]> {
  const clusters = new Clusters(what, { casesOf: () => [], warmUpSecondsMax: 0, say: () => undefined });
  const [ours, other] = await Promise.all([clusters.get("odradek"), clusters.get("other")]);
  for (const cluster of [ours, other]) await what.prepare?.(cluster);
  if (what.prepare !== undefined) await run("sync", [], { timeoutMs: 600_000 });
  const round = (cluster: Contestant): Promise<Measured> =>
    what
      .run(cluster, meterOf(what, cluster), () => undefined)
      .catch((error: unknown) => {
        throw new Error(`${cluster.name}: ${String(error)}\n${cluster.recentOutput()}`, { cause: error });
      });
  const pairs: Pair[] = [];
  const deadline = performance.now() + withinMs;
  do {
    if ((pairs.length + start) % 2 === 0) pairs.push([await round(ours), await round(other)]);
    else {
      const first = await round(other);
      pairs.push([await round(ours), first]);
    }
  } while (performance.now() < deadline);
  // A case that starts its own processes has nothing to warm up.
  return what.topology === "none" ? pairs : pairs.slice(Math.round(WARM_UP_SHARE * pairs.length));
}
