import { expect, test } from "vitest";
import { quantileOf, timesBetween } from "./loop.ts";

test("interpolates a quantile within its bucket and caps it at the last bound", () => {
  const buckets = [
    { boundSeconds: 0.001, count: 900 },
    { boundSeconds: 0.01, count: 1000 },
    { boundSeconds: Infinity, count: 1000 },
  ];
  expect(quantileOf(buckets, 0.45)).toBeCloseTo(0.0005);
  expect(quantileOf(buckets, 0.95)).toBeCloseTo(0.0055);
  expect(
    quantileOf(
      [
        { boundSeconds: 0.001, count: 1 },
        { boundSeconds: Infinity, count: 1000 },
      ],
      0.999,
    ),
  ).toBe(0.001);
  expect(quantileOf([], 0.5)).toBeNaN();
});

test("ignores callbacks from before the load, also for the maximum", () => {
  const looks = (counts: readonly number[], maxMs: number) => ({
    buckets: [0.001, 0.01, 0.05, Infinity].map((boundSeconds, index) => ({ boundSeconds, count: counts[index] ?? 0 })),
    maxMs,
  });
  const before = looks([10, 10, 10, 12], 900);
  expect(timesBetween(before, looks([1010, 1012, 1012, 1014], 900))).toEqual({
    p999Ms: expect.closeTo(5.491, 3) as number,
    maxMs: 10,
  });
  expect(timesBetween(before, looks([1010, 1012, 1013, 1015], 43)).maxMs).toBe(43);
});
