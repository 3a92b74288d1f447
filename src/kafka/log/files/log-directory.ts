import type { Boot } from "../../../host/boot.ts";
import { syncAncestor } from "../../../host/durable-directory.ts";
import { replaceTextFile, syncFile } from "../../../host/durable-file.ts";
import { errorCode, OperationalError, settled } from "../../../lib/error.ts";
import { Slots } from "../../../lib/async/slots.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import type { Scheduler } from "../../../host/scheduler/scheduler.ts";
import type { Disk, FileLock } from "../../../host/disk.ts";
import type { Logger } from "../../../host/log.ts";
import { formatMetaProperties, parseMetaProperties, type DirectoryOwner } from "../../config/meta-properties.ts";
import { formatCheckpoint, offsetLine, parseOffsets, readTextFile, type PartitionOffsets } from "./checkpoint.ts";
import type { PartitionLog } from "../log.ts";
import {
  CLEANER_FILE,
  CLEAN_SHUTDOWN_FILE,
  HIGH_WATERMARK_FILE,
  LOCK_FILE,
  LOG_START_FILE,
  META_PROPERTIES_FILE,
  MISSING_LOGS_FILE,
  RECOVERY_POINT_FILE,
} from "./names.ts";
import { ActiveList } from "./active-list.ts";
import { DiskReserve } from "./disk-reserve.ts";
import { CoalescingWriter } from "./coalescing-writer.ts";

export interface Checkpoints {
  readonly recoveryPoints: PartitionOffsets;
  readonly startOffsets: PartitionOffsets;
  readonly highWatermarks: PartitionOffsets;
}

/**
 * One of a broker's log directories, with its lock, checkpoints and clean shutdown marker. Source:
 * kafka.log.LogManager.
 */
export class LogDirectory {
  readonly path: string;
  /** The error that took the directory offline. */
  failure: Error | undefined;
  /** If it was in use and not shut down cleanly: the high watermarks that it had saved. */
  beforeCrash: PartitionOffsets | undefined;
  /** The partitions that had records by its checkpoints, but no log, when it was loaded. */
  missingLogs: ReadonlySet<string> = new Set();
  readonly reserve: DiskReserve;
  readonly activeList: ActiveList;
  readonly recoveryPoints: CoalescingWriter;
  readonly startOffsets: CoalescingWriter;
  readonly highWatermarks: CoalescingWriter;
  readonly cleanerCheckpoint: CoalescingWriter;
  /**
   * The offset below which compaction has made keys unique, by partition name. Also kept for logs that this broker does
   * not compact, in case a broker that does later takes over the directory.
   */
  readonly cleanerOffsets = new Map<string, number>();
  /** Logs that are being moved into the directory. A crash must not find them there without their start offsets. */
  readonly arriving = new Set<Pick<PartitionLog, "topic" | "partition" | "startOffset">>();
  readonly #disk: Disk;
  readonly #missingLogWrites = new Slots(1);
  #lock: FileLock | undefined;
  #entriesSync: Promise<void> | undefined;
  #nextEntriesSync: Promise<void> | undefined;

  /** `logs` returns the logs currently in this directory. A failed checkpoint write calls `onFailure`. */
  constructor(options: {
    path: string;
    boot: Boot;
    reserveBytes: number | undefined;
    disk: Disk;
    scheduler: Scheduler;
    tasks: TaskGroup;
    logs: () => Iterable<PartitionLog>;
    onFailure: (error: unknown) => void;
  }) {
    const { path, disk, scheduler, tasks, logs, onFailure } = options;
    this.path = path;
    this.reserve = new DiskReserve(options.reserveBytes);
    this.activeList = new ActiveList(disk, path, options.boot);
    this.#disk = disk;
    const writer = (name: string, offsetOf: (log: PartitionLog) => number | undefined): CoalescingWriter => {
      let saved: string | undefined;
      return new CoalescingWriter(tasks, async () => {
        // A change during a pause that must be saved requests another write.
        const lines =
          name === LOG_START_FILE ? Array.from(this.arriving, (log) => offsetLine(log, log.startOffset)) : [];
        await scheduler.background().forEach(logs(), (log) => {
          const offset = offsetOf(log);
          if (offset !== undefined) lines.push(offsetLine(log, offset));
        });
        const text = formatCheckpoint(lines);
        if (text === saved || this.failure !== undefined) return;
        try {
          await replaceTextFile(disk, path, name, text);
          saved = text;
        } catch (error) {
          onFailure(error);
        }
      });
    };
    this.recoveryPoints = writer(RECOVERY_POINT_FILE, (log) => Math.min(log.recoveryPoint, log.checkpointMax));
    this.startOffsets = writer(LOG_START_FILE, (log) =>
      log.startOffset > (log.segments[0]?.baseOffset ?? 0) ? log.startOffset : undefined,
    );
    this.highWatermarks = writer(HIGH_WATERMARK_FILE, (log) => Math.min(log.highWatermark, log.checkpointMax));
    this.cleanerCheckpoint = writer(CLEANER_FILE, (log) => this.cleanerOffsets.get(log.name));
  }

