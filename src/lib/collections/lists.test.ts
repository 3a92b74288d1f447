import { expect, test } from "vitest";
import { batchesBySize, maxOf, minOf, pushAll, unshiftAll } from "./lists.ts";

const many = Array.from({ length: 300_000 }, (_, index) => index);

test("finds the extremes of a list that is too long for a call", () => {
  expect([minOf(many), maxOf(many)]).toEqual([0, 299_999]);
  expect([minOf(many, -1), maxOf(many, 1e6)]).toEqual([-1, 1e6]);
  expect([minOf([]), maxOf([])]).toEqual([Math.min(), Math.max()]);
});

test("adds such a list at either end, in order", () => {
  const list = [-1, -2];
  pushAll(list, many);
  unshiftAll(list, many);
  expect(list).toHaveLength(600_002);
  expect(list.slice(299_998, 300_004)).toEqual([299_998, 299_999, -1, -2, 0, 1]);
});

test("batches keep their order and their limit, and a larger item goes alone", () => {
  expect([...batchesBySize([2, 3, 1, 9, 4, 1], (size) => size, 5)]).toEqual([[2, 3], [1], [9], [4, 1]]);
  expect([...batchesBySize([], () => 1, 5)]).toEqual([]);
});
