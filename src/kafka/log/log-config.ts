import { longMax } from "../../lib/config/key.ts";
import { latestApiVersion, recordVersion, type ApiVersion } from "../config/api-version.ts";
import { Codec, type TimestampType } from "../records/batch.ts";
import type { ProduceRules } from "../records/validate.ts";

const { none, ...compressing } = Codec;
/** The codec for each value of compression.type. */
const STORED_CODECS = { producer: undefined, uncompressed: none, ...compressing };

/** The topic configs that a log uses. Each field is the topic config of the same name, in camel case. */
export interface LogConfig {
  readonly segmentBytes: number;
  readonly segmentMs: number;
  readonly segmentJitterMs: number;
  readonly segmentIndexBytes: number;
  readonly indexIntervalBytes: number;
  readonly preallocate: boolean;
  readonly flushMessages: number;
  readonly flushMs: number;
  readonly maxMessageBytes: number;
  readonly messageFormatVersion: ApiVersion;
  readonly compressionType: keyof typeof STORED_CODECS;
  readonly messageTimestampType: TimestampType;
  readonly messageTimestampDifferenceMaxMs: number;
  readonly messageTimestampBeforeMaxMs: number;
  readonly messageTimestampAfterMaxMs: number;
  readonly compressionGzipLevel: number;
  readonly compressionZstdLevel: number;
  readonly maxDecompressedMessageBytes: number;
  readonly cleanupPolicy: readonly ("delete" | "compact")[];
  /** -1: no limit. */
  readonly retentionMs: number;
  /** -1: no limit. */
  readonly retentionBytes: number;
  readonly fileDeleteDelayMs: number;
  readonly minCompactionLagMs: number;
  readonly maxCompactionLagMs: number;
  readonly minCleanableDirtyRatio: number;
  readonly deleteRetentionMs: number;
  readonly uncleanLeaderElectionEnable: boolean;
  readonly minInsyncReplicas: number | undefined;
  readonly odradekStandby: string;
}

/** The defaults of Kafka 2.7.1 (kafka.server.Defaults). */
export const defaultLogConfig: LogConfig = {
  segmentBytes: 1024 ** 3,
  segmentMs: 7 * 24 * 3600_000,
  segmentJitterMs: 0,
  segmentIndexBytes: 10 * 1024 ** 2,
  indexIntervalBytes: 4096,
  preallocate: false,
  flushMessages: longMax,
  flushMs: longMax,
  maxMessageBytes: 1024 * 1024 + 12,
  messageFormatVersion: latestApiVersion,
  compressionType: "producer",
  messageTimestampType: "CreateTime",
  messageTimestampDifferenceMaxMs: longMax,
  messageTimestampBeforeMaxMs: longMax,
  messageTimestampAfterMaxMs: longMax,
  compressionGzipLevel: -1,
  compressionZstdLevel: 3,
  maxDecompressedMessageBytes: 2_147_483_639,
  cleanupPolicy: ["delete"],
  retentionMs: 7 * 24 * 3600_000,
  retentionBytes: -1,
  fileDeleteDelayMs: 60_000,
  minCompactionLagMs: 0,
  maxCompactionLagMs: longMax,
  minCleanableDirtyRatio: 0.5,
  deleteRetentionMs: 24 * 3600_000,
  uncleanLeaderElectionEnable: false,
  minInsyncReplicas: 1,
  odradekStandby: "",
};

export function produceRules(config: LogConfig, origin: ProduceRules["origin"]): ProduceRules {
  const { messageTimestampBeforeMaxMs: before, messageTimestampAfterMaxMs: after } = config;
  return {
    origin,
    maxMessageBytes: config.maxMessageBytes,
    hasOldFormat: config.messageFormatVersion !== latestApiVersion && recordVersion(config.messageFormatVersion) < 2,
    compacted: config.cleanupPolicy.includes("compact"),
    timestampType: config.messageTimestampType,
    timestampBeforeMaxMs: before === longMax ? config.messageTimestampDifferenceMaxMs : before,
    timestampAfterMaxMs: after === longMax ? config.messageTimestampDifferenceMaxMs : after,
    codec: STORED_CODECS[config.compressionType],
    level: config.compressionType === "gzip" ? config.compressionGzipLevel : config.compressionZstdLevel,
    decompressedRecordBytesMax: config.maxDecompressedMessageBytes,
  };
}
