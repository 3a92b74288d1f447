import type { ProducerMemory } from "../../log/producers/producer-memory.ts";
import type { Disk } from "../../../host/disk.ts";
import { scaledTo } from "../../../host/memory.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import { LogManager } from "../../log/manager/log-manager.ts";
import { logManagerDefaults } from "../../log/manager/options.ts";
import { announceLogDirFailure } from "../../znodes/operations.ts";
import { cleanerConfig } from "../settings/cleaner-config.ts";
import type { StartupContext } from "./context.ts";

export interface StorageOptions {
  readonly disk: Disk;
  /** log.dirs, resolved against the working directory. */
  readonly directories: readonly string[];
  readonly failedDirectories: ReadonlyMap<string, Error>;
  readonly producers: ProducerMemory;
  readonly tailBytesMax: number | undefined;
  readonly writebackChunkBytes: number | undefined;
}

export interface Storage {
  readonly logs: LogManager;
  /** For all work on the logs' files. */
  readonly disk: Disk;
  /** Reports of failed log directories that are on their way to ZooKeeper. */
  readonly failureReports: TaskGroup;
  /** Registers a listener for the partitions that go offline when a log directory fails. */
  onPartitionsOffline(listener: (partitions: readonly string[]) => void): void;
}

/** Loads and recovers the logs. The caller starts their background tasks. */
export async function openStorage(context: StartupContext, options: StorageOptions): Promise<Storage> {
  const { host, log, brokerId, zookeeper, config, settings, topicConfigs, membership } = context;
  const failureReports = new TaskGroup((error) =>
    log.error("Failed to report a log directory failure to ZooKeeper", { error }),
  );
  const listeners: ((partitions: readonly string[]) => void)[] = [];
  const logs = await LogManager.open({
    ...logManagerDefaults,
    host: { ...host, disk: options.disk },
    tailBytesMax: options.tailBytesMax ?? scaledTo(host.memory, logManagerDefaults.tailBytesMax),
    openSegmentBytesMax: scaledTo(host.memory, logManagerDefaults.openSegmentBytesMax),
    directories: options.directories,
    failed: options.failedDirectories,
    awaitsAssignments: true,
    configOf: (topic) => topicConfigs.of(topic),
    get fileDeleteDelayMs() {
      return settings.config.logSegmentDeleteDelayMs;
    },
    get recoveriesPerDirectory() {
      return settings.config.numRecoveryThreadsPerDataDir;
    },
    retentionCheckMs: config.logRetentionCheckIntervalMs,
    flushCheckMs: config.logFlushSchedulerIntervalMs,
    recoveryPointCheckpointMs: config.logFlushOffsetCheckpointIntervalMs,
    startOffsetCheckpointMs: config.logFlushStartOffsetCheckpointIntervalMs,
    highWatermarkCheckpointMs: config.replicaHighWatermarkCheckpointIntervalMs,
    get producerExpirationMs() {
      return settings.config.producerIdExpirationMs;
    },
    producers: options.producers,
    producerExpirationCheckMs: config.producerIdExpirationCheckIntervalMs,
    cleaner: cleanerConfig(settings, host.memory),
    reserveBytes: config.diskReserveBytes,
    setAsideBytesMax: config.setAsideBytesMax,
    scrubber: config.scrubber,
    syncPauseMs: config.odradekSyncIntervalMs,
    writeback: {
      chunkBytes: options.writebackChunkBytes ?? logManagerDefaults.writeback.chunkBytes,
      bytesPerSecondMax: config.odradekWritebackMaxBytesPerSecond,
    },
    verifiedForMs: config.odradekSendfileEnable ? (config.scrubber?.periodMs ?? 0) : 0,
    onDirectoryFailed: (_directory, _error, partitions) => {
      for (const listener of listeners) listener(partitions);
      // Before registration no report is needed: the controller sees the failure in the responses to its first requests.
      if (membership.brokerEpoch >= 0) failureReports.run(() => zookeeper.run(announceLogDirFailure(brokerId)));
    },
  });
  await host.scheduler.background().run(logs.producers.relieve("loaded"));
  return { logs, disk: options.disk, failureReports, onPartitionsOffline: (listener) => void listeners.push(listener) };
}
