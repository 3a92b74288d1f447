import { expect, test } from "vitest";
import { isSettled, movedAway } from "./partitions.ts";

test.each([
  ["a whole ISR", true, 1, [1, 2, 3], [3, 1, 2], [1, 2, 3]],
  ["a replica that has not caught up", false, 1, [1, 2, 3], [1, 2], [1, 2, 3]],
  ["a stopped broker in the ISR", false, 1, [1, 2, 3], [1, 2, 3], [1, 2]],
  ["a stopped leader", false, 3, [1, 2, 3], [1, 2], [1, 2]],
  ["no running replica and no leader", true, -1, [3], [3], [1, 2]],
  ["no running replica but a leader", false, 3, [3], [3], [1, 2]],
])("a partition with %s is settled: %s", (_, expected, leaderId, replicaNodes, isrNodes, running) => {
  expect(isSettled({ leaderId, replicaNodes, isrNodes }, running)).toBe(expected);
});

test("a move changes the set of replicas at every replication factor", () => {
  expect([[3], [2, 3], [2, 3, 1]].map(movedAway)).toEqual([[1], [3, 1], [2, 3]]);
});
