import { boolean, className, int, long, longMax, oneOf, short } from "../../../lib/config/key.ts";

/** Groups and their offsets. */
export const groupKeys = {
  "group.min.session.timeout.ms": int(6000, { doc: "Minimum session timeout a consumer may request" }),
  "group.max.session.timeout.ms": int(1_800_000, { doc: "Maximum session timeout a consumer may request" }),
  "group.initial.rebalance.delay.ms": int(3000, {
    doc: "How long an empty group waits for more members before its first rebalance",
  }),
  "group.max.size": int(2_147_483_647, { min: 1, doc: "Maximum number of members in a group" }),
  "offset.metadata.max.bytes": int(4096, {
    importance: "high",
    doc: "Maximum size of the metadata string committed with an offset",
  }),
  "offsets.load.buffer.size": int(5_242_880, {
    importance: "high",
    min: 1,
    doc: "Bytes per read when loading the offsets topic",
  }),
  "offsets.topic.replication.factor": short(3, {
    importance: "high",
    min: 1,
    doc: "Replication factor of the offsets topic, which can't be created until this many brokers are alive",
  }),
  "offsets.topic.num.partitions": int(50, {
    importance: "high",
    min: 1,
    doc: "Number of partitions of the offsets topic; never change it once the topic exists",
  }),
  "offsets.topic.segment.bytes": int(104_857_600, {
    importance: "high",
    min: 1,
    doc: "Segment size of the offsets topic",
  }),
  "offsets.topic.compression.codec": int(0, {
    importance: "high",
    min: 0,
    max: 4,
    doc: "Compression codec of the offsets topic: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd",
  }),
  "offsets.retention.minutes": int(10_080, {
    importance: "high",
    min: 1,
    doc: "How long a group's offsets are retained after its last member leaves",
  }),
  "offsets.retention.check.interval.ms": long(600_000, {
    importance: "high",
    min: 1,
    doc: "Interval between checks for expired offsets",
  }),
  "offsets.commit.timeout.ms": int(5000, {
    importance: "high",
    min: 1,
    doc: "How long an offset commit waits for the replicas of the offsets topic",
  }),
  "offsets.commit.required.acks": short(-1, {
    importance: "high",
    doc: "Acks required for offset commits: -1 (all), 0 or 1",
  }),
  "delete.topic.enable": boolean(true, { importance: "high", doc: "Whether topics can be deleted" }),
  "compression.type": oneOf(["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"], "producer", {
    importance: "high",
    update: "cluster-wide",
    ignoreCase: true,
    doc: "Compression codec for stored records; producer keeps the producer's codec",
  }),
};

/** Transactions. */
export const transactionKeys = {
  "transactional.id.expiration.ms": int(604_800_000, {
    update: "cluster-wide",
    importance: "high",
    min: 1,
    doc: "How long the broker remembers an idle transactional id",
  }),
  "transaction.max.timeout.ms": int(900_000, {
    importance: "high",
    min: 1,
    doc: "Maximum transaction timeout a producer may request",
  }),
  "transaction.state.log.min.isr": int(2, {
    importance: "high",
    min: 1,
    doc: "The min.insync.replicas of the transaction state topic",
  }),
  "transaction.state.log.load.buffer.size": int(5_242_880, {
    importance: "high",
    min: 1,
    doc: "Bytes per read when loading the transaction state topic",
  }),
  "transaction.state.log.replication.factor": short(3, {
    importance: "high",
    min: 1,
    doc: "Replication factor of the transaction state topic",
  }),
  "transaction.state.log.num.partitions": int(50, {
    importance: "high",
    min: 1,
    doc: "Number of partitions of the transaction state topic",
  }),
  "transaction.state.log.segment.bytes": int(104_857_600, {
    importance: "high",
    min: 1,
    doc: "Segment size of the transaction state topic",
  }),
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": int(10_000, {
    importance: "low",
    min: 1,
    doc: "Interval between checks for timed-out transactions",
  }),
  "transaction.remove.expired.transaction.cleanup.interval.ms": int(3_600_000, {
    importance: "low",
    min: 1,
    doc: "Interval between checks for expired transactional ids",
  }),
};

/** Quotas. */
export const quotaKeys = {
  "quota.producer.default": long(longMax, {
    importance: "high",
    min: 1,
    doc: "Bytes per second that each client id may produce, if no other quota applies to it",
  }),
  "quota.consumer.default": long(longMax, {
    importance: "high",
    min: 1,
    doc: "Bytes per second that each client id may fetch, if no other quota applies to it",
  }),
  "quota.window.num": int(11, {
    importance: "low",
    min: 1,
    doc: "Number of windows, less one, for which client and connection quotas save up unused allowance",
  }),
  "replication.quota.window.num": int(11, {
    importance: "low",
    min: 1,
    doc: "Number of windows for which the traffic of in-sync replicas counts against a replication throttle",
  }),
  "alter.log.dirs.replication.quota.window.num": int(11, {
    importance: "low",
    min: 1,
    doc: "Number of samples kept for the quota on moves between log directories",
    noEffect: "this quota uses a token bucket, which keeps no samples",
  }),
  "controller.quota.window.num": int(11, {
    importance: "low",
    min: 1,
    doc: "Number of windows for which a controller mutation quota saves up unused allowance",
  }),
  "quota.window.size.seconds": int(1, {
    importance: "low",
    min: 1,
    doc: "Length of a window of client and connection quotas, and the longest throttle time for request time",
  }),
  "replication.quota.window.size.seconds": int(1, {
    importance: "low",
    min: 1,
    doc: "Length of the window for which a replication throttle saves up unused allowance",
  }),
  "alter.log.dirs.replication.quota.window.size.seconds": int(1, {
    importance: "low",
    min: 1,
    doc: "Length of the window for which the throttle on moves between log directories saves up unused allowance",
  }),
  "controller.quota.window.size.seconds": int(1, {
    importance: "low",
    min: 1,
    doc: "Length of a window of controller mutation quotas",
  }),
  "client.quota.callback.class": className(null, {
    importance: "low",
    doc: "Java class that computes client quotas",
    noEffect: "Java classes can't be loaded, so only the quotas in ZooKeeper and the two defaults apply",
    needsJava: true,
  }),
};

/** Configs that can only be set in ZooKeeper, never in a file (kafka/server/DynamicConfig.scala). */
export const dynamicOnlyKeys = {
  "leader.replication.throttled.rate": long(longMax, {
    update: "cluster-wide",
    min: 0,
    doc: "Rate limit for leaders sending to throttled replicas, in bytes per second",
  }),
  "follower.replication.throttled.rate": long(longMax, {
    update: "cluster-wide",
    min: 0,
    doc: "Rate limit for fetches by throttled followers, in bytes per second",
  }),
  "replica.alter.log.dirs.io.max.bytes.per.second": long(longMax, {
    update: "cluster-wide",
    min: 0,
    doc: "Rate limit for moves between log directories, in bytes per second",
  }),
};
