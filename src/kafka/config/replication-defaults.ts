import { mergeProperties, type Properties } from "../../lib/java/properties.ts";

export const REPLICAS_MAX = 3;

/** The five settings that let a cluster of this size survive a failure, given the factors that `properties` sets. */
export function replicationDefaults(
  brokers: number,
  properties: Properties,
  replicas: number = Math.min(Math.max(brokers, 1), REPLICAS_MAX),
): Record<string, number> {
  const factor = (key: string): number => Number(properties.get(key)?.value ?? replicas);
  // One replica may always be down.
  const inSync = (factorKey: string): number => (factor(factorKey) >= REPLICAS_MAX ? 2 : 1);
  return {
    "default.replication.factor": replicas,
    "min.insync.replicas": Math.min(inSync("default.replication.factor"), inSync("offsets.topic.replication.factor")),
    "offsets.topic.replication.factor": replicas,
    "transaction.state.log.replication.factor": replicas,
    "transaction.state.log.min.isr": inSync("transaction.state.log.replication.factor"),
  };
}

/**
 * Applies odradek.replication.auto: fills in the replication settings that `properties` leaves unset. Each node is a
 * broker and a ZooKeeper member, so zookeeper.connect tells the cluster's size before any other broker has started.
 * For ordinary topics, that is only the least number of replicas; see `statesReplicationFactor`.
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

/** If not, default.replication.factor is a minimum, and a new topic gets a replica for each broker, up to three. */
export function statesReplicationFactor(properties: Properties): boolean {
  const factor = properties.get("default.replication.factor");
  return factor !== undefined && factor.derived !== true;
}
