import type { ConfigKey, ConfigValues } from "../../lib/config/key.ts";
import { boolean, camelCase, double, int, list, listOf, long, longMax, oneOf, string } from "../../lib/config/key.ts";
import type { ApiVersion } from "./api-version.ts";
import { apiVersionCheck, compareApiVersions, latestApiVersion, parseApiVersion } from "./api-version.ts";
import type { BrokerKey } from "./broker-keys.ts";
import { oneFormat } from "./keys/log.ts";

const throttled = {
  allowed: "* or a list of partition:broker",
  test: (items: readonly string[]): boolean =>
    items[0] === "*" || items.every((item) => /^([0-9]+:[0-9]+)?$/.test(item)),
};

/** A topic config. Unless the topic overrides it, the broker's `brokerKey` applies. */
type Inherited<T> = ConfigKey<T> & { readonly brokerKey: BrokerKey | undefined };

function from<T>(brokerKey: BrokerKey | undefined, key: ConfigKey<T>): Inherited<T> {
  return { ...key, brokerKey };
}

/** Every topic config of Kafka 2.7.1. Source: core/src/main/scala/kafka/log/LogConfig.scala. */
export const topicKeys = {
  "segment.bytes": from(
    "log.segment.bytes",
    int(1_073_741_824, { min: 14, doc: "Segment size at which the log rolls a new segment" }),
  ),
  "segment.ms": from(
    "log.roll.ms",
    long(604_800_000, { min: 1, doc: "Segment age at which the log rolls a new segment" }),
  ),
  "segment.jitter.ms": from(
    "log.roll.jitter.ms",
    long(0, { min: 0, doc: "Upper bound of a random time by which a segment rolls early" }),
  ),
  "segment.index.bytes": from(
    "log.index.size.max.bytes",
    int(10_485_760, { min: 0, doc: "Maximum size of an index file" }),
  ),
  "flush.messages": from(
    "log.flush.interval.messages",
    long(longMax, { min: 0, doc: "Number of records after which the log is flushed to disk" }),
  ),
  "flush.ms": from(
    "log.flush.interval.ms",
    long(longMax, { min: 0, doc: "Time after which written records are flushed to disk" }),
  ),
  "retention.bytes": from("log.retention.bytes", long(-1, { doc: "Bytes to retain per partition; -1 means no limit" })),
  "retention.ms": from(
    "log.retention.ms",
    long(604_800_000, { min: -1, doc: "How long records are retained; -1 means forever" }),
  ),
  "max.message.bytes": from(
    "message.max.bytes",
    int(1_048_588, { min: 0, doc: "Maximum size of a record batch, in bytes" }),
  ),
  "index.interval.bytes": from(
    "log.index.interval.bytes",
    int(4096, { min: 0, doc: "Bytes of records between two offset index entries" }),
  ),
  "delete.retention.ms": from(
    "log.cleaner.delete.retention.ms",
    long(86_400_000, { min: 0, doc: "How long compaction retains tombstones" }),
  ),
  "min.compaction.lag.ms": from(
    "log.cleaner.min.compaction.lag.ms",
    long(0, { min: 0, doc: "Minimum age of a record before compaction may remove it" }),
  ),
  "max.compaction.lag.ms": from(
    "log.cleaner.max.compaction.lag.ms",
    long(longMax, { min: 1, doc: "Maximum time a record may wait for compaction" }),
  ),
  "file.delete.delay.ms": from(
    "log.segment.delete.delay.ms",
    long(60_000, { min: 0, doc: "Delay before a deleted segment's files are removed" }),
  ),
  "min.cleanable.dirty.ratio": from(
    "log.cleaner.min.cleanable.ratio",
    double(0.5, { min: 0, max: 1, doc: "Fraction of a log that must be uncompacted before compaction starts" }),
  ),
  "cleanup.policy": from(
    "log.cleanup.policy",
    listOf(["compact", "delete"], ["delete"], {
      doc: "What happens to old segments: delete removes them, compact keeps the latest record for each key",
    }),
  ),
  "unclean.leader.election.enable": from(
    "unclean.leader.election.enable",
    boolean(false, {
      doc: "Whether an out-of-sync replica may become leader when no in-sync replica is left, which can lose records",
    }),
  ),
  "min.insync.replicas": from(
    "min.insync.replicas",
    int(1, { min: 1, doc: "Minimum number of in-sync replicas needed to accept a write with acks=all" }),
  ),
  "compression.type": from(
    "compression.type",
    oneOf(["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"], "producer", {
      doc: "Compression codec for stored records; producer keeps the producer's codec",
    }),
  ),
  preallocate: from(
    "log.preallocate",
    boolean(false, { doc: "Whether to allocate a segment file's full size when it is created" }),
  ),
  "message.format.version": from(
    "log.message.format.version",
    string(latestApiVersion, {
      doc: "Kafka version whose record format the topic uses; ignored if above inter.broker.protocol.version",
      check: apiVersionCheck,
      noEffect: oneFormat,
    }),
  ),
  "message.timestamp.type": from(
    "log.message.timestamp.type",
    oneOf(["CreateTime", "LogAppendTime"], "CreateTime", {
      doc: "Whether records keep the producer's timestamp or get the broker's append time",
    }),
  ),
  "message.timestamp.difference.max.ms": from(
    "log.message.timestamp.difference.max.ms",
    long(longMax, { min: 0, doc: "Maximum difference between a record's timestamp and the broker's clock" }),
  ),
  "leader.replication.throttled.replicas": from(
    undefined,
    list([], {
      doc: "Replicas subject to leader.replication.throttled.rate, as partition:broker, or * for all",
      check: throttled,
    }),
  ),
  "follower.replication.throttled.replicas": from(
    undefined,
    list([], {
      doc: "Replicas subject to follower.replication.throttled.rate, as partition:broker, or * for all",
      check: throttled,
    }),
  ),
  "message.downconversion.enable": from(
    "log.message.downconversion.enable",
    boolean(true, {
      importance: "low",
      doc: "Whether to convert records for consumers that only support an older format",
    }),
  ),
};

export type TopicKey = keyof typeof topicKeys;

/**
 * A log's effective config: the broker's defaults with the topic's overrides applied, by camel-case name. Times are in
 * ms and sizes in bytes; `longMax` means no limit. All such objects have the same shape.
 */
export type TopicConfig = Omit<ConfigValues<typeof topicKeys>, "messageFormatVersion"> & {
  readonly messageFormatVersion: ApiVersion;
};

export function isTopicKey(name: string): name is TopicKey {
  return Object.hasOwn(topicKeys, name);
}

/**
 * Applies a topic's overrides to the defaults. An override with an unknown name, an invalid value or a format version
 * above `interBrokerProtocolVersion` keeps the default, and adds a message to `ignored`.
 */
export function withOverrides(
  defaults: TopicConfig,
  overrides: ReadonlyMap<string, string>,
  interBrokerProtocolVersion: ApiVersion,
): { readonly config: TopicConfig; readonly ignored: readonly string[] } {
  const config = { ...defaults };
  const ignored: string[] = [];
  for (const [name, text] of overrides) {
    const setting = isTopicKey(name) ? topicKeys[name].parse(text) : undefined;
    if (!isTopicKey(name)) {
      ignored.push(`${name} is not a topic config`);
    } else if (setting === undefined) {
      ignored.push(`${name}=${text}: expected ${topicKeys[name].allowed}`);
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
