import { configureGlobal } from "fast-check";
import { SEED_OFFSET } from "../support/harness/seed.ts";

// fast-check would draw a new seed in every run.
configureGlobal({ seed: 20_261_122 + SEED_OFFSET });
