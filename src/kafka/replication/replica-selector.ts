import type { Partition } from "./partition.ts";

/**
 * The follower in the consumer's rack that it should read from instead of this leader (KIP-392), if any. Only in-sync
 * followers that have the offset qualify, as in 3.8.0, and the most complete one wins.
 * Source: RackAwareReplicaSelector.java, ReplicaManager.findPreferredReadReplica.
 */
export function closestFollower(
  partition: Pick<Partition, "isLeader" | "leaderId" | "inSync" | "positionOf">,
  fetchOffset: number,
  isInRack: (broker: number) => boolean,
): number | undefined {
  if (!partition.isLeader || isInRack(partition.leaderId)) return undefined;
  const candidates = partition.inSync.filter(isInRack).flatMap((id) => {
    const at = partition.positionOf(id);
    return at !== undefined && at.logStartOffset <= fetchOffset && fetchOffset <= at.logEndOffset
      ? [{ id, end: at.logEndOffset }]
      : [];
  });
  return candidates.toSorted((a, b) => b.end - a.end || b.id - a.id)[0]?.id;
}
