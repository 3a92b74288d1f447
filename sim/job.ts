import process from "node:process";
import { must } from "../src/lib/assert.ts";
import { Hunter, type HuntOptions } from "./hunting.ts";
import type { Told } from "./sweep.ts";
import { WORLDS } from "./worlds.ts";

/** A sweep's worker process. It takes its options as an argument, receives seeds as messages, and replies to each. */

const hunt = JSON.parse(must(process.argv[2], "the sweep's options")) as HuntOptions;
const hunter = new Hunter(must(WORLDS.get(hunt.world), hunt.world), hunt);

process.on("message", (seed: string) => {
  hunter.hunt(seed).then(
    (failed) => process.send?.({ failed, tally: hunter.tally } satisfies Told),
    (error: unknown) => {
      console.error(error);
      process.exit(1);
    },
  );
});
// The parent has finished or died.
process.on("disconnect", () => process.exit());
