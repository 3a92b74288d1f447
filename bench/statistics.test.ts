import { expect, test } from "vitest";
import { lateGrowth, quantile, spread } from "./statistics.ts";

test("a quantile lies between the nearest ranks, regardless of input order", () => {
  expect([0.25, 0.5, 0.75].map((share) => quantile([4, 1, 3, 2], share))).toEqual([1.75, 2.5, 3.25]);
  expect(quantile([5], 0.25)).toBe(5);
});

test("a spread has the median, the lowest and the highest", () => {
  expect(spread([10, 30, 20])).toEqual({ median: 20, min: 10, max: 30 });
});

test("rejects empty input", () => {
  expect(() => quantile([], 0.5)).toThrow(RangeError);
});

test("late growth ignores the first third and single peaks", () => {
  expect(lateGrowth([10, 50, 90, 100, 100, 100, 100, 300, 100])).toBe(0);
  expect(lateGrowth([10, 20, 30])).toBe(0.5);
  expect(() => lateGrowth([1, 2])).toThrow(RangeError);
});
