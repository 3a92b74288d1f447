// @tier gate
import { describe, expect, test } from "vitest";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import { must } from "../../../lib/assert.ts";
import { Model, type Options } from "./testing.ts";
import { SEED_OFFSET } from "../../../../test/support/harness/seed.ts";

const SEEDS = shortOrFull(50, 200);

function runSeed(options: Options): Model {
  const model = new Model(options);
  try {
    model.run();
  } catch (error) {
    throw new Error(`seed ${options.seed}, ${options.voters} voters, ${options.observers} observers`, { cause: error });
  }
  return model;
}

function optionsOf(seed: number): Options {
  return { seed, voters: seed % 2 === 0 ? 3 : 5, observers: seed % 3 === 0 ? 1 : 0 };
}

describe("the Zab model", () => {
  test("loses no commits and converges under crashes, broken links and wrong elections", () => {
    const marks = new Map<string, number>();
    let committed = 0;
    for (let seed = SEED_OFFSET + 1; seed <= SEED_OFFSET + SEEDS; seed++) {
      const model = runSeed(optionsOf(seed));
      committed += model.committed;
      for (const [what, count] of model.marks) marks.set(what, (marks.get(what) ?? 0) + count);
    }
    // Check that the runs covered these cases.
    const rare = [
      "diff",
      "trunc",
      "snap",
      "log",
      "crash",
      "step down",
      "sync",
      "own sync",
      "touch",
      "revalidated true",
      "revalidated false",
      "fail: lost",
    ];
    expect(rare.filter((what) => (marks.get(what) ?? 0) < 5)).toEqual([]);
    expect(must(marks.get("established"), "leaders")).toBeGreaterThan(2 * SEEDS);
    expect(committed).toBeGreaterThan(50 * SEEDS);
  });

  test("a seed gives the same run each time", () => {
    for (const seed of [1, 2, 3]) expect(runSeed(optionsOf(seed)).summary).toBe(runSeed(optionsOf(seed)).summary);
  });
});
