import { must } from "../../../../lib/assert.ts";
import type { Assignment, TopicKey } from "./assignment.ts";
import { poolsOf, type Assignee } from "./pools.ts";

/**
 * Gives each subscriber of a topic one range of its partitions, so topics with the same subscribers and partition count
 * are co-partitioned. The result equals that of Kafka's RangeAssignor.
 */
export function rangeAssignor(members: readonly Assignee[]): Assignment[] {
  const sorted = members
    .map((member, index) => ({ member, index, assignment: new Map<TopicKey, number[]>() }))
    .toSorted((a, b) => compare(a.member, b.member));
  for (const pool of poolsOf(sorted.map(({ member }) => member))) {
    const subscribers = Int32Array.from(pool.subscribers).toSorted();
    for (const { key, partitions } of pool.topics) {
      const [share, extra] = [Math.floor(partitions / subscribers.length), partitions % subscribers.length];
      for (let at = 0, next = 0; next < partitions; at++) {
        const range: number[] = [];
        for (let left = share + (at < extra ? 1 : 0); left > 0; left--) range.push(next++);
        must(sorted[subscribers[at] ?? -1], "subscriber").assignment.set(key, range);
      }
    }
  }
  return sorted.toSorted((a, b) => a.index - b.index).map(({ assignment }) => assignment);
}

/** Static members come first and by instance id, so that a restart does not move their ranges. */
function compare(a: Assignee, b: Assignee): number {
  if ((a.instanceId === null) !== (b.instanceId === null)) return a.instanceId === null ? 1 : -1;
  return (a.instanceId ?? a.id) < (b.instanceId ?? b.id) ? -1 : 1;
}
