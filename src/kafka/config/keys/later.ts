import { boolean, configKey, int, list, long, longMax, type KeyOptions } from "../../../lib/config/key.ts";
import { ZSTD_LEVEL_MAX } from "../../../lib/bytes/zstd-level.ts";

/** The configs that came after Kafka 2.7.1 and are in a table. Source: the ConfigDefs of Kafka 4.4.0. */

export const NO_TIERED_STORAGE = "tiered storage is not implemented";

/** Topics and brokers have these under the same name. */
export const sharedLaterKeys = {
  "compression.gzip.level": gzipLevel({
    since: "3.8",
    update: "cluster-wide",
    doc: "Level at which the broker compresses for compression.type=gzip; -1 means zlib's default",
  }),
  "compression.lz4.level": int(9, {
    since: "3.8",
    update: "cluster-wide",
    min: 1,
    max: 17,
    doc: "Level at which the broker compresses for compression.type=lz4",
    noEffect: "the LZ4 library has only one level",
  }),
  "compression.zstd.level": int(3, {
    since: "3.8",
    update: "cluster-wide",
    min: -131_072,
    max: 22,
    doc: `Level at which the broker compresses for compression.type=zstd; a level above ${ZSTD_LEVEL_MAX} counts as ${ZSTD_LEVEL_MAX}`,
  }),
  "max.decompressed.message.bytes": int(2_147_483_639, {
    since: "4.4",
    update: "cluster-wide",
    min: 1,
    max: 2_147_483_639,
    doc: "Maximum decompressed size of one record in a compressed batch that is produced, in bytes",
  }),
};

function gzipLevel(facts: KeyOptions) {
  const level = int(-1, { ...facts, min: -1, max: 9 });
  const parse = (text: string) => (level.parse(text)?.value === 0 ? undefined : level.parse(text));
  return configKey<number, number>("int", -1, "a whole number from 1 to 9, or -1", parse, String, facts);
}

export function timestampBound(side: "before" | "after") {
  return long(longMax, {
    since: "3.6",
    update: "cluster-wide",
    min: 0,
    doc:
      `How far a record's timestamp may be ${side === "before" ? "behind" : "ahead of"} the broker's clock; ` +
      "by default, message.timestamp.difference.max.ms applies",
  });
}

export const laterBrokerKeys = {
  ...sharedLaterKeys,
  "log.message.timestamp.before.max.ms": timestampBound("before"),
  "log.message.timestamp.after.max.ms": timestampBound("after"),
  "max.request.partition.size.limit": int(2000, {
    since: "3.8",
    min: 1,
    doc: "Maximum number of partitions in one DescribeTopicPartitions response",
  }),
  "producer.id.expiration.ms": int(86_400_000, {
    update: "cluster-wide",
    since: "3.4",
    importance: "low",
    min: 1,
    doc:
      "How long a partition remembers an idle producer id. " +
      "If the file sets only transactional.id.expiration.ms, the longer of the two applies",
  }),
  "producer.id.expiration.check.interval.ms": int(600_000, {
    since: "3.4",
    importance: "low",
    min: 1,
    doc: "Interval between checks for expired producer ids",
  }),
  "transaction.partition.verification.enable": boolean(true, {
    since: "3.6",
    importance: "low",
    update: "cluster-wide",
    doc: "Whether a transaction's first write to a partition is verified with its coordinator",
    noEffect: "it is always verified, which keeps transactions from hanging",
  }),
  "ssl.allow.dn.changes": boolean(false, {
    since: "3.7",
    importance: "low",
    doc: "Whether a reload may change the subject of the inter-broker listener's certificate",
  }),
  "ssl.allow.san.changes": boolean(false, {
    since: "3.7",
    importance: "low",
    doc: "Whether a reload may drop names from the inter-broker listener's certificate",
  }),
  "remote.log.storage.system.enable": boolean(false, {
    since: "3.0",
    doc: "Whether topics may use tiered storage",
    refused: `${NO_TIERED_STORAGE}, so records that are only in remote storage can't be read`,
  }),
  "transaction.two.phase.commit.enable": boolean(false, {
    since: "4.1",
    importance: "low",
    doc: "Whether an external coordinator may decide the outcome of transactions",
    refused: "two-phase commit (KIP-939) is not implemented",
  }),
  "cordoned.log.dirs": list([], {
    since: "4.3",
    importance: "low",
    update: "per-broker",
    doc: "Log directories that get no new partitions",
    refused: "cordoning is not implemented, so new partitions are still placed there",
  }),
};
