import type { ConfigKey, ConfigValues } from "../../lib/config/key.ts";
import {
  boolean,
  camelCase,
  double,
  int,
  list,
  listOf,
  long,
  longMax,
  oneOf,
  refusalOf,
  string,
} from "../../lib/config/key.ts";
import type { ApiVersion } from "./api-version.ts";
import {
  apiVersionCheck,
  compareApiVersions,
  isLaterApiVersion,
  latestApiVersion,
  parseApiVersion,
} from "./api-version.ts";
import type { BrokerKey } from "./broker-keys.ts";
import { NO_TIERED_STORAGE, sharedLaterKeys, timestampBound } from "./keys/later.ts";
import { oneFormat } from "./keys/log.ts";

const throttled = {
  allowed: "* or a list of partition:broker",
  test: (items: readonly string[]): boolean =>
    items[0] === "*" || items.every((item) => /^([0-9]+:[0-9]+)?$/.test(item)),
};

/**
 * How a key decides which records a topic keeps. A lower value of a "limit" removes records sooner, and a "rule" decides
 * in another way. A backup stores the defaults of both kinds, and a standby's topics inherit them.
 */
type Keeping = "limit" | "rule" | "unrelated";

/** A topic config. Unless the topic overrides it, the broker's `brokerKey` applies. */
type Inherited<T> = ConfigKey<T> & { readonly brokerKey: BrokerKey | undefined; readonly keeping: Keeping };

function from<T>(brokerKey: BrokerKey | undefined, keeping: Keeping, key: ConfigKey<T>): Inherited<T> {
  return { ...key, brokerKey, keeping };
}

/** As in Kafka, these do nothing for a topic without remote.storage.enable. */
const tiered = { importance: "low", noEffect: NO_TIERED_STORAGE } as const;

/** The later topic configs that have no default in a broker config. */
const topicOnlyKeys = {
  "remote.storage.enable": from(
    undefined,
    "unrelated",
    boolean(false, { since: "3.0", doc: "Whether old segments move to remote storage", refused: NO_TIERED_STORAGE }),
  ),
  "local.retention.ms": from(
    undefined,
    "unrelated",
    long(-2, {
      ...tiered,
      since: "3.0",
      min: -2,
      doc: "How long a segment stays on the broker after its upload; -2 means retention.ms",
    }),
  ),
  "local.retention.bytes": from(
    undefined,
    "unrelated",
    long(-2, {
      ...tiered,
      since: "3.0",
      min: -2,
      doc: "Bytes of uploaded segments that stay on the broker; -2 means retention.bytes",
    }),
  ),
  "remote.log.copy.disable": from(
    undefined,
    "unrelated",
    boolean(false, { ...tiered, since: "3.9", doc: "Whether uploads to remote storage are paused" }),
  ),
  "remote.log.delete.on.disable": from(
    undefined,
    "unrelated",
    boolean(false, {
      ...tiered,
      since: "3.9",
      doc: "Whether turning remote storage off deletes the uploaded segments",
    }),
  ),
  "remote.copy.lag.ms": from(
    undefined,
    "unrelated",
    long(0, { ...tiered, since: "4.4", min: -1, doc: "Age at which a segment is uploaded" }),
  ),
  "remote.copy.lag.bytes": from(
    undefined,
    "unrelated",
    long(-1, { ...tiered, since: "4.4", min: -1, doc: "Bytes of newer records at which a segment is uploaded" }),
  ),
  "errors.deadletterqueue.group.enable": from(
    undefined,
    "unrelated",
    boolean(false, {
      since: "4.4",
      importance: "low",
      doc: "Whether share groups may use the topic as their dead-letter topic",
    }),
  ),
  "odradek.standby": from(
    undefined,
    "unrelated",
    string("", {
      importance: "low",
      doc: "Set by odradek restore and standby follow: the topic refuses other writes, and its retention does not run",
    }),
  ),
  "odradek.protected": from(
    undefined,
    "unrelated",
    boolean(false, {
      doc: "Whether brokers refuse to delete the topic or its records, and to change its configs so that it keeps less",
    }),
  ),
  "internal.segment.bytes": from(
    undefined,
    "unrelated",
    int(null, {
      since: "4.1",
      importance: "low",
      doc: "Segment size for the tests of Apache Kafka",
      refused: "use segment.bytes, which may be less than 1 MiB here",
    }),
  ),
};

export const topicOnlyDefaults = Object.fromEntries(
  Object.entries(topicOnlyKeys).map(([name, key]) => [camelCase(name), key.default?.value]),
) as ConfigValues<typeof topicOnlyKeys>;

