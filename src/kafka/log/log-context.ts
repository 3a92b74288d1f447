import type { Clock, Timers } from "../../host/clock.ts";
import type { Disk } from "../../host/disk.ts";
import type { Logger } from "../../host/log.ts";
import type { Random } from "../../host/random.ts";
import type { Scheduler } from "../../host/scheduler/scheduler.ts";
import type { BufferPool } from "../../lib/bytes/buffer-pool.ts";
import type { Slots } from "../../lib/async/slots.ts";
import type { TaskGroup } from "../../lib/async/task-group.ts";
import type { Long } from "../../lib/bytes/long.ts";
import type { Validated } from "../records/validate.ts";
import type { ActiveLogs } from "./append/active-logs.ts";
import type { CopyCondition } from "./append/followed.ts";
import type { Writeback } from "./append/writeback.ts";
import type { LogLatencies } from "./log-latencies.ts";
import type { DiskReserve } from "./files/disk-reserve.ts";
import type { LeaderEpochs } from "./files/leader-epochs.ts";
import type { OffsetGaps } from "./gaps/offset-gaps.ts";
import type { LogConfig } from "./log-config.ts";
import type { ProducerMemory } from "./producers/producer-memory.ts";
import type { ProducerState } from "./producers/producer-state.ts";
import type { SideFiles } from "./files/side-files.ts";
import type { SegmentCache } from "./segments/segment-cache.ts";
import type { SegmentList } from "./segments/segment-list.ts";
import type { SegmentOptions } from "./segments/segment.ts";
import type { SetAsideStore } from "./set-aside/set-aside-store.ts";
import type { SnapshotFiles } from "./producers/snapshot-files.ts";
import type { TailBudget } from "./read/tail-cache.ts";
import type { RecordWork } from "./work/record-work.ts";

/** Services shared by all logs of a broker. */
export interface LogContext {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly scheduler: Scheduler;
  readonly disk: Disk;
  readonly random: Random;
  readonly log: Logger;
  readonly tasks: TaskGroup;
  readonly buffers: BufferPool;
  readonly tails: TailBudget;
  /** Limits the writes of leader epoch checkpoints that nothing waits for. Recovery would restore those epochs. */
  readonly epochWrites: Slots;
  readonly writeback: Writeback;
  readonly cache: SegmentCache;
  readonly work: RecordWork;
  readonly times: LogLatencies;
  readonly setAside: SetAsideStore;
  readonly producers: ProducerMemory;
  /** For this long after they were written or verified, bytes may be sent without a check. 0 if never. */
  readonly verifiedForMs: number;
  /** By log directory. Without an entry, space is unlimited. */
  readonly reserves?: ReadonlyMap<string, DiskReserve>;
  /** By log directory. Without an entry, its logs are neither synced in the background nor listed. */
  readonly activeLogs?: ReadonlyMap<string, ActiveLogs>;
  /** Resolves when the directory's checkpoints are up to date, or the directory has failed. */
  saveCheckpoints(logDirectory: string): Promise<void>;
  /** Reports an I/O error, which takes the whole log directory offline. */
  onIoError(logDirectory: string, error: Error): void;
}

/** A partition's directory. The path changes when the log is moved. */
export interface LogPath {
  path: string;
}

/** The state of a log that was just loaded or created. */
export interface LogParts {
  readonly topic: string;
  readonly partition: number;
  /** The log directory (an entry of log.dirs) that contains the partition's directory. */
  readonly logDirectory: string;
  readonly directory: LogPath;
  readonly config: LogConfig;
  readonly segments: SegmentList;
  readonly epochs: LeaderEpochs;
  readonly gaps: OffsetGaps;
  readonly sideFiles: SideFiles;
  readonly producers: ProducerState;
  readonly snapshots: SnapshotFiles;
  readonly startOffset: number;
  readonly endOffset: number;
  readonly recoveryPoint: number;
  /** See `PartitionLog.checkpointMax`. */
  readonly checkpointMax?: number | undefined;
  readonly highWatermark: number;
  /** Whether closing the log can skip the flush as long as the log is empty. */
  readonly skipFlushIfEmpty: boolean;
}

export interface Appended {
  readonly kind: "appended";
  /** -1, like `lastOffset`, if the records contained no complete batch. */
  readonly firstOffset: number;
  readonly lastOffset: number;
  /** -1 on CreateTime topics, except for duplicates, which get the original batch's max timestamp. */
  readonly logAppendTime: Long;
  readonly logStartOffset: number;
  /** The batch had already been appended, so nothing was written. */
  readonly duplicate: boolean;
}

/** The batches fetched from the leader start below this log's end offset. */
export interface UnexpectedOffset {
  readonly kind: "unexpected-offset";
  readonly firstOffset: number;
  /** Last offset of all the fetched batches. */
  readonly lastOffset: number;
}

export interface LeaderAppend {
  /** Lets a small batch wait for the end of the event loop's turn, to share one write with that turn's others. */
  readonly gathers?: boolean | undefined;
  /** No other replica can replace what a power cut takes, so each step of a transaction is synced before it counts. */
  readonly isOnlyReplica?: boolean | undefined;
  readonly leaderEpoch: number;
  readonly origin: "client" | "coordinator";
  /** The result of RecordWork's produce job for these records. Without it, they are validated on the event loop. */
  readonly validated?: Validated | undefined;
  /** For batches that keep their offsets. `validated` must then be the result of the copy job. */
  readonly copy?: CopyCondition | undefined;
  /** For the marker that ends a gap, which does not follow the log's end. */
  readonly offset?: number | undefined;
}

/** Options for the segment at `baseOffset`. `sizeBytes` is the size of its `.log` file if that already exists. */
export function segmentOptions(
  context: LogContext,
  directory: LogPath,
  config: LogConfig,
  baseOffset: number,
  sizeBytes = 0,
): SegmentOptions {
  const jitterMax = Math.min(config.segmentJitterMs, config.segmentMs, 0xffff_ffff);
  return {
    disk: context.disk,
    cache: context.cache,
    directory,
    baseOffset,
    config,
    sizeBytes,
    createdMs: context.clock.wallMs(),
    rollJitterMs: jitterMax === 0 ? 0 : context.random.below(jitterMax),
  };
}
