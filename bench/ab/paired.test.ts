import { expect, test } from "vitest";
import { Prng } from "../../src/lib/prng.ts";
import { criticalRank, pairedRatio } from "./paired.ts";

/** Pairs on a machine whose speed drifts by half, with 8 % of noise in each round and a stall in every twentieth. */
function noisyPairs(prng: Prng, ratio: number): [number, number][] {
  const uniform = (): number => prng.below(1_000_000) / 1_000_000;
  return Array.from({ length: 60 }, () => {
    const speed = 1 + uniform() / 2;
    const round = (): number => speed * (0.92 + 0.16 * uniform()) * (uniform() < 0.05 ? 5 : 1);
    return [ratio * round(), round()];
  });
}

test("the critical ranks are those of the published tables", () => {
  expect([5, 6, 10, 20, 30, 50].map(criticalRank)).toEqual([-1, 0, 8, 52, 137, 434]);
});

test("six pairs give their extremes as the interval, and five give none", () => {
  const pairs = [1, 2, 4, 8, 16, 32].map((value) => [3 * value, 3] as const);
  const { estimate, low, high } = pairedRatio(pairs);
  expect([estimate ** 2, low, high].map((value) => Number(value.toFixed(6)))).toEqual([32, 1, 32]);
  expect(pairedRatio(pairs.slice(1))).toMatchObject({ low: 0, high: Infinity });
});

test("finds a cost of 5 % despite drift and stalls, and rarely one that is not there", () => {
  const prng = new Prng(1);
  const found = (ratio: number): number =>
    Array.from({ length: 100 }, () => pairedRatio(noisyPairs(prng, ratio))).filter(
      ({ low, high }) => low > 1 || high < 1,
    ).length;
  expect(found(1.05)).toBeGreaterThan(90);
  expect(found(1)).toBeLessThan(10);
});

test.each([[[]], [[[0, 1]]], [[[1, Number.NaN]]]] as [[number, number][]][])("rejects %j", (pairs) => {
  expect(() => pairedRatio(pairs)).toThrow(RangeError);
});
