import { isUp, type ClusterFacts } from "../../admin/health/facts.ts";
import { partitionsWhere, replicationFactor } from "../../admin/health/predicates.ts";
import { maxOf, minOf } from "../../lib/collections/lists.ts";

const NAMED_MAX = 3;
/** Requests to stop that are further apart need not mean the whole cluster: an update and its rollback make two. */
export const TOGETHER_MS = 10_000;

export interface StopRequest {
  readonly id: number;
  readonly atMs: number;
}

/**
 * What the cluster would lose if node `id` stopped now; undefined if nothing. `stopping` lists the nodes that have been
 * asked to stop, in that order. A node's broker and member have the same id.
 */
export function costOfStopping(
  { members, brokers, topics = [] }: Pick<ClusterFacts, "members" | "brokers" | "topics">,
  id: number,
  stopping: readonly StopRequest[],
): string | undefined {
  if (allAskedWithinMs({ members, brokers }, stopping) <= TOGETHER_MS) return undefined;

  const serving = servingMembers(members);
  const up = brokers.filter(isUp).map((broker) => broker.id);
  const order = stopping.map((each) => each.id);
  const gone = [...order.slice(0, order.includes(id) ? order.indexOf(id) : undefined), id];
  const remaining = (ids: readonly number[]): number => ids.filter((each) => !gone.includes(each)).length;
  // What can never spare a node is not waited for.
  const neededMembers = Math.min(Math.floor(members.length / 2) + 1, members.length - 1);
  if (members.some((member) => member.id === id) && remaining(serving) < neededMembers)
    return `ZooKeeper would lose its quorum, with ${remaining(serving)} of ${members.length} members`;
  const short = partitionsWhere(topics, (partition, { minInsyncReplicas = Infinity }) => {
    const needed = Math.min(minInsyncReplicas, replicationFactor(partition) - 1);
    return partition.isr.includes(id) && remaining(partition.isr.filter((each) => up.includes(each))) < needed;
  });
  if (short.length === 0) return undefined;
  const more = short.length > NAMED_MAX ? ` and ${short.length - NAMED_MAX} more` : "";
  return `${short.slice(0, NAMED_MAX).join(", ")}${more} would have fewer in-sync replicas than min.insync.replicas`;
}

/** The time from the first running node's request to the last one's; Infinity if one has not been asked. */
function allAskedWithinMs(
  { members, brokers }: Pick<ClusterFacts, "members" | "brokers">,
  stopping: readonly StopRequest[],
): number {
  // A broker that this node cannot reach may still serve the others.
  const running = [...servingMembers(members), ...brokers.filter(({ registered }) => registered).map(({ id }) => id)];
  const times = running.flatMap((id) => stopping.find((each) => each.id === id)?.atMs ?? []);
  return times.length === running.length ? maxOf(times) - minOf(times) : Infinity;
}

function servingMembers(members: ClusterFacts["members"]): number[] {
  return members.filter(({ state }) => state.kind === "serving").flatMap(({ id }) => id ?? []);
}
