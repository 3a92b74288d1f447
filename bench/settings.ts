/** The configuration that all contestants share. */

export type Settings = Readonly<Record<string, string | number | boolean>>;

/**
 * `one`, `plain`: one or three brokers, each with a member. `three`: like `plain`, with a second listener for TLS clients.
 * `acls`: like `plain`, with the ACL authorizer. `ensemble`: three members without brokers. `one-apart`, `apart`: like
 * `one` and `plain`, but with broker and member in separate processes on every side, as in docs/operate/servers.md. `tls`:
 * like `apart`, with TLS for clients and between brokers. `queues`: like `plain`, with share groups that form quickly.
 * `logins`: like `one-apart`, with a second listener for TLS and SCRAM.
 */
export type Topology =
  | "three"
  | "plain"
  | "one"
  | "ensemble"
  | "one-apart"
  | "apart"
  | "tls"
  | "acls"
  | "queues"
  | "logins";

export function nodesOf(topology: Topology): number {
  return topology === "one" || topology === "one-apart" || topology === "logins" ? 1 : 3;
}

/** Each pass has a new group, which needs a few heartbeats to get its partitions. */
const QUICK_SHARE_HEARTBEATS: Settings = {
  "group.share.heartbeat.interval.ms": 1000,
  "group.share.min.heartbeat.interval.ms": 1000,
};

/** Every broker's server.properties. Other keys keep Kafka's defaults. */
export function brokerSettings(topology: Topology): Settings {
  const replicas = nodesOf(topology);
  const inSync = replicas === 1 ? 1 : 2;
  return {
    "default.replication.factor": replicas,
    "min.insync.replicas": inSync,
    "offsets.topic.replication.factor": replicas,
    "transaction.state.log.replication.factor": replicas,
    "transaction.state.log.min.isr": inSync,
    "group.initial.rebalance.delay.ms": 0,
    // Deleted topics must be gone from the disk before the next case begins.
    "log.segment.delete.delay.ms": 100,
    // At full speed, the default of five minutes would fill the disk before retention applies.
    ...(topology === "three" ? { "log.retention.check.interval.ms": 5000 } : {}),
    // Followers must start fetching a new topic quickly. The topologies that measure restarts and failover
    // keep the default.
    ...(topology === "plain" || topology === "apart" ? {} : { "replica.fetch.backoff.ms": 100 }),
    ...(topology === "queues" ? QUICK_SHARE_HEARTBEATS : {}),
    "auto.create.topics.enable": false,
  };
}

/** For brokers in ZooKeeper mode. */
export const sessionSettings: Settings = {
  // The default.
  "zookeeper.session.timeout.ms": 18_000,
  // All processes of a cluster start at once.
  "zookeeper.connection.timeout.ms": 60_000,
};

/** Lines of every member's zoo.cfg. fsync is on, as it is by default. */
export const memberSettings: Settings = {
  tickTime: 2000,
  initLimit: 10,
  syncLimit: 5,
  maxClientCnxns: 0,
  "admin.enableServer": false,
  "4lw.commands.whitelist": "*",
};

/** The options that kafka-run-class.sh, kafka-server-start.sh and zookeeper-server-start.sh set. */
const JVM_PERFORMANCE = [
  "-server",
  "-XX:+UseG1GC",
  "-XX:MaxGCPauseMillis=20",
  "-XX:InitiatingHeapOccupancyPercent=35",
  "-XX:+ExplicitGCInvokesConcurrent",
  "-XX:MaxInlineLevel=15",
  "-Djava.awt.headless=true",
];

export const jvmOptions = {
  broker: ["-Xmx1G", "-Xms1G", ...JVM_PERFORMANCE],
  member: ["-Xmx512M", "-Xms512M", ...JVM_PERFORMANCE],
} as const;

export const versions = { apache: "2.7.1", zookeeper: "3.5.9", kraft: "4.4.0" } as const;

export function properties(settings: Settings): string {
  return Object.entries(settings)
    .map(([key, value]) => `${key}=${value}\n`)
    .join("");
}