  /** Throws ERR_LOG_DIRECTORY_LOCKED if another broker, Odradek or Apache Kafka, is using the directory. */
  async lock(): Promise<void> {
    await this.#disk.makeDirectory(this.path);
    await syncAncestor(this.#disk, this.path.slice(0, this.path.lastIndexOf("/")) || "/");
    this.#lock = await this.#disk.lock(`${this.path}/${LOCK_FILE}`);
    if (this.#lock !== undefined) return;
    throw new OperationalError(
      "ERR_LOG_DIRECTORY_LOCKED",
      `Another broker is using the log directory ${this.path}: it holds the lock on ${LOCK_FILE}. ` +
        "Stop it, or set a different log.dirs for this broker. If none runs, check that log.dirs does not name " +
        "the directory twice through a link",
    );
  }

  async unlock(): Promise<void> {
    await this.#lock?.release();
    this.#lock = undefined;
  }

  /**
   * The recovery point, log start offset and cleaner checkpoints may be missing or corrupt, at the cost of more
   * reading.
   */
  async readCheckpoints(logger: Logger): Promise<Checkpoints> {
    const read = async (name: string): Promise<Map<string, number>> => {
      const path = `${this.path}/${name}`;
      return parseOffsets(await readTextFile(this.#disk, path), path);
    };
    const lenient = async (name: string): Promise<Map<string, number>> => {
      try {
        return await read(name);
      } catch (error) {
        if (errorCode(error) !== "ERR_CHECKPOINT") throw error;
        logger.warn("Failed to parse checkpoint file; treating it as empty", { directory: this.path, name });
        return new Map();
      }
    };
    for (const [name, offset] of await lenient(CLEANER_FILE)) this.cleanerOffsets.set(name, offset);
    return {
      recoveryPoints: await lenient(RECOVERY_POINT_FILE),
      startOffsets: await lenient(LOG_START_FILE),
      highWatermarks: await read(HIGH_WATERMARK_FILE),
    };
  }

  /**
   * Called once the logs are loaded. Drops cleaner offsets of logs that no longer exist or that end below the offset:
   * otherwise records appended later would be mistaken for compacted ones.
   */
  async pruneCleanerOffsets(logs: ReadonlyMap<string, PartitionLog>): Promise<void> {
    let wrong = false;
    for (const [name, offset] of this.cleanerOffsets) {
      const log = logs.get(name);
      if (log !== undefined && offset <= log.endOffset) continue;
      this.cleanerOffsets.delete(name);
      wrong = true;
    }
    if (wrong) this.cleanerCheckpoint.request();
    await this.cleanerCheckpoint.settled();
  }

  /** The checkpoints forget these logs at once, and the broker may stop before it has marked their losses. */
  async noteMissingLogs(names: readonly string[]): Promise<void> {
    const earlier = (await readTextFile(this.#disk, `${this.path}/${MISSING_LOGS_FILE}`)).split("\n");
    this.missingLogs = new Set([...earlier.filter((name) => name !== ""), ...names]);
    if (names.length > 0) await this.#saveMissingLogs();
  }

  /** Without `names`, forgets all. */
  async forgetMissingLogs(names: ReadonlySet<string> = this.missingLogs): Promise<void> {
    if (this.missingLogs.isDisjointFrom(names)) return;
    this.missingLogs = this.missingLogs.difference(names);
    await this.#saveMissingLogs();
  }

  #saveMissingLogs(): Promise<void> {
    return this.#missingLogWrites.run(() =>
      this.missingLogs.size === 0
        ? this.#disk.remove(`${this.path}/${MISSING_LOGS_FILE}`)
        : replaceTextFile(this.#disk, this.path, MISSING_LOGS_FILE, `${[...this.missingLogs].join("\n")}\n`),
    );
  }

  /** Fsyncs the directory, making its current entries durable. Callers that arrive during a sync share the next one. */
  syncEntries(): Promise<void> {
    if (this.#entriesSync === undefined) {
      this.#entriesSync = this.#disk.syncDirectory(this.path).finally(() => (this.#entriesSync = undefined));
      return this.#entriesSync;
    }
    this.#nextEntriesSync ??= settled(this.#entriesSync).then(() => {
      this.#nextEntriesSync = undefined;
      return this.syncEntries();
    });
    return this.#nextEntriesSync;
  }

  /** Writes current checkpoints. The cleaner's is written only if already requested, as most directories have none. */
  async saveCheckpoints(): Promise<void> {
    const writers = [this.recoveryPoints, this.startOffsets, this.highWatermarks];
    for (const writer of writers) writer.request();
    for (const writer of [...writers, this.cleanerCheckpoint]) await writer.settled();
  }

  async hasCleanShutdownMarker(): Promise<boolean> {
    return (await this.#disk.stat(`${this.path}/${CLEAN_SHUTDOWN_FILE}`)) !== undefined;
  }

  /** Must be durable before any write: a marker that reappeared after a crash would make damaged logs skip recovery. */
  async removeCleanShutdownMarker(): Promise<void> {
    await this.#disk.remove(`${this.path}/${CLEAN_SHUTDOWN_FILE}`);
    await this.#disk.syncDirectory(this.path);
  }

  /** Must be the last write, after all logs are closed and all checkpoints saved. */
  async writeCleanShutdownMarker(): Promise<void> {
    await this.activeList.remove();
    await syncFile(this.#disk, `${this.path}/${CLEAN_SHUTDOWN_FILE}`);
    await this.#disk.syncDirectory(this.path);
  }
}

/** Reads meta.properties; undefined if the directory has none yet. Throws ERR_META_PROPERTIES or an I/O error. */
export async function readDirectoryOwner(disk: Disk, directory: string): Promise<DirectoryOwner | undefined> {
  const path = `${directory}/${META_PROPERTIES_FILE}`;
  try {
    return parseMetaProperties((await disk.readFile(path)).toString("latin1"), path);
  } catch (error) {
    if (errorCode(error) === "ENOENT") return undefined;
    throw error;
  }
}

export function writeDirectoryOwner(disk: Disk, directory: string, owner: DirectoryOwner): Promise<void> {
  return replaceTextFile(disk, directory, META_PROPERTIES_FILE, formatMetaProperties(owner));
}
