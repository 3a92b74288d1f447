import { fork } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { must } from "../src/lib/assert.ts";
import { Hunter, Tally, type HuntOptions } from "./hunting.ts";
import { WORLDS } from "./worlds.ts";

/** A worker's result for one seed. */
export interface Told {
  readonly failed: boolean;
  /** Totals over all seeds that the worker has run. */
  readonly tally: Tally;
}

export interface Swept {
  /** In order of failure. */
  readonly failed: readonly string[];
  readonly tally: Tally;
}

/**
 * Runs the seeds from `first` to `last`, in this process or in `jobs` child processes that each take the next free
 * seed. With `stop`, no seed starts after one has failed. Lines are printed in order of completion.
 */
export async function sweep(
  hunt: HuntOptions,
  {
    first,
    last,
    jobs,
    stop,
  }: { readonly first: bigint; readonly last: bigint; readonly jobs: number; readonly stop: boolean },
): Promise<Swept> {
  const failed: string[] = [];
  let upNext = first;
  const next = (): string | undefined => (upNext > last || (stop && failed.length > 0) ? undefined : String(upNext++));
  const work = async (runner: Runner): Promise<Tally> => {
    let tally = new Tally();
    for (let seed = next(); seed !== undefined; seed = next()) {
      const told = await runner.hunt(seed);
      if (told.failed) failed.push(seed);
      ({ tally } = told);
    }
    runner.end();
    return tally;
  };
  const runners = jobs === 1 ? [inThisProcess(hunt)] : Array.from({ length: jobs }, () => inAnother(hunt));
  const tallies = await Promise.all(runners.map(work));
  const total = new Tally();
  for (const tally of tallies) total.add(tally);
  return { failed, tally: total };
}

interface Runner {
  hunt(seed: string): Promise<Told>;
  end(): void;
}

function inThisProcess(hunt: HuntOptions): Runner {
  const hunter = new Hunter(must(WORLDS.get(hunt.world), hunt.world), hunt);
  return { hunt: async (seed) => ({ failed: await hunter.hunt(seed), tally: hunter.tally }), end: () => undefined };
}

function inAnother(hunt: HuntOptions): Runner {
  const { NODE_EXTRA_CA_CERTS: _, ...env } = process.env;
  const child = fork(fileURLToPath(new URL("job.js", import.meta.url)), [JSON.stringify(hunt)], { env });
  const exited = once(child, "exit");
  return {
    hunt: async (seed) => {
      child.send(seed);
      const [told] = (await Promise.race([
        once(child, "message"),
        exited.then(([code, signal]) =>
          Promise.reject(new Error(`the process that ran seed ${seed} ended with ${code ?? signal}`)),
        ),
      ])) as [Told];
      return told;
    },
    end: () => child.disconnect(),
  };
}
