import {
  boolean,
  className,
  double,
  int,
  list,
  listOf,
  long,
  longMax,
  oneOf,
  string,
} from "../../../lib/config/key.ts";
import { apiVersionCheck, latestApiVersion } from "../api-version.ts";

/** Also the reason for the topic config message.format.version. */
export const oneFormat =
  "Records are always stored in format 2; an older one only affects the size limit and old consumers";
const noReporters = "Java classes can't be loaded, so scrape odradek.metrics.port instead";
const policyClass = "Java classes can't be loaded, and ignoring the policy would allow requests that it should reject";

export const RACK_AWARE_SELECTOR = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
export const LEADER_SELECTOR = "org.apache.kafka.common.replica.LeaderSelector";

/** Topic defaults and log directories. */
export const logKeys = {
  "num.partitions": int(1, { min: 1, doc: "Number of partitions for topics created without an explicit count" }),
  "log.dir": string("/tmp/kafka-logs", { importance: "high", doc: "Log directory, used if log.dirs is not set" }),
  "log.dirs": string(null, { importance: "high", doc: "Comma-separated directories that hold partition logs" }),
  "log.segment.bytes": int(1_073_741_824, {
    importance: "high",
    update: "cluster-wide",
    min: 14,
    doc: "Segment size at which a log rolls a new segment",
  }),
  "log.roll.ms": long(null, {
    importance: "high",
    update: "cluster-wide",
    doc: "Segment age at which a log rolls a new segment; if unset, log.roll.hours applies",
  }),
  "log.roll.hours": int(168, {
    importance: "high",
    min: 1,
    doc: "Segment age in hours at which a log rolls a new segment, used if log.roll.ms is not set",
  }),
  "log.roll.jitter.ms": long(null, {
    importance: "high",
    update: "cluster-wide",
    doc: "Upper bound of a random time by which a segment rolls early; if unset, log.roll.jitter.hours applies",
  }),
  "log.roll.jitter.hours": int(0, {
    importance: "high",
    min: 0,
    doc: "Segment roll jitter in hours, used if log.roll.jitter.ms is not set",
  }),
  "log.retention.ms": long(null, {
    importance: "high",
    update: "cluster-wide",
    doc: "How long records are retained; -1 means forever; if unset, log.retention.minutes applies",
  }),
  "log.retention.minutes": int(null, {
    importance: "high",
    doc: "Retention time in minutes, used if log.retention.ms is not set; if both are unset, log.retention.hours applies",
  }),
  "log.retention.hours": int(168, {
    importance: "high",
    doc: "Retention time in hours, used if neither log.retention.ms nor log.retention.minutes is set",
  }),
  "log.retention.bytes": long(-1, {
    importance: "high",
    update: "cluster-wide",
    doc: "Bytes to retain per partition; -1 means no limit",
  }),
  "log.retention.check.interval.ms": long(300_000, {
    min: 1,
    doc: "Interval between checks for segments to delete",
  }),
  "log.cleanup.policy": listOf(["compact", "delete"], ["delete"], {
    update: "cluster-wide",
    doc: "What happens to old segments: delete removes them, compact keeps the latest record for each key",
  }),
  "log.cleaner.threads": int(1, {
    update: "cluster-wide",
    min: 0,
    doc: "Number of log compaction threads",
    noEffect: "one log is cleaned at a time",
  }),
  "log.cleaner.io.max.bytes.per.second": double(Number.MAX_VALUE, {
    update: "cluster-wide",
    doc: "Rate limit for compaction reads and writes, in bytes per second; 0 means no limit",
  }),
  "log.cleaner.dedupe.buffer.size": long(134_217_728, {
    update: "cluster-wide",
    doc: "Memory for compaction's key map, in bytes: 24 for each key, and at most 2 GiB",
  }),
  "log.cleaner.io.buffer.size": int(524_288, {
    update: "cluster-wide",
    min: 0,
    doc: "Memory for the records that compaction reads, in bytes",
  }),
  "log.cleaner.io.buffer.load.factor": double(0.9, {
    update: "cluster-wide",
    doc: "Maximum load factor of compaction's key map",
  }),
  "log.cleaner.backoff.ms": long(15_000, {
    update: "cluster-wide",
    min: 0,
    doc: "How long the cleaner sleeps when no log needs compaction",
  }),
  "log.cleaner.min.cleanable.ratio": double(0.5, {
    update: "cluster-wide",
    doc: "Fraction of a log that must be uncompacted before compaction starts",
  }),
  "log.cleaner.enable": boolean(true, { doc: "Whether log compaction is enabled" }),
  "log.cleaner.delete.retention.ms": long(86_400_000, {
    update: "cluster-wide",
    doc: "How long compaction retains tombstones",
  }),
  "log.cleaner.min.compaction.lag.ms": long(0, {
    update: "cluster-wide",
    doc: "Minimum age of a record before compaction may remove it",
  }),
  "log.cleaner.max.compaction.lag.ms": long(longMax, {
    update: "cluster-wide",
    doc: "Maximum time a record may wait for compaction",
  }),
  "log.index.size.max.bytes": int(10_485_760, {
    update: "cluster-wide",
    min: 4,
    doc: "Maximum size of an index file",
  }),
  "log.index.interval.bytes": int(4096, {
    update: "cluster-wide",
    min: 0,
    doc: "Bytes of records between two offset index entries",
  }),
  "log.flush.interval.messages": long(longMax, {
    importance: "high",
    update: "cluster-wide",
    min: 1,
    doc: "Number of records after which a log is flushed to disk",
  }),
  "log.segment.delete.delay.ms": long(60_000, {
    importance: "high",
    update: "cluster-wide",
    min: 0,
    doc: "Delay before a deleted segment's files are removed",
  }),
  "log.flush.scheduler.interval.ms": long(longMax, {
    importance: "high",
    doc: "Interval between checks for logs that need flushing",
  }),
  "log.flush.interval.ms": long(null, {
    importance: "high",
    update: "cluster-wide",
    doc: "Time after which written records are flushed to disk; if unset, log.flush.scheduler.interval.ms applies",
  }),
  "log.flush.offset.checkpoint.interval.ms": int(60_000, {
    importance: "high",
    min: 0,
    doc: "Interval between checkpoints of the logs' recovery points",
  }),
  "log.flush.start.offset.checkpoint.interval.ms": int(60_000, {
    importance: "high",
    min: 0,
    doc: "Interval between checkpoints of the log start offsets",
  }),
  "log.preallocate": boolean(false, {
    update: "cluster-wide",
    doc: "Whether to allocate a segment file's full size when it is created",
  }),
  "num.recovery.threads.per.data.dir": int(1, {
    importance: "high",
    update: "cluster-wide",
    min: 1,
    doc: "Number of segments above 1 MiB that are recovered concurrently in each log directory",
  }),
  "auto.create.topics.enable": boolean(true, {
    importance: "high",
    doc: "Whether a missing topic is created when a client requests its metadata",
  }),
  "min.insync.replicas": int(1, {
    importance: "high",
    update: "cluster-wide",
    min: 1,
    doc:
      "Minimum number of in-sync replicas needed to accept a write with acks=all; " +
      "unless it is set, 2 for a partition with three or more replicas",
  }),
  "log.message.format.version": string(latestApiVersion, {
    doc: `Kafka version whose record format topics use; must not be above inter.broker.protocol.version. ${oneFormat}`,
    check: apiVersionCheck,
  }),
  "log.message.timestamp.type": oneOf(["CreateTime", "LogAppendTime"], "CreateTime", {
    update: "cluster-wide",
    doc: "Whether records keep the producer's timestamp or get the broker's append time",
  }),
  "log.message.timestamp.difference.max.ms": long(longMax, {
    update: "cluster-wide",
    doc: "Maximum difference between a record's timestamp and the broker's clock",
  }),
  "create.topic.policy.class.name": className(null, {
    importance: "low",
    doc: "Java class that can reject new topics",
    refused: policyClass,
    needsJava: true,
  }),
  "alter.config.policy.class.name": className(null, {
    importance: "low",
    doc: "Java class that can reject config changes",
    refused: policyClass,
    needsJava: true,
  }),
  "log.message.downconversion.enable": boolean(true, {
    importance: "low",
    update: "cluster-wide",
    doc: "Whether to convert records for consumers that only support an older format",
  }),
};

