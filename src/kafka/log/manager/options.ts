import type { ProducerMemory } from "../producers/producer-memory.ts";
import type { Host } from "../../../host/host.ts";
import { WRITEBACK_CHUNK_BYTES, type WritebackLimits } from "../append/writeback.ts";
import type { CleanerConfig } from "../cleaner/cleaner.ts";
import type { LogConfig } from "../log-config.ts";
import type { ScrubberConfig } from "../scrubber/scrubber.ts";

/** The longest delay that a timer supports. */
export const DELAY_MS_MAX = 2 ** 31 - 1;
/** Logs that are opened, closed or maintained concurrently. Each takes a few small reads or fsyncs, one after the other. */
export const LOG_CONCURRENCY = 16;

export interface LogManagerOptions {
  readonly host: Pick<
    Host,
    "clock" | "timers" | "scheduler" | "disk" | "random" | "threads" | "log" | "buffers" | "memory" | "boot" | "fail"
  >;
  /** log.dirs, absolute. */
  readonly directories: readonly string[];
  /** Directories that already failed while their meta.properties was read. */
  readonly failed: ReadonlyMap<string, Error>;
  readonly configOf: (topic: string) => LogConfig;
  /** log.segment.delete.delay.ms: how long a deleted partition's directory is kept. */
  readonly fileDeleteDelayMs: number;
  /** num.recovery.threads.per.data.dir: how many segments are recovered concurrently. */
  readonly recoveriesPerDirectory: number;
  /**
   * The next five are, in order: log.retention.check.interval.ms, log.flush.scheduler.interval.ms,
   * log.flush.offset.checkpoint.interval.ms, log.flush.start.offset.checkpoint.interval.ms and
   * replica.high.watermark.checkpoint.interval.ms.
   */
  readonly retentionCheckMs: number;
  readonly flushCheckMs: number;
  readonly recoveryPointCheckpointMs: number;
  readonly startOffsetCheckpointMs: number;
  readonly highWatermarkCheckpointMs: number;
  /** producer.id.expiration.ms, and the interval between expiration checks. */
  readonly producerExpirationMs: number;
  readonly producerExpirationCheckMs: number;
  /** A broker's, which shares its pool. Without it no producer expires early. */
  readonly producers?: ProducerMemory;
  /** Memory limits across all logs: for the tail caches, and for index blocks and open inactive segments. */
  readonly tailBytesMax: number;
  readonly openSegmentBytesMax: number;
  /** Retention and compaction leave a loaded log alone until `assignments.confirm` is called for it. */
  readonly awaitsAssignments?: boolean;
  /** odradek.set.aside.max.bytes */
  readonly setAsideBytesMax?: number | undefined;
  /** odradek.disk.reserve.bytes. Undefined derives it from each disk's size, and 0 keeps no reserve. */
  readonly reserveBytes: number | undefined;
  /** Undefined disables compaction. */
  readonly cleaner: CleanerConfig | undefined;
  /** Undefined disables the scrubber. */
  readonly scrubber: ScrubberConfig | undefined;
  /** odradek.sync.interval.ms */
  readonly syncPauseMs: number;
  readonly writeback: WritebackLimits;
  /** See `LogContext`. */
  readonly verifiedForMs: number;
  /** Called when a log directory fails after startup. `partitions` names the logs that went offline. */
  onDirectoryFailed(directory: string, error: Error, partitions: readonly string[]): void;
}

/** Default options, as in Kafka 2.7.1 where it has the config. */
export const logManagerDefaults = {
  retentionCheckMs: 300_000,
  flushCheckMs: DELAY_MS_MAX,
  recoveryPointCheckpointMs: 60_000,
  startOffsetCheckpointMs: 60_000,
  highWatermarkCheckpointMs: 5_000,
  fileDeleteDelayMs: 60_000,
  recoveriesPerDirectory: 1,
  producerExpirationMs: 86_400_000,
  producerExpirationCheckMs: 600_000,
  tailBytesMax: 32 * 1024 * 1024,
  openSegmentBytesMax: 64 * 1024 * 1024,
  reserveBytes: 0,
  cleaner: undefined,
  scrubber: undefined,
  writeback: { chunkBytes: WRITEBACK_CHUNK_BYTES, bytesPerSecondMax: 0 },
  syncPauseMs: 3000,
  verifiedForMs: 0,
} as const;
