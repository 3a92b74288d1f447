import * as fc from "fast-check";
import { expect, test } from "vitest";
import { NO_PARTITIONS, type Assignment } from "./assignment.ts";
import { assignors } from "./assignors.ts";
import type { Assignee } from "./pools.ts";

const TOPICS = [7, 3, 1, 12].map((partitions, at) => ({ key: `t${at}`, partitions }));
const sizeOf = (assignment: Assignment | undefined): number => [...(assignment?.values() ?? [])].flat().length;

function membersOf(subscriptions: readonly Assignee["topics"][], previous: readonly Assignment[] = []): Assignee[] {
  return subscriptions.map((topics, at) => ({
    id: `m${at}`,
    instanceId: null,
    topics,
    previous: previous[at] ?? NO_PARTITIONS,
  }));
}

test("uniform assigns every partition once, is balanced, and keeps a balanced assignment", async () => {
  const group = fc.array(fc.subarray(TOPICS), { minLength: 1, maxLength: 8 });
  await fc.assert(
    fc.property(group, group, (before, subscriptions) => {
      const result = assignors.uniform(membersOf(subscriptions, assignors.uniform(membersOf(before))));
      for (const topic of new Set(subscriptions.flat())) {
        const subscribers = result.filter((_, at) => subscriptions[at]?.includes(topic));
        const all = subscribers.flatMap((each) => each.get(topic.key) ?? []).toSorted((a, b) => a - b);
        expect(all).toEqual(Array.from({ length: topic.partitions }, (_, at) => at));
        const owners = result.filter((each) => each.has(topic.key));
        expect(Math.max(...owners.map(sizeOf)) - Math.min(...subscribers.map(sizeOf))).toBeLessThan(2);
      }
      expect(assignors.uniform(membersOf(subscriptions, result))).toEqual(result);
    }),
  );
});

test("uniform moves only the new member's partitions when it joins 1,000 others", () => {
  const topics = [{ key: "t", partitions: 10_000 }];
  const before = assignors.uniform(membersOf(Array.from({ length: 1000 }, () => topics)));
  const after = assignors.uniform(
    membersOf(
      Array.from({ length: 1001 }, () => topics),
      before,
    ),
  );
  const moved = after.flatMap((each, at) =>
    each.get("t")?.filter((partition) => before[at]?.get("t")?.includes(partition) !== true),
  );
  expect(moved).toEqual(after[1000]?.get("t"));
  expect(moved).toHaveLength(9);
});

test("range gives the first members the extra partitions of each topic", () => {
  const topics = TOPICS.slice(0, 2);
  expect(assignors.range(membersOf([topics, topics])).map((each) => [...each.values()])).toEqual([
    [
      [0, 1, 2, 3],
      [0, 1],
    ],
    [[4, 5, 6], [2]],
  ]);
});