/** Replication, the controller and controlled shutdown. */
export const replicationKeys = {
  "controller.socket.timeout.ms": int(30_000, { doc: "How long the controller waits for a broker's response" }),
  "default.replication.factor": int(1, {
    doc:
      "Replication factor for topics created without an explicit one. " +
      "Unless this is set, they get a replica for each broker of the cluster, up to three",
  }),
  "replica.lag.time.max.ms": long(30_000, {
    importance: "high",
    doc:
      "How long a follower may lag behind the leader before it is removed from the ISR. " +
      "Unless this is set, a demoted broker may lag for only a second",
  }),
  "replica.socket.timeout.ms": int(30_000, {
    importance: "high",
    doc: "How long a follower waits for the leader's response",
  }),
  "replica.socket.receive.buffer.bytes": int(65_536, {
    importance: "high",
    doc: "Socket receive buffer size for replica fetchers",
    noEffect: "sockets use the operating system's default buffer sizes",
  }),
  "replica.fetch.max.bytes": int(1_048_576, {
    min: 0,
    doc: "Maximum bytes per partition in a follower's fetch; a larger first batch is still returned",
  }),
  "replica.fetch.wait.max.ms": int(500, {
    importance: "high",
    doc: "Maximum time the leader holds a follower's fetch while waiting for records",
  }),
  "replica.fetch.backoff.ms": int(1000, { min: 0, doc: "How long a follower waits after an error" }),
  "replica.fetch.min.bytes": int(1, {
    importance: "high",
    doc: "Bytes the leader waits for before responding to a follower's fetch",
  }),
  "replica.fetch.response.max.bytes": int(10_485_760, {
    min: 0,
    doc: "Maximum bytes in one fetch response to a follower",
  }),
  "num.replica.fetchers": int(1, {
    importance: "high",
    update: "cluster-wide",
    doc: "Number of connections a follower uses to fetch from each leader",
  }),
  "replica.high.watermark.checkpoint.interval.ms": long(5000, {
    importance: "high",
    doc: "Interval between checkpoints of the high watermarks",
  }),
  "fetch.purgatory.purge.interval.requests": int(1000, {
    doc: "Number of requests between purges of completed delayed fetches",
    noEffect: "delayed requests are removed as soon as they complete",
  }),
  "producer.purgatory.purge.interval.requests": int(1000, {
    doc: "Number of requests between purges of completed delayed produce requests",
    noEffect: "delayed requests are removed as soon as they complete",
  }),
  "delete.records.purgatory.purge.interval.requests": int(1, {
    doc: "Number of requests between purges of completed delayed DeleteRecords requests",
    noEffect: "delayed requests are removed as soon as they complete",
  }),
  "auto.leader.rebalance.enable": boolean(true, {
    importance: "high",
    doc: "Whether leadership automatically moves back to the preferred replica",
  }),
  "leader.imbalance.per.broker.percentage": int(10, {
    importance: "high",
    doc: "Percentage of a broker's preferred partitions led by other brokers above which leaders are rebalanced",
  }),
  "leader.imbalance.check.interval.seconds": long(300, {
    importance: "high",
    doc: "Interval between the controller's checks for leader imbalance",
  }),
  "unclean.leader.election.enable": boolean(false, {
    importance: "high",
    update: "cluster-wide",
    doc: "Whether an out-of-sync replica may become leader when no in-sync replica is left, which can lose records",
  }),
  "security.inter.broker.protocol": string("PLAINTEXT", {
    doc: "Security protocol between brokers, which is also the name of the inter-broker listener",
  }),
  "inter.broker.protocol.version": string(latestApiVersion, {
    doc: "Protocol version between brokers; 2.7 is always used, and a lower value only limits message.format.version",
    check: {
      ...apiVersionCheck,
      allowed:
        `${apiVersionCheck.allowed}; ` +
        "Odradek replaces Kafka 2.8 to 3.9 in a full stop, without this line (docs/operate/migration.md)",
    },
  }),
  "inter.broker.listener.name": string(null, { doc: "Name of the listener that brokers use to reach each other" }),
  "replica.selector.class": string(null, {
    doc: "Selects the replica that a consumer reads from: the leader, or an in-sync replica in its client.rack",
  }),

  "controlled.shutdown.max.retries": int(3, {
    doc: "Number of attempts at a controlled shutdown",
  }),
  "controlled.shutdown.retry.backoff.ms": long(5000, { doc: "Delay between controlled shutdown attempts" }),
  "controlled.shutdown.enable": boolean(true, {
    doc: "Whether a broker hands over leadership of its partitions before it shuts down",
  }),
};

