import { expect, test } from "vitest";
import { quantile, spread } from "./statistics.ts";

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
