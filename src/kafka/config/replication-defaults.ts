import { mergeProperties, type Properties } from "../../lib/java/properties.ts";

export const REPLICAS_MAX = 3;
export const MIN_ISR = "min.insync.replicas";

/** The default of min.insync.replicas: two copies of each record, wherever one replica can then still be down. */
export function defaultMinIsr(replicas: number): number {
  return replicas >= REPLICAS_MAX ? 2 : 1;
}

/**
 * The in-sync replicas that a write with acks=all needs. A configured minimum is capped at the partition's replicas.
 * Source: Partition.effectiveMinIsr (3.7).
 */
export function effectiveMinIsr(configured: number | undefined, replicas: number): number {
  return Math.min(configured ?? defaultMinIsr(replicas), replicas);
}

/** The settings that let a cluster of this size survive a failure, given the factors that `properties` sets. */
export function replicationDefaults(
  brokers: number,
  properties: Properties,
  replicas: number = Math.min(Math.max(brokers, 1), REPLICAS_MAX),
): Record<string, number> {
  const transactionReplicas = Number(properties.get("transaction.state.log.replication.factor")?.value ?? replicas);
  return {
    "default.replication.factor": replicas,
    "offsets.topic.replication.factor": replicas,
    "transaction.state.log.replication.factor": replicas,
    "transaction.state.log.min.isr": defaultMinIsr(transactionReplicas),
  };
}

/**
 * Applies odradek.replication.auto: fills in the replication settings that `properties` leaves unset. Each node is a
 * broker and a ZooKeeper member, so zookeeper.connect tells the cluster's size before any other broker has started.
 * That is only the least number of replicas; see `FollowsBrokers`.
 */
export function withReplicationDefaults(properties: Properties): Properties {
  const auto = properties.get("odradek.replication.auto");
  if (auto?.value.trim().toLowerCase() !== "true") return properties;
  const servers = (properties.get("zookeeper.connect")?.value ?? "").split(",").filter((each) => each.trim() !== "");
  const defaults = Object.entries(replicationDefaults(servers.length, properties));
  return mergeProperties(
    new Map(defaults.map(([key, value]) => [key, { ...auto, key, value: String(value), derived: true }])),
    properties,
  );
}

/**
 * The settings that nobody has stated, and that therefore follow the cluster's size. Such a replication factor is a
 * minimum, and a new topic gets a replica for each broker, up to three.
 */
export interface FollowsBrokers {
  readonly topics: boolean;
  readonly offsets: boolean;
  readonly transactions: boolean;
  readonly transactionsMinIsr: boolean;
}

export function followsBrokers(properties: Properties): FollowsBrokers {
  const isUnstated = (key: string): boolean => !properties.has(key) || properties.get(key)?.derived === true;
  return {
    topics: isUnstated("default.replication.factor"),
    offsets: isUnstated("offsets.topic.replication.factor"),
    transactions: isUnstated("transaction.state.log.replication.factor"),
    transactionsMinIsr: isUnstated("transaction.state.log.min.isr"),
  };
}
