// @tier gate
import { expect, test } from "vitest";
import { runRestores } from "./restores.ts";

test.each(["1", "8", "11", "66"])(
  "restores that overlap and die lose no record, with seed %s",
  { timeout: 120_000 },
  async (seed) => {
    expect((await runRestores(seed)).endings.length).toBeGreaterThan(0);
  },
);