/** Every topic config of Kafka 2.7.1 and of Kafka 4.4. Source: their LogConfig. */
export const topicKeys = {
  "segment.bytes": from(
    "log.segment.bytes",
    "unrelated",
    int(1_073_741_824, { min: 14, doc: "Segment size at which the log rolls a new segment" }),
  ),
  "segment.ms": from(
    "log.roll.ms",
    "unrelated",
    long(604_800_000, { min: 1, doc: "Segment age at which the log rolls a new segment" }),
  ),
  "segment.jitter.ms": from(
    "log.roll.jitter.ms",
    "unrelated",
    long(0, { min: 0, doc: "Upper bound of a random time by which a segment rolls early" }),
  ),
  "segment.index.bytes": from(
    "log.index.size.max.bytes",
    "unrelated",
    int(10_485_760, { min: 0, doc: "Maximum size of an index file" }),
  ),
  "flush.messages": from(
    "log.flush.interval.messages",
    "unrelated",
    long(longMax, { min: 0, doc: "Number of records after which the log is flushed to disk" }),
  ),
  "flush.ms": from(
    "log.flush.interval.ms",
    "unrelated",
    long(longMax, { min: 0, doc: "Time after which written records are flushed to disk" }),
  ),
  "retention.bytes": from(
    "log.retention.bytes",
    "limit",
    long(-1, { doc: "Bytes to retain per partition; -1 means no limit" }),
  ),
  "retention.ms": from(
    "log.retention.ms",
    "limit",
    long(604_800_000, { min: -1, doc: "How long records are retained; -1 means forever" }),
  ),
  "max.message.bytes": from(
    "message.max.bytes",
    "rule",
    int(1_048_588, { min: 0, doc: "Maximum size of a record batch, in bytes" }),
  ),
  "index.interval.bytes": from(
    "log.index.interval.bytes",
    "unrelated",
    int(4096, { min: 0, doc: "Bytes of records between two offset index entries" }),
  ),
  "delete.retention.ms": from(
    "log.cleaner.delete.retention.ms",
    "limit",
    long(86_400_000, { min: 0, doc: "How long compaction retains tombstones" }),
  ),
  "min.compaction.lag.ms": from(
    "log.cleaner.min.compaction.lag.ms",
    "limit",
    long(0, { min: 0, doc: "Minimum age of a record before compaction may remove it" }),
  ),
  "max.compaction.lag.ms": from(
    "log.cleaner.max.compaction.lag.ms",
    "limit",
    long(longMax, { min: 1, doc: "Maximum time a record may wait for compaction" }),
  ),
  "file.delete.delay.ms": from(
    "log.segment.delete.delay.ms",
    "unrelated",
    long(60_000, { min: 0, doc: "Delay before a deleted segment's files are removed" }),
  ),
  "min.cleanable.dirty.ratio": from(
    "log.cleaner.min.cleanable.ratio",
    "rule",
    double(0.5, { min: 0, max: 1, doc: "Fraction of a log that must be uncompacted before compaction starts" }),
  ),
  "cleanup.policy": from(
    "log.cleanup.policy",
    "rule",
    listOf(["compact", "delete"], ["delete"], {
      doc: "What happens to old segments: delete removes them, compact keeps the latest record for each key",
    }),
  ),
  "unclean.leader.election.enable": from(
    "unclean.leader.election.enable",
    "unrelated",
    boolean(false, {
      doc: "Whether an out-of-sync replica may become leader when no in-sync replica is left, which can lose records",
    }),
  ),
  "min.insync.replicas": from(
    "min.insync.replicas",
    "unrelated",
    int(1, {
      min: 1,
      doc:
        "Minimum number of in-sync replicas needed to accept a write with acks=all; " +
        "unless it is set, 2 for a partition with three or more replicas",
    }),
  ),
  "compression.type": from(
    "compression.type",
    "unrelated",
    oneOf(["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"], "producer", {
      doc: "Compression codec for stored records; producer keeps the producer's codec",
    }),
  ),
  preallocate: from(
    "log.preallocate",
    "unrelated",
    boolean(false, { doc: "Whether to allocate a segment file's full size when it is created" }),
  ),
  "message.format.version": from(
    "log.message.format.version",
    "unrelated",
    string(latestApiVersion, {
      doc: `Kafka version whose record format the topic uses; ignored if above inter.broker.protocol.version. ${oneFormat}`,
      check: apiVersionCheck,
    }),
  ),
  "message.timestamp.type": from(
    "log.message.timestamp.type",
    "rule",
    oneOf(["CreateTime", "LogAppendTime"], "CreateTime", {
      doc: "Whether records keep the producer's timestamp or get the broker's append time",
    }),
  ),
  "message.timestamp.difference.max.ms": from(
    "log.message.timestamp.difference.max.ms",
    "unrelated",
    long(longMax, { min: 0, doc: "Maximum difference between a record's timestamp and the broker's clock" }),
  ),
  "leader.replication.throttled.replicas": from(
    undefined,
    "unrelated",
    list([], {
      doc: "Replicas subject to leader.replication.throttled.rate, as partition:broker, or * for all",
      check: throttled,
    }),
  ),
  "follower.replication.throttled.replicas": from(
    undefined,
    "unrelated",
    list([], {
      doc: "Replicas subject to follower.replication.throttled.rate, as partition:broker, or * for all",
      check: throttled,
    }),
  ),
  "message.downconversion.enable": from(
    "log.message.downconversion.enable",
    "unrelated",
    boolean(true, {
      importance: "low",
      doc: "Whether to convert records for consumers that only support an older format",
    }),
  ),
  "message.timestamp.before.max.ms": from("log.message.timestamp.before.max.ms", "unrelated", timestampBound("before")),
  "message.timestamp.after.max.ms": from("log.message.timestamp.after.max.ms", "unrelated", timestampBound("after")),
  "compression.gzip.level": from("compression.gzip.level", "unrelated", sharedLaterKeys["compression.gzip.level"]),
  "compression.lz4.level": from("compression.lz4.level", "unrelated", sharedLaterKeys["compression.lz4.level"]),
  "compression.zstd.level": from("compression.zstd.level", "unrelated", sharedLaterKeys["compression.zstd.level"]),
  "max.decompressed.message.bytes": from(
    "max.decompressed.message.bytes",
    "unrelated",
    sharedLaterKeys["max.decompressed.message.bytes"],
  ),
  ...topicOnlyKeys,
} satisfies Record<string, Inherited<unknown>>;

