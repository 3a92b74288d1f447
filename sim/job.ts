import process from "node:process";
import { must } from "../src/lib/assert.ts";
import { SeedRunner, type SweepOptions } from "./seed-runner.ts";
import type { SeedResult } from "./sweep.ts";
import { WORLDS } from "./worlds.ts";

/** A sweep's worker process. It takes its options as an argument, receives seeds as messages, and replies to each. */

const sweepOptions = JSON.parse(must(process.argv[2], "the sweep's options")) as SweepOptions;
const seedRunner = new SeedRunner(must(WORLDS.get(sweepOptions.world), sweepOptions.world), sweepOptions);

process.on("message", (seed: string) => {
  seedRunner.runSeed(seed).then(
    (failed) => process.send?.({ failed, tally: seedRunner.tally } satisfies SeedResult),
    (error: unknown) => {
      console.error(error);
      process.exit(1);
    },
  );
});
// The parent has finished or died.
process.on("disconnect", () => process.exit());
