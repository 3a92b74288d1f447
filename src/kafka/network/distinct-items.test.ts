import * as fc from "fast-check";
import { expect, test } from "vitest";
import { runSteps } from "../../lib/async/steps.ts";
import { fetch } from "../protocol/messages/fetch.ts";
import { requestLimitsOf } from "../protocol/request-limits.ts";
import { DistinctItems, isPlainlyDistinct } from "./distinct-items.ts";

const lists = requestLimitsOf(fetch).distinct;
/** Around the ends of a word of bits, and of the numbers that get a bit. */
const INDEXES = [-1, 0, 15, 16, 4095, 4096];
const requestOf = (runs) => ({
  topics: runs.map(([topic, indexes]) => ({ topic, partitions: indexes.map((partition) => ({ partition })) })),
});

test("the quick check passes a rotated fetch, and nothing that the full one would change", async () => {
  const rotated = requestOf([
    ["a", [1, 2]],
    ["b", [0, 1]],
    ["a", [0]],
  ]);
  expect(isPlainlyDistinct(rotated, lists[0])).toBe(true);
  expect(isPlainlyDistinct(requestOf([["a", INDEXES]]), lists[0])).toBe(true);
  for (const index of INDEXES) expect(isPlainlyDistinct(requestOf([["a", [...INDEXES, index]]]), lists[0])).toBe(false);
  const run = fc.tuple(fc.constantFrom("a", "b"), fc.array(fc.constantFrom(...INDEXES), { maxLength: 2 }));
  await fc.assert(
    fc.property(fc.array(run, { maxLength: 4 }), (runs) => {
      const reduced = requestOf(runs);
      runSteps(new DistinctItems().reduce(reduced, lists));
      if (isPlainlyDistinct(requestOf(runs), lists[0])) expect(reduced).toEqual(requestOf(runs));
    }),
    { numRuns: 1000 },
  );
});
