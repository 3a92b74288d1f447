import { isUp, type ClusterFacts } from "../admin/health/facts.ts";
import { partitionsWhere, replicationFactor } from "../admin/health/predicates.ts";

const NAMED_MAX = 3;

/**
 * What the cluster would lose if node `id` stopped now; undefined if nothing. `stopping` lists the nodes that have been
 * asked to stop, in that order. A node's broker and member have the same id.
 */
export function costOfStopping(
  { members, brokers, topics = [] }: Pick<ClusterFacts, "members" | "brokers" | "topics">,
  id: number,
  stopping: readonly number[],
): string | undefined {
  const serving = members.filter(({ state }) => state.kind === "serving").flatMap((member) => member.id ?? []);
  const up = brokers.filter(isUp).map((broker) => broker.id);
  // The whole cluster is stopping, so nothing will come back.
  if ([...serving, ...up].every((each) => stopping.includes(each))) return undefined;

  const gone = stopping.slice(0, stopping.indexOf(id) + 1);
  const remaining = (ids: readonly number[]): number => ids.filter((each) => !gone.includes(each)).length;
  // What can never spare a node is not waited for.
  const neededMembers = Math.min(Math.floor(members.length / 2) + 1, members.length - 1);
  if (serving.includes(id) && remaining(serving) < neededMembers)
    return `ZooKeeper would lose its quorum, with ${remaining(serving)} of ${members.length} members`;
  const short = partitionsWhere(topics, (partition, { minInsyncReplicas = Infinity }) => {
    const needed = Math.min(minInsyncReplicas, replicationFactor(partition) - 1);
    return partition.isr.includes(id) && remaining(partition.isr.filter((each) => up.includes(each))) < needed;
  });
  if (short.length === 0) return undefined;
  const more = short.length > NAMED_MAX ? ` and ${short.length - NAMED_MAX} more` : "";
  return `${short.slice(0, NAMED_MAX).join(", ")}${more} would have fewer in-sync replicas than min.insync.replicas`;
}
