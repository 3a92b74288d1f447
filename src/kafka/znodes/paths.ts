/** The ZooKeeper paths of Kafka 2.7.1. Source: core/src/main/scala/kafka/zk/ZkData.scala. */
export const paths = {
  controller: "/controller",
  controllerEpoch: "/controller_epoch",
  clusterId: "/cluster/id",
  feature: "/feature",
  brokers: "/brokers",
  brokerIds: "/brokers/ids",
  brokerSequenceId: "/brokers/seqid",
  topics: "/brokers/topics",
  configChanges: "/config/changes",
  deleteTopics: "/admin/delete_topics",
  preferredElection: "/admin/preferred_replica_election",
  reassignPartitions: "/admin/reassign_partitions",
  isrChanges: "/isr_change_notification",
  logDirEvents: "/log_dir_event_notification",
  producerIdBlock: "/latest_producer_id_block",
  broker: (id: number): string => `/brokers/ids/${id}`,
  /** Odradek's own; see probes.ts. */
  probe: (id: number, epoch: number): string => `/brokers/probe-${id}-${epoch}`,
  /** Odradek's own; see moves.ts. */
  moves: (id: number, epoch: number): string => `/brokers/moves-${id}-${epoch}`,
  /** Odradek's own; see generation.ts. */
  generation: (id: number): string => `/brokers/generations/${id}`,
  missingGeneration: (id: number): string => `/brokers/generations/${id}/missing`,
  /** Odradek's own; see holder.ts. */
  holder: (id: number): string => `/brokers/holders/${id}`,
  holders: "/brokers/holders",
  served: (id: number): string => `/brokers/holders/${id}/served`,
  /** Odradek's own; see recovery.ts. */
  recovery: "/brokers/recovery",
  /** Odradek's own; see backup.ts. */
  backup: "/brokers/backup",
  /** Odradek's own; see standby.ts. */
  standbys: "/brokers/standbys",
  standby: (id: string): string => `/brokers/standbys/${id}`,
  /** Odradek's own; see fastest-rate.ts. */
  fastestRate: "/brokers/fastest-rate",
  /** Odradek's own; see deleted-topics.ts. */
  deletedTopics: "/brokers/deleted-topics",
  /** Odradek's own; see deletion-orders.ts. */
  deletions: "/brokers/deletions",
  deletionsOf: (id: number): string => `/brokers/deletions/${id}`,
  health: (id: number, epoch: number): string => `/brokers/health-${id}-${epoch}`,
  topic: (topic: string): string => `/brokers/topics/${topic}`,
  /** Odradek's own, and removed as soon as it is created; see controller/deleted-states.ts. */
  epochCounter: (topic: string): string => `/brokers/topics/${topic}/epoch-counter`,
  partitions: (topic: string): string => `/brokers/topics/${topic}/partitions`,
  partition: (topic: string, partition: number): string => `/brokers/topics/${topic}/partitions/${partition}`,
  partitionState: (topic: string, partition: number): string =>
    `/brokers/topics/${topic}/partitions/${partition}/state`,
  /** Odradek's own; see loss.ts. */
  partitionLoss: (topic: string, partition: number): string => `/brokers/topics/${topic}/partitions/${partition}/loss`,
  deleteTopic: (topic: string): string => `/admin/delete_topics/${topic}`,
  /** Where consumers older than 0.8.2 commit offsets. The group can be any string. */
  consumerOffset: (group: string, topic: string, partition: number): string =>
    `/consumers/${group}/offsets/${topic}/${partition}`,
  /** `name` must be sanitised. A user's client has type `users` and name `<user>/clients/<client>`. */
  config: (type: ConfigEntityType, name: string): string => `/config/${type}/${name}`,
  /** Prefixes to which a sequential create appends ten digits. */
  newConfigChange: "/config/changes/config_change_",
  newIsrChange: "/isr_change_notification/isr_change_",
  newLogDirEvent: "/log_dir_event_notification/log_dir_event_",
} as const;

export const configEntityTypes = ["topics", "clients", "users", "brokers", "ips", "groups"] as const;
export type ConfigEntityType = (typeof configEntityTypes)[number];

/** Every broker creates these at startup, without data. */
export const persistentPaths: readonly string[] = [
  "/consumers",
  paths.brokerIds,
  paths.topics,
  paths.configChanges,
  paths.deleteTopics,
  paths.brokerSequenceId,
  paths.isrChanges,
  paths.producerIdBlock,
  paths.logDirEvents,
  paths.fastestRate,
  paths.deletedTopics,
  // Kafka 2.7.1 has no /config/ips or /config/groups, so those are created with their first config.
  ...configEntityTypes.filter((type) => type !== "ips" && type !== "groups").map((type) => `/config/${type}`),
];

/** The broker in a path such as /brokers/ids/3. */
export function brokerOfPath(path: string): number | undefined {
  const match = /^\/brokers\/ids\/(\d+)$/.exec(path);
  return match === null ? undefined : Number(match[1]);
}

/** The broker id and epoch in a path such as /brokers/probe-1-25. */
export function incarnationOfPath(kind: "probe" | "health", path: string): { id: number; epoch: number } | undefined {
  const match = /^\/brokers\/(\w+)-(\d{1,10})-(\d{1,16})$/.exec(path);
  return match?.[1] === kind ? { id: Number(match[2]), epoch: Number(match[3]) } : undefined;
}

/** The topic in a path such as /brokers/topics/orders. */
export function topicOfPath(path: string): string | undefined {
  return /^\/brokers\/topics\/([^/]+)$/.exec(path)?.[1];
}
