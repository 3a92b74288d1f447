import { fork } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { must } from "../src/lib/assert.ts";
import { SeedRunner, Tally, type SweepOptions } from "./seed-runner.ts";
import { WORLDS } from "./worlds.ts";

/** A worker's result for one seed. */
export interface SeedResult {
  readonly failed: boolean;
  /** Totals over all seeds that the worker has run. */
  readonly tally: Tally;
}

export interface SweepResult {
  /** In order of failure. */
  readonly failed: readonly string[];
  readonly tally: Tally;
}

/**
 * Runs the seeds from `first` to `last`, in this process or in `jobs` child processes that each take the next free
 * seed. With `stop`, no seed starts after one has failed. Lines are printed in order of completion.
 */
export async function sweep(
  sweepOptions: SweepOptions,
  {
    first,
    last,
    jobs,
    stop,
  }: { readonly first: bigint; readonly last: bigint; readonly jobs: number; readonly stop: boolean },
): Promise<SweepResult> {
  const failed: string[] = [];
  let upNext = first;
  const next = (): string | undefined => (upNext > last || (stop && failed.length > 0) ? undefined : String(upNext++));
  const work = async (runner: Runner): Promise<Tally> => {
    let tally = new Tally();
    for (let seed = next(); seed !== undefined; seed = next()) {
      const outcome = await runner.runSeed(seed);
      if (outcome.failed) failed.push(seed);
      ({ tally } = outcome);
    }
    runner.end();
    return tally;
  };
  const runners =
    jobs === 1 ? [inThisProcess(sweepOptions)] : Array.from({ length: jobs }, () => inChildProcess(sweepOptions));
  const tallies = await Promise.all(runners.map(work));
  const total = new Tally();
  for (const tally of tallies) total.add(tally);
  return { failed, tally: total };
}

interface Runner {
  runSeed(seed: string): Promise<SeedResult>;
  end(): void;
}

function inThisProcess(sweepOptions: SweepOptions): Runner {
  const seedRunner = new SeedRunner(must(WORLDS.get(sweepOptions.world), sweepOptions.world), sweepOptions);
  return {
    runSeed: async (seed) => ({ failed: await seedRunner.runSeed(seed), tally: seedRunner.tally }),
    end: () => undefined,
  };
}

function inChildProcess(sweepOptions: SweepOptions): Runner {
  const { NODE_EXTRA_CA_CERTS: _, ...env } = process.env;
  const child = fork(fileURLToPath(new URL("job.js", import.meta.url)), [JSON.stringify(sweepOptions)], { env });
  const exited = once(child, "exit");
  return {
    runSeed: async (seed) => {
      child.send(seed);
      const [outcome] = (await Promise.race([
        once(child, "message"),
        exited.then(([code, signal]) =>
          Promise.reject(new Error(`the process that ran seed ${seed} ended with ${code ?? signal}`)),
        ),
      ])) as [SeedResult];
      return outcome;
    },
    end: () => child.disconnect(),
  };
}
