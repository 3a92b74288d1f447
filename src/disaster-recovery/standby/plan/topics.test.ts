import { expect, test } from "vitest";
import { planTopics } from "./topics.ts";

const described = { inherited: { "cleanup.policy": "delete" } };
const retired = { retiredMs: 1 };

test.each([
  ["stops the topic while it exists", [{}], []],
  ["does not stop the topic once it is deleted", [retired], ["t"]],
  ["does not stop the topic once it is recreated", [retired, described], ["t"]],
])("a successor whose configs were never read %s", (_, later, deletions) => {
  const empty = { name: "t", configs: {}, inherited: {}, partitions: [] };
  const topics = [{ ...described, ...retired }, ...later].map((copy, index) => ({
    ...empty,
    number: index + 1,
    topicId: `id${index}`,
    ...copy,
  }));
  const found = { partitions: 1, replicas: [1], configs: { "odradek.standby": "b-1" } };
  const plan = planTopics({ id: "b", topics }, new Map([["t", found]]));
  expect([plan.deletions, plan.stopped.length]).toEqual([deletions, 1 - deletions.length]);
});