export type TopicConfigKey = keyof typeof topicKeys;

/**
 * A log's effective config: the broker's defaults with the topic's overrides applied, by camel-case name. Times are in
 * ms and sizes in bytes; `longMax` means no limit. All such objects have the same shape.
 */
export type TopicConfig = Omit<ConfigValues<typeof topicKeys>, "messageFormatVersion" | "minInsyncReplicas"> & {
  /** Undefined unless it is configured. See `effectiveMinIsr`. */
  readonly minInsyncReplicas: number | undefined;
  readonly messageFormatVersion: ApiVersion;
};

export function isTopicKey(name: string): name is TopicConfigKey {
  return Object.hasOwn(topicKeys, name);
}

export function decidesKeptRecords(name: string): boolean {
  return isTopicKey(name) && topicKeys[name].keeping !== "unrelated";
}

export function isDeletionLimit(name: string): boolean {
  return isTopicKey(name) && topicKeys[name].keeping === "limit";
}

/**
 * Applies a topic's overrides to the defaults. An override with an unknown name, an invalid or refused value, or a
 * format version above `interBrokerProtocolVersion` keeps the default, and adds a message to `ignored`.
 */
export function withOverrides(
  defaults: TopicConfig,
  overrides: ReadonlyMap<string, string>,
  interBrokerProtocolVersion: ApiVersion,
): { readonly config: TopicConfig; readonly ignored: readonly string[] } {
  const config = { ...defaults };
  const ignored: string[] = [];
  for (const [name, text] of overrides) {
    if (name === "message.format.version" && isLaterApiVersion(text)) continue;
    const setting = isTopicKey(name) ? topicKeys[name].parse(text) : undefined;
    if (!isTopicKey(name)) {
      ignored.push(`${name} is not a topic config`);
    } else if (setting === undefined) {
      ignored.push(`${name}=${text}: expected ${topicKeys[name].allowed}`);
    } else if (refusalOf(topicKeys[name], text) !== undefined) {
      ignored.push(`${name}=${text}: ${refusalOf(topicKeys[name], text)}`);
    } else if (name === "message.format.version") {
      const version = parseApiVersion(setting.text);
      if (version !== undefined && compareApiVersions(version, interBrokerProtocolVersion) <= 0)
        Object.assign(config, { messageFormatVersion: version });
      else ignored.push(`${name}=${text} is above inter.broker.protocol.version=${interBrokerProtocolVersion}`);
    } else {
      Object.assign(config, { [camelCase(name)]: setting.value });
    }
  }
  return { config, ignored };
}
