import { must } from "../../lib/assert.ts";
import { REPLICAS_MAX } from "../config/replication-defaults.ts";
import { placeReplicas, type Candidate, type Placement, type RackRule } from "./assignment.ts";

/** The replicas of a topic for which neither the request nor the broker's config states a replication factor. */

export interface ClusterBrokers extends RackRule {
  /** Live brokers, by ascending id. */
  readonly brokers: readonly Candidate[];
  /**
   * The brokers that are down and still share a partition with another. They belong to the cluster until they are drained, whichever
   * engine they run. The rack is null if it is unknown.
   */
  readonly absent: readonly Candidate[];
}

/** One replica for each broker of the cluster, up to three, and at least `factorMin`. */
export function defaultFactor(cluster: ClusterBrokers, factorMin: number): number {
  const { liveCount, absent } = placesIn(cluster);
  return Math.max(factorMin, Math.min(REPLICAS_MAX, liveCount + absent.length));
}

export function placeDefaultReplicas(
  cluster: ClusterBrokers,
  partitions: number,
  factorMin: number,
  placement: Placement,
): ReturnType<typeof placeReplicas> {
  return placeInCluster(cluster, partitions, defaultFactor(cluster, factorMin), placement);
}

/** Brokers that are down get only the replicas for which no live one is left, and are never preferred as leaders. */
export function placeInCluster(
  cluster: ClusterBrokers,
  partitions: number,
  factor: number,
  placement: Placement,
): ReturnType<typeof placeReplicas> {
  const { liveCount, absent } = placesIn(cluster);
  const lacking = factor - liveCount;
  const usesAbsent = liveCount > 0 && lacking > 0 && lacking <= absent.length;
  const placed = placeReplicas(cluster.brokers, partitions, usesAbsent ? liveCount : factor, placement, cluster);
  if (!usesAbsent || "failure" in placed) return placed;
  for (const [partition, replicas] of placed.replicas.entries())
    for (let step = 0; step < lacking; step++)
      replicas.push(must(absent[(partition + step) % absent.length], "an absent broker"));
  return placed;
}

/** How many replicas of a partition the live brokers can take, and the absent brokers that can take one more each. */
function placesIn({ brokers, absent, onePerRack }: ClusterBrokers): { liveCount: number; absent: number[] } {
  const liveRacks = new Set(brokers.flatMap(({ rack }) => rack ?? []));
  if (onePerRack !== true || liveRacks.size === 0)
    return { liveCount: brokers.length, absent: absent.map(({ id }) => id) };
  const inOtherRacks = absent.filter(({ rack }) => rack !== null && !liveRacks.has(rack));
  return { liveCount: liveRacks.size, absent: [...new Map(inOtherRacks.map(({ id, rack }) => [rack, id])).values()] };
}
