import type { Clock } from "../../../host/clock.ts";
import { family, labels, single, type Family } from "../../../lib/metrics.ts";
import type { LogCleaner } from "./cleaner.ts";

export interface CleanerSources {
  readonly cleaner: LogCleaner | undefined;
  readonly directories: readonly { readonly path: string }[];
}

/** None if the cleaner is disabled. Source: the MBeans of kafka.log.LogCleaner, LogCleanerManager and its Throttler. */
export function cleanerFamilies({ cleaner, directories }: CleanerSources, clock: Clock): Family[] {
  if (cleaner === undefined) return [];
  const gauge = (name: string, help: string, read: () => number): Family =>
    single("gauge", `kafka_log_${name}`, help, () => Math.floor(read()));
  const uncleanable = (name: string, help: string, weigh: (dirtyBytes: number) => number): Family =>
    family("gauge", `kafka_log_logcleanermanager_uncleanable_${name}`, help, function* () {
      const all = cleaner.uncleanable;
      for (const { path } of directories) {
        const own = all.filter(({ log }) => log.logDirectory === path);
        yield [labels({ logDirectory: path }), own.reduce((sum, { dirtyBytes }) => sum + weigh(dirtyBytes), 0)];
      }
    });
  return [
    uncleanable("partitions_count", "Partitions that the cleaner failed to compact and now skips", () => 1),
    uncleanable("bytes", "Uncompacted bytes of the partitions that the cleaner skips", (dirtyBytes) => dirtyBytes),
    gauge(
      "logcleanermanager_max_dirty_percent",
      "Uncompacted share of the dirtiest compacted log, in percent",
      () => 100 * cleaner.lastSearch.dirtyRatioMax,
    ),
    gauge(
      "logcleanermanager_time_since_last_run_ms",
      "Time since the cleaner last looked for a log to compact, in ms",
      () => clock.monotonicMs() - cleaner.lastSearch.startedMs,
    ),
    gauge(
      "logcleaner_max_compaction_delay_secs",
      "Longest time that a record has waited beyond max.compaction.lag.ms, in seconds",
      () => cleaner.lastSearch.delayMsMax / 1000,
    ),
    gauge(
      "logcleaner_max_clean_time_secs",
      "Duration of the last compaction, in seconds",
      () => cleaner.lastPass.elapsedMs / 1000,
    ),
    gauge(
      "logcleaner_max_buffer_utilization_percent",
      "Share of log.cleaner.dedupe.buffer.size that the last compaction filled, in percent",
      () => 100 * cleaner.lastPass.mapUtilization,
    ),
    gauge(
      "logcleaner_cleaner_recopy_percent",
      "Share of the bytes that the last compaction kept, in percent",
      () => 100 * cleaner.lastPass.recopyRatio,
    ),
    single(
      "counter",
      "kafka_utils_throttler_cleaner_io_count",
      "Bytes that the cleaner has read and written",
      () => cleaner.ioBytes,
    ),
  ];
}