/** Fetch sessions and fetch limits. */
export const fetchKeys = {
  "max.incremental.fetch.session.cache.slots": int(1000, {
    min: 0,
    doc: "Maximum number of cached incremental fetch sessions",
  }),
  "fetch.max.bytes": int(57_671_680, {
    min: 1024,
    doc: "Maximum bytes in one fetch response, whatever the client requests",
  }),
};

/** Metrics. The reporters are Java classes. */
export const metricKeys = {
  "metrics.num.samples": int(2, {
    importance: "low",
    min: 1,
    doc: "Number of samples kept per metric",
    noEffect: "metrics always cover the last one to two minutes (docs/reference/metrics.md)",
  }),
  "metrics.sample.window.ms": long(30_000, {
    importance: "low",
    min: 1,
    doc: "Length of one metric sample",
    noEffect: "metrics always cover the last one to two minutes (docs/reference/metrics.md)",
  }),
  "metric.reporters": list([], {
    importance: "low",
    update: "cluster-wide",
    doc: "Java classes that report metrics",
    noEffect: noReporters,
    needsJava: true,
  }),
  "metrics.recording.level": string("INFO", {
    importance: "low",
    doc: "Level of detail of metrics: INFO or DEBUG",
    noEffect: "metrics always cover the last one to two minutes (docs/reference/metrics.md)",
  }),
  "kafka.metrics.reporters": list([], {
    importance: "low",
    doc: "Java classes that report the legacy (Yammer) metrics",
    noEffect: noReporters,
    needsJava: true,
  }),
  "kafka.metrics.polling.interval.secs": int(10, {
    importance: "low",
    min: 1,
    doc: "Reporting interval of kafka.metrics.reporters",
    noEffect: "Java classes can't be loaded",
    needsJava: true,
  }),
};
