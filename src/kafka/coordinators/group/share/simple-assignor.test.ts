import * as fc from "fast-check";
import { expect, test } from "vitest";
import { NO_PARTITIONS, type Assignment } from "../consumer/assignment.ts";
import { GroupScript } from "../testing/group-script.ts";
import { assignShares } from "./simple-assignor.ts";

const topicsOf = (counts: readonly number[]) => new Map(counts.map((count, at) => [`t${at}`, count]));
const anyTopics = fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 1, maxLength: 3 }).map(topicsOf);
const anySize = fc.integer({ min: 1, max: 30 });
const listed = (assignment: Assignment = NO_PARTITIONS): string[] =>
  [...assignment].flatMap(([topic, partitions]) => partitions.map((partition) => `${topic}-${partition}`));
const resized = (previous: readonly Assignment[], length: number): Assignment[] =>
  Array.from({ length }, (_, at) => previous.at(-1 - at) ?? NO_PARTITIONS);

test("after any change, partitions have equally many members, loads are even, and another run changes nothing", async () => {
  const property = fc.property(anyTopics, anySize, anyTopics, anySize, (oldTopics, oldSize, topics, size) => {
    const result = assignShares(topics, resized(assignShares(oldTopics, resized([], oldSize)), size));
    const all = [...topics].flatMap(([topic, length]) => Array.from({ length }, (_, at) => `${topic}-${at}`));
    const seats = Array.from({ length: Math.ceil(size / all.length) }, () => all).flat();
    expect(result.flatMap((each) => listed(each)).toSorted()).toEqual(seats.toSorted());
    const loads = result.map((each) => new Set(listed(each)).size);
    expect(Math.min(...loads)).toBeGreaterThan(0);
    expect(Math.max(...loads) - Math.min(...loads)).toBeLessThan(2);
    expect(assignShares(topics, result)).toEqual(result);
  });
  await fc.assert(property, { numRuns: 500 });
});

test("while partitions outnumber members, a join moves partitions only to the new member", () => {
  const topics = topicsOf([20, 11]);
  let previous: Assignment[] = [];
  while (previous.length < 31) {
    const next = assignShares(topics, [...previous, NO_PARTITIONS]);
    for (const [at, before] of previous.entries())
      expect(listed(before)).toEqual(expect.arrayContaining(listed(next[at])));
    previous = next;
  }
});

test("with any subscriptions, each member has partitions of its own topics, and each subscribed partition a member", async () => {
  const partitions = { t: ["t-0"], u: ["u-0", "u-1"], v: ["v-0", "v-1", "v-2"] };
  const anyJoin = fc.tuple(fc.constantFrom("a", "b", "c"), fc.subarray(["t", "u", "v"] as const, { minLength: 1 }));
  await fc.assert(
    fc.property(fc.array(anyJoin, { minLength: 1 }), (joins) => {
      const script = new GroupScript();
      script.play(["topic t", "topic u partitions=2", "topic v partitions=3"]);
      const subscriptions = new Map(joins);
      for (const [member, topics] of [...joins, ...subscriptions])
        script.settle(`share ${member} topics=${topics.join(",")}`);
      const covered = new Set<string>();
      for (const { topicNames, assignment } of script.core.shares.describe("g").members) {
        const assigned = listed(assignment).map((each) => each.slice(-3));
        expect(assigned).not.toEqual([]);
        expect(topicNames.flatMap((name) => partitions[name])).toEqual(expect.arrayContaining(assigned));
        for (const each of assigned) covered.add(each);
      }
      expect(covered).toEqual(new Set([...subscriptions.values()].flat().flatMap((name) => partitions[name])));
    }),
  );
});
