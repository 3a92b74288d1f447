import { AssertionFailure } from "../../lib/assert.ts";
import { OperationalError, errorCode, plainMessage, toError } from "../../lib/error.ts";
import { forEach } from "../../lib/for-each.ts";
import { Slots } from "../../lib/slots.ts";
import { TaskGroup } from "../../lib/task-group.ts";
import type { Timer } from "../../host/clock.ts";
import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import { RecordWork } from "./work/record-work.ts";
import { LogCleaner, type CleanerConfig } from "./cleaner/cleaner.ts";
import { heldByFutureTimestamp, heldLogsReport, type HeldLog } from "./future-timestamps.ts";
import type { LogConfig } from "./log-config.ts";
import type { LogContext } from "./log-context.ts";
import { LogDirectory } from "./files/log-directory.ts";
import { LogLatencies } from "./log-latencies.ts";
import type { PartitionLog } from "./log.ts";
import { interruptedMove, removeMoveMarker, writeMoveMarker } from "./files/move-marker.ts";
import { deletedDirectoryName, futureDirectoryName, parsePartitionDirectory, partitionName } from "./files/names.ts";
import type { Damage } from "./recovery/damage-file.ts";
import { createLog, openLog, type OpenLogOptions } from "./recovery/open-log.ts";
import { repairLog, type LogRepair } from "./recovery/repair-log.ts";
import { SegmentCache } from "./segments/segment-cache.ts";
import { TailBudget } from "./read/tail-cache.ts";

/** Delays the first background tasks, because the disk is busy just after startup. */
const FIRST_TASK_DELAY_MS = 30_000;
/** The longest delay that a timer supports. */
const DELAY_MS_MAX = 2 ** 31 - 1;
/** Logs opened or closed concurrently. Opening takes a few small reads (unless it recovers), closing a few fsyncs. */
const LOG_CONCURRENCY = 8;
const UNIQUE_ID_BYTES = 16;
/** Beyond this many preferred directories, the oldest is forgotten. */
const PREFERENCES_MAX = 100_000;

export interface LogManagerOptions {
  readonly host: Pick<Host, "clock" | "timers" | "disk" | "random" | "threads" | "log" | "buffers" | "fail">;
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
  /** transactional.id.expiration.ms, and the interval between expiration checks. */
  readonly producerExpirationMs: number;
  readonly producerExpirationCheckMs: number;
  /** Memory limits across all logs: for the tail caches, and for the indexes of open inactive segments. */
  readonly tailBytesMax: number;
  readonly openSegmentBytesMax: number;
  /** Undefined disables compaction. */
  readonly cleaner: CleanerConfig | undefined;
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
  producerExpirationMs: 604_800_000,
  producerExpirationCheckMs: 600_000,
  tailBytesMax: 32 * 1024 * 1024,
  openSegmentBytesMax: 64 * 1024 * 1024,
  cleaner: undefined,
} as const;

/** Loads, creates and deletes a broker's logs, and runs their periodic tasks. Source: kafka.log.LogManager. */
export class LogManager {
  readonly #options: LogManagerOptions;
  readonly #context: LogContext;
  readonly #tasks: TaskGroup;
  readonly #directories: LogDirectory[];
  readonly #logs = new Map<string, PartitionLog>();
  /** Future replicas: copies that will replace a log in another directory. */
  readonly #futureLogs = new Map<string, PartitionLog>();
  /** The log directories requested for replicas that do not exist yet, by partition name. */
  readonly #preferred = new Map<string, string>();
  /** While loading: second logs of a partition, which an interrupted move may explain. */
  readonly #duplicates: PartitionLog[] = [];
  readonly #damage = new WeakMap<PartitionLog, Damage>();
  /** Repair steps in progress, during which the log is closed, and the last steps of moves. By partition name. */
  readonly #repairing = new Map<string, Promise<unknown>>();
  readonly #repairRecoveries: Slots;
  readonly #timers = new Set<Timer>();
  readonly #retentionBlocked: Condition;
  readonly #directoryFailures: Condition[] = [];
  readonly times = new LogLatencies();
  /** Undefined if compaction is disabled. */
  readonly cleaner: LogCleaner | undefined;
  /** While `loading`, directory failures do not call `onDirectoryFailed`; they are visible once `open` returns. */
  #state: "loading" | "open" | "closed" = "loading";

  private constructor(options: LogManagerOptions) {
    const { host } = options;
    this.#options = options;
    this.#tasks = new TaskGroup((error) => host.fail(error));
    this.#retentionBlocked = new Condition(host, host.log, { lasting: true });
    this.#repairRecoveries = new Slots(options.recoveriesPerDirectory);
    this.#directories = options.directories.map((path) => this.#directory(path));
    this.#context = {
      clock: host.clock,
      timers: host.timers,
      disk: host.disk,
      random: host.random,
      log: host.log,
      tasks: this.#tasks,
      buffers: options.host.buffers,
      tails: new TailBudget(options.tailBytesMax, options.host.buffers),
      cache: new SegmentCache(options.openSegmentBytesMax, this.#tasks),
      work: new RecordWork(host),
      times: this.times,
      producerExpirationMs: options.producerExpirationMs,
      saveRecoveryPoints: async (path) => {
        const directory = this.#directories.find((one) => one.path === path);
        directory?.recoveryPoints.request();
        await directory?.recoveryPoints.settled();
        await directory?.cleanerCheckpoint.settled();
      },
      onIoError: (path, error) => this.#fail(path, error),
    };
    this.cleaner =
      options.cleaner === undefined
        ? undefined
        : new LogCleaner({
            host,
            logs: () => this.#compactedLogs(),
            firstDirty: (log) => this.#directoryOf(log)?.cleanerOffsets.get(log.name),
            setFirstDirty: (log, offset) => this.#setCleanerOffset(log, offset),
            cleanerConfig: options.cleaner,
          });
  }

  /**
   * Locks the directories and loads all logs. Rejects if a directory is in use (ERR_LOG_DIRECTORY_LOCKED), if it has
   * unexpected contents (ERR_LOG_DIRECTORY_NAME, ERR_DUPLICATE_LOG, ERR_SEGMENT_OVERFLOW), or if all directories fail
   * (ERR_NO_LOG_DIRECTORY).
   */
  static async open(options: LogManagerOptions): Promise<LogManager> {
    const manager = new LogManager(options);
    try {
      await manager.#load();
    } catch (error) {
      await manager.#abandonAll();
      throw error;
    }
    return manager;
  }

  get(topic: string, partition: number): PartitionLog | undefined {
    return this.#logs.get(partitionName(topic, partition));
  }

  getFuture(topic: string, partition: number): PartitionLog | undefined {
    return this.#futureLogs.get(partitionName(topic, partition));
  }

  get work(): RecordWork {
    return this.#context.work;
  }

  get logs(): Iterable<PartitionLog> {
    return this.#logs.values();
  }

  get futureLogs(): Iterable<PartitionLog> {
    return this.#futureLogs.values();
  }

  /** Every configured directory, with its error if it is offline. */
  get directories(): readonly { readonly path: string; readonly failure: Error | undefined }[] {
    return this.#directories;
  }

  /**
   * Returns the partition's log, creating it if necessary in its preferred directory or the one with the fewest logs.
   * Rejects with ERR_LOG_STORAGE if no directory is usable, or if the log should already exist (`isNew` is false) and
   * may be in an offline directory.
   */
  async getOrCreate(topic: string, partition: number, isNew = true): Promise<PartitionLog> {
    const name = partitionName(topic, partition);
    const existing = this.#logs.get(name);
    if (existing !== undefined) return existing;
    const live = this.#live();
    if (!isNew && live.length < this.#directories.length) {
      throw new OperationalError(
        "ERR_LOG_STORAGE",
        `The log of ${name} may be in an offline log directory. Fix the disk and restart the broker`,
      );
    }
    const preferred = live.filter(({ path }) => path === this.#preferred.get(name));
    this.#preferred.delete(name);
    for (const directory of new Set([...preferred, ...(live.length === 1 ? live : this.#fewestFirst(live))])) {
      const log = await this.#createIn(directory, topic, partition);
      if (log !== undefined) return log;
    }
    throw new OperationalError("ERR_LOG_STORAGE", `No log directory is available for ${name}`);
  }

  #fewestFirst(directories: readonly LogDirectory[]): readonly LogDirectory[] {
    const counts = new Map(directories.map((directory) => [directory, [...this.#logsIn(directory.path)].length]));
    return directories.toSorted((a, b) => (counts.get(a) ?? 0) - (counts.get(b) ?? 0));
  }

  /**
   * Registers the log synchronously. Its directory entry is made durable before anything is written, because a crash
   * could otherwise bring back a deleted log of the same name.
   */
  async #createIn(
    directory: LogDirectory,
    topic: string,
    partition: number,
    isFuture = false,
  ): Promise<PartitionLog | undefined> {
    const name = isFuture ? futureDirectoryName(topic, partition, this.#uniqueId()) : partitionName(topic, partition);
    try {
      const log = createLog(this.#context, {
        topic,
        partition,
        logDirectory: directory.path,
        name,
        config: this.#options.configOf(topic),
      });
      (isFuture ? this.#futureLogs : this.#logs).set(log.name, this.#watchTruncation(log));
      await directory.syncEntries();
      return log;
    } catch (error) {
      if (!isDiskError(error)) throw error;
      this.#fail(directory.path, toError(error));
      return undefined;
    }
  }

  /**
   * Takes the partition's logs out of service immediately; their files are removed later. Resolves once the deletion is
   * durable and no checkpoint lists the partition. Resolves with false if the disk failed, in which case a log may
   * reappear at the next startup.
   */
  async delete(topic: string, partition: number): Promise<boolean> {
    const name = partitionName(topic, partition);
    while (this.#repairing.has(name)) await this.#repairing.get(name);
    const found = [this.#futureLogs.get(name), this.#logs.get(name)].filter((log) => log !== undefined);
    this.#futureLogs.delete(name);
    this.#logs.delete(name);
    this.cleaner?.abort(name);
    return (await Promise.all(found.map((log) => this.#discard(log)))).every(Boolean);
  }

  /** Deletes a log that is no longer registered. Resolves with false if the disk failed. */
  async #discard(log: PartitionLog): Promise<boolean> {
    const retired = this.#retire(log);
    const directory = this.#directoryOf(log);
    if (directory === undefined) return retired;
    if (directory.cleanerOffsets.delete(log.name)) directory.cleanerCheckpoint.request();
    await Promise.all([this.#onDisk(directory.path, () => directory.syncEntries()), directory.saveCheckpoints()]);
    return retired && directory.failure === undefined;
  }

  #uniqueId(): string {
    return this.#options.host.random.bytes(UNIQUE_ID_BYTES).toString("hex");
  }

  // ---- moves between log directories

  /** Chooses the directory for a log that is yet to be created. The choice does not survive a restart. */
  prefer(name: string, path: string): void {
    this.#preferred.delete(name);
    this.#preferred.set(name, path);
    const [oldest] = this.#preferred.keys();
    if (oldest !== undefined && this.#preferred.size > PREFERENCES_MAX) this.#preferred.delete(oldest);
  }

  /** Creates an empty future log, which pauses the partition's compaction. False if a disk failed or the log is gone. */
  async createFuture(topic: string, partition: number, path: string): Promise<boolean> {
    const name = partitionName(topic, partition);
    const directory = this.#live().find((one) => one.path === path);
    if (directory === undefined || !this.#logs.has(name)) return false;
    this.cleaner?.abort(name);
    return (await this.#createIn(directory, topic, partition, true)) !== undefined;
  }

  async deleteFuture(future: PartitionLog): Promise<void> {
    if (this.#futureLogs.get(future.name) !== future) return;
    this.#futureLogs.delete(future.name);
    await this.#discard(future);
  }

  /**
   * False if the future log is damaged or beside its source, or if the source may have been compacted past its end
   * while its disk was offline.
   */
  canResume(future: PartitionLog): boolean {
    const source = this.#logs.get(future.name);
    if (source === undefined || source.logDirectory === future.logDirectory || this.#damage.has(future)) return false;
    return future.sizeBytes === 0 || future.endOffset >= (this.#cleanerOffsetOf(source) ?? 0);
  }

  /** Makes what has been copied durable, and marks the future log as the successor of `source`. */
  async prepareFuture(source: PartitionLog, future: PartitionLog): Promise<void> {
    future.deferFlushes();
    await future.flush();
    await future.guarded(() => writeMoveMarker(this.#context.disk, future, source));
    await this.#directoryOf(future)?.saveCheckpoints();
  }

  /**
   * Puts a prepared future log that is level with `source` in its place, and calls `onSwitch`, both synchronously.
   * `source` is deleted only once its successor is durable. Resolves with false if the new disk failed.
   */
  async promoteFuture(source: PartitionLog, future: PartitionLog, onSwitch: () => void): Promise<boolean> {
    const { name, logDirectory } = future;
    try {
      future.takeOver(source, `${logDirectory}/${name}`);
    } catch (error) {
      if (!isDiskError(error)) throw error;
      this.#fail(logDirectory, toError(error));
      return false;
    }
    this.#futureLogs.delete(name);
    this.#logs.set(name, future);
    // The entry tells recovery to expect gaps. The copy may be less compacted than its source, so all of it is dirty.
    if (this.#cleanerOffsetOf(source) !== undefined) this.#setCleanerOffset(future, future.startOffset);
    const step = this.#finishMove(source, future);
    this.#repairing.set(name, step);
    onSwitch();
    return step.finally(() => this.#repairing.delete(name));
  }

  async #finishMove(source: PartitionLog, moved: PartitionLog): Promise<boolean> {
    // Appends to the source may still be waiting for their write or flush.
    await source.flush();
    return this.#supersede(source, moved);
  }

  async #supersede(old: PartitionLog, kept: PartitionLog): Promise<boolean> {
    const directory = this.#directoryOf(kept);
    await kept.flush();
    await this.#onDisk(kept.logDirectory, async () => directory?.syncEntries());
    await directory?.saveCheckpoints();
    if (!kept.isOpen) {
      await old.abandon();
      return false;
    }
    if (await this.#discard(old)) await kept.guarded(() => removeMoveMarker(this.#context.disk, kept));
    return true;
  }

  #cleanerOffsetOf(log: PartitionLog): number | undefined {
    return this.#directoryOf(log)?.cleanerOffsets.get(log.name);
  }

  // ---- config

  /** Reloads the config of one topic's logs, or of all logs. */
  reconfigure(topic?: string): void {
    for (const log of this.#allLogs())
      if (topic === undefined || log.topic === topic) log.config = this.#options.configOf(log.topic);
  }

  #directoryOf(log: PartitionLog): LogDirectory | undefined {
    return this.#directories.find((one) => one.path === log.logDirectory);
  }

  // ---- damage

  /** The records that the log has lost and that another replica may have. Undefined if the log is fit for use. */
  damageOf(log: PartitionLog): Damage | undefined {
    return this.#damage.get(log);
  }

  /**
   * Closes the log, applies one step of a repair to its files, and returns the log that replaces it. Returns undefined
   * if the log was deleted or its directory has failed.
   */
  async repair(log: PartitionLog, repair: LogRepair): Promise<PartitionLog | undefined> {
    if (this.#repairing.has(log.name)) await this.#repairing.get(log.name);
    const directory = this.#directoryOf(log);
    if (this.#logs.get(log.name) !== log || directory === undefined || this.#state === "closed") return undefined;
    const step = this.#onDisk(directory.path, () => this.#reload(directory, log, repair));
    this.#repairing.set(log.name, step);
    await step.finally(() => this.#repairing.delete(log.name));
    return this.#logs.get(log.name);
  }

  async #reload(directory: LogDirectory, old: PartitionLog, repair: LogRepair): Promise<void> {
    this.cleaner?.abort(old.name);
    await this.#closeLog(directory, old);
    if (directory.failure !== undefined) return;
    await repairLog(this.#context, old, repair);
    const endOffset = repair.kind === "end" ? Math.min(repair.cutAt, old.endOffset) : old.endOffset;
    const log = await this.#open({
      topic: old.topic,
      partition: old.partition,
      logDirectory: directory.path,
      name: old.name,
      clean: true,
      recoveries: this.#repairRecoveries,
      recoveryPoint: endOffset,
      startOffset: old.startOffset,
      highWatermark: Math.min(old.highWatermark, endOffset),
    });
    if (this.#logs.get(old.name) !== old) return log.abandon();
    log.config = this.#options.configOf(log.topic);
    this.#logs.set(log.name, this.#watchTruncation(log));
    // Records from another replica may be superseded here, so the whole log must be compacted again.
    log.onTruncated?.(log.startOffset);
    // The log may be shorter now, and a stale recovery point would mark the next writes as flushed.
    await directory.saveCheckpoints();
  }

  async #open(options: Omit<OpenLogOptions, "config">): Promise<PartitionLog> {
    let damage: Damage | undefined;
    const config = this.#options.configOf(options.topic);
    const { cleanerOffsets } = this.#directories.find((one) => one.path === options.logDirectory) ?? {};
    const wasCompacted = (cleanerOffsets?.get(options.name) ?? -1) >= options.startOffset;
    const onDamage = (found: Damage): void => void (damage = found);
    const log = await openLog(this.#context, { ...options, config, wasCompacted, onDamage });
    if (damage !== undefined) this.#damage.set(log, damage);
    return log;
  }

  // ---- compaction

  *#compactedLogs(): Iterable<PartitionLog> {
    for (const log of this.#logs.values()) {
      if (this.#damage.has(log) || this.#repairing.has(log.name) || this.#futureLogs.has(log.name)) continue;
      if (log.config.cleanupPolicy.includes("compact")) yield log;
    }
  }

  #setCleanerOffset(log: PartitionLog, offset: number): void {
    const directory = this.#directoryOf(log);
    if (this.#logs.get(log.name) !== log || directory === undefined) return;
    directory.cleanerOffsets.set(log.name, offset);
    directory.cleanerCheckpoint.request();
  }

  /** Moves the cleaner offset back on truncation, because records appended afterwards have not been compacted. */
  #watchTruncation(log: PartitionLog): PartitionLog {
    log.onTruncated = (activeBase) => {
      if ((this.#directoryOf(log)?.cleanerOffsets.get(log.name) ?? 0) > activeBase)
        this.#setCleanerOffset(log, activeBase);
    };
    return log;
  }

  #retire(log: PartitionLog): boolean {
    const { disk } = this.#options.host;
    const target = `${log.logDirectory}/${deletedDirectoryName(log.topic, log.partition, this.#uniqueId())}`;
    const abandoned = log.abandon();
    this.#tasks.run(() => abandoned);
    try {
      disk.renameSync(log.directory, target);
    } catch (error) {
      if (!isDiskError(error)) throw error;
      this.#fail(log.logDirectory, toError(error));
      return false;
    }
    log.moved(target);
    this.#removeLater(log.logDirectory, target);
    return true;
  }

  #removeLater(logDirectory: string, path: string): void {
    this.#after(this.#options.fileDeleteDelayMs, () =>
      this.#onDisk(logDirectory, () => this.#options.host.disk.removeDirectory(path)),
    );
  }

  /** Starts the cleaner and the periodic tasks. */
  start(): void {
    this.cleaner?.start();
    const { options, every } = { options: this.#options, every: this.#every.bind(this) };
    every(FIRST_TASK_DELAY_MS, options.retentionCheckMs, () => this.deleteOldSegments());
    every(FIRST_TASK_DELAY_MS, options.flushCheckMs, () => this.#flushOld());
    every(FIRST_TASK_DELAY_MS, options.recoveryPointCheckpointMs, () => this.checkpointRecoveryPoints());
    every(FIRST_TASK_DELAY_MS, options.startOffsetCheckpointMs, () =>
      this.#save((directory) => directory.startOffsets),
    );
    every(options.highWatermarkCheckpointMs, options.highWatermarkCheckpointMs, () => this.checkpointHighWatermarks());
    every(options.producerExpirationCheckMs, options.producerExpirationCheckMs, () => {
      const wallMs = this.#context.clock.wallMs();
      for (const log of this.#allLogs()) log.expireProducers(wallMs);
      return Promise.resolve();
    });
  }

  /**
   * Applies retention to all logs. Compact-only logs lose just the segments below their start offset. Returns the
   * number of segments deleted.
   */
  async deleteOldSegments(): Promise<number> {
    let count = 0;
    const held: HeldLog[] = [];
    for (const log of this.#allLogs()) {
      const gone = await log.deleteOldSegments();
      count += gone;
      const future = await heldByFutureTimestamp(log, this.#context.clock.wallMs());
      if (future !== undefined) held.push(future);
      // Deletion renames files synchronously and all logs may be due at once, so yield to let requests run.
      if (gone > 0) await new Promise<void>((resolve) => this.#options.host.timers.soon(resolve));
    }
    if (held.length === 0) this.#retentionBlocked.end("Retention is no longer blocked");
    else this.#retentionBlocked.holds(() => heldLogsReport(held), held.map(({ partition }) => partition).join());
    return count;
  }

  async checkpointRecoveryPoints(): Promise<void> {
    await this.#save((directory) => directory.recoveryPoints);
    for (const log of this.#allLogs()) await log.pruneSnapshots();
  }

  checkpointHighWatermarks(): Promise<void> {
    return this.#save((directory) => directory.highWatermarks);
  }

  async #save(writerOf: (directory: LogDirectory) => LogDirectory["recoveryPoints"]): Promise<void> {
    for (const directory of this.#live()) {
      writerOf(directory).request();
      await writerOf(directory).settled();
    }
  }

  async #flushOld(): Promise<void> {
    for (const log of this.#allLogs()) {
      if (this.#context.clock.wallMs() - log.lastFlushMs >= log.config.flushMs) await log.flush();
    }
  }

  /** Flushes and closes all logs, and writes the clean shutdown marker in every online directory. */
  async close(): Promise<void> {
    this.#state = "closed";
    for (const timer of this.#timers) timer.cancel();
    await this.cleaner?.close();
    await Promise.all(this.#repairing.values());
    await Promise.all(
      this.#live().map((directory) => this.#onDisk(directory.path, () => this.#closeDirectory(directory))),
    );
    await this.#abandonAll();
  }

  async #closeDirectory(directory: LogDirectory): Promise<void> {
    await forEach([...this.#logsIn(directory.path)], LOG_CONCURRENCY, (log) => this.#closeLog(directory, log));
    await directory.saveCheckpoints();
    if (directory.failure === undefined) await directory.writeCleanShutdownMarker();
  }

  async #closeLog(directory: LogDirectory, log: PartitionLog): Promise<void> {
    try {
      await log.close();
    } catch (error) {
      // The first failure takes the whole directory offline, so later errors are ignored.
      if (directory.failure === undefined) throw error;
    }
  }

  /** Releases all logs and locks without writing. */
  async #abandonAll(): Promise<void> {
    for (const log of [...this.#allLogs(), ...this.#duplicates]) await log.abandon();
    await this.#tasks.settled();
    for (const condition of [this.#retentionBlocked, ...this.#directoryFailures]) condition.close();
    for (const directory of this.#directories) await directory.unlock();
  }

  // ---- loading

  #directory(path: string): LogDirectory {
    const directory = new LogDirectory({
      path,
      disk: this.#options.host.disk,
      tasks: this.#tasks,
      logs: () => this.#logsIn(path),
      onFailure: (error) => this.#fail(path, toError(error)),
    });
    directory.failure = this.#options.failed.get(path);
    return directory;
  }

  async #load(): Promise<void> {
    for (const [path, error] of this.#options.failed) this.#reportFailure(path, error);
    await Promise.all(this.#live().map((directory) => this.#onDisk(directory.path, () => directory.lock())));
    await Promise.all(
      this.#live().map((directory) => this.#onDisk(directory.path, () => this.#loadDirectory(directory))),
    );
    await this.#resolveDuplicates();
    if (this.#live().length === 0) throw this.#noDirectoryLeft();
    this.#state = "open";
  }

  async #loadDirectory(directory: LogDirectory): Promise<void> {
    const { host } = this.#options;
    const clean = await directory.hasCleanShutdownMarker();
    const checkpoints = await directory.readCheckpoints(host.log);
    const entries = await host.disk.readDirectory(directory.path);
    const names = entries.filter((entry) => entry.kind === "directory").map((entry) => entry.name);
    if (names.length > 0)
      host.log.info(clean ? "Loading logs after a clean shutdown" : "Recovering logs after an unclean shutdown", {
        directory: directory.path,
        logs: names.length,
      });
    const waiting = names.toSorted();
    const recoveries = new Slots(this.#options.recoveriesPerDirectory);
    const loadNext = async (): Promise<void> => {
      for (let name = waiting.pop(); name !== undefined && directory.failure === undefined; name = waiting.pop()) {
        const found = parsePartitionDirectory(name, directory.path);
        if (found.kind === "delete") {
          this.#removeLater(directory.path, `${directory.path}/${name}`);
          continue;
        }
        // Loading is mostly synchronous, and the ZooKeeper session needs its heartbeats meanwhile.
        await new Promise<void>((resolve) => host.timers.soon(resolve));
        const key = partitionName(found.topic, found.partition);
        const log = await this.#open({
          topic: found.topic,
          partition: found.partition,
          logDirectory: directory.path,
          name,
          clean,
          recoveries,
          recoveryPoint: checkpoints.recoveryPoints.get(key) ?? 0,
          startOffset: checkpoints.startOffsets.get(key) ?? 0,
          highWatermark: checkpoints.highWatermarks.get(key) ?? 0,
        });
        // An I/O error in another log may have taken the directory offline in the meantime.
        if (directory.failure !== undefined) return log.abandon();
        this.#add(found.kind === "future" ? this.#futureLogs : this.#logs, log);
      }
    };
    await Promise.all(
      Array.from({ length: Math.max(LOG_CONCURRENCY, this.#options.recoveriesPerDirectory) }, () =>
        this.#onDisk(directory.path, loadNext),
      ),
    );
    if (directory.failure !== undefined) return;
    const duplicates = this.#duplicates.filter((log) => log.logDirectory === directory.path);
    const logs = new Map([...this.#logsIn(directory.path), ...duplicates].map((log) => [log.name, log]));
    await directory.pruneCleanerOffsets(logs);
    // Drop entries left by an interrupted deletion, so that a recreated log does not inherit the old offsets.
    if (Object.values(checkpoints).some((offsets) => [...offsets.keys()].some((name) => !logs.has(name))))
      await directory.saveCheckpoints();
    await directory.removeCleanShutdownMarker();
  }

  #add(logs: Map<string, PartitionLog>, log: PartitionLog): void {
    const other = logs.get(log.name);
    this.#watchTruncation(log);
    if (other === undefined) logs.set(log.name, log);
    else if (logs === this.#logs) this.#duplicates.push(log);
    else throw duplicateError(log, other);
  }

  /** Completes or repeats the moves that were interrupted between their two renames. */
  async #resolveDuplicates(): Promise<void> {
    for (const log of this.#duplicates) {
      const other = this.#logs.get(log.name);
      if (this.#directoryOf(log)?.failure !== undefined) await log.abandon();
      else if (other === undefined) this.#logs.set(log.name, log);
      else {
        const move = await interruptedMove(this.#context.disk, log, other, (one) => this.#damage.get(one));
        if (move === undefined) throw duplicateError(log, other);
        const [kept, dropped] = move.keepsMoved ? [move.moved, move.old] : [move.old, move.moved];
        this.#context.log.info("Resolving an interrupted move", { partition: log.name, kept: kept.directory });
        this.#logs.set(log.name, kept);
        if (!move.keepsMoved && !this.#futureLogs.has(log.name))
          await this.createFuture(log.topic, log.partition, dropped.logDirectory);
        await this.#supersede(dropped, kept);
      }
    }
    this.#duplicates.length = 0;
  }

  // ---- failures

  #live(): LogDirectory[] {
    return this.#directories.filter((directory) => directory.failure === undefined);
  }

  *#allLogs(): Iterable<PartitionLog> {
    yield* this.#logs.values();
    yield* this.#futureLogs.values();
  }

  *#logsIn(path: string): Iterable<PartitionLog> {
    for (const log of this.#allLogs()) if (log.logDirectory === path) yield log;
  }

  /** Runs `task`. An I/O error takes the directory offline; other errors propagate. */
  async #onDisk(path: string, task: () => Promise<void>): Promise<void> {
    try {
      await task();
    } catch (error) {
      if (!isDiskError(error)) throw error;
      this.#fail(path, toError(error));
    }
  }

  #fail(path: string, error: Error): void {
    const directory = this.#directories.find((one) => one.path === path);
    if (directory === undefined || directory.failure !== undefined) return;
    directory.failure = error;
    this.#reportFailure(path, error);
    const gone = [...this.#logsIn(path)];
    // A replica whose future log is lost stays where it is.
    const offline = gone.filter((log) => this.#logs.get(log.name) === log).map((log) => log.name);
    for (const logs of [this.#logs, this.#futureLogs])
      for (const log of gone) if (logs.get(log.name) === log) logs.delete(log.name);
    for (const log of gone) {
      const abandoned = log.abandon();
      this.#tasks.run(() => abandoned);
    }
    this.#tasks.run(() => directory.unlock());
    if (this.#state !== "open") return;
    this.#options.onDirectoryFailed(path, error, offline);
    if (this.#live().length === 0) this.#options.host.fail(this.#noDirectoryLeft());
  }

  #reportFailure(path: string, error: Error): void {
    const { host } = this.#options;
    const condition = new Condition(host, host.log, { level: "error", lasting: true });
    this.#directoryFailures.push(condition);
    condition.holds(() => ({
      message: "Log directory failed; its logs are offline until the broker restarts",
      reason: plainMessage(error),
      action: "Fix the cause and restart the broker",
      fields: { directory: path },
    }));
    if (this.#state === "closed") condition.close();
  }

  #noDirectoryLeft(): OperationalError {
    const reasons = this.#directories.map(
      (directory) => `${directory.path}: ${directory.failure === undefined ? "" : plainMessage(directory.failure)}`,
    );
    return new OperationalError(
      "ERR_NO_LOG_DIRECTORY",
      `all log directories have failed. ${reasons.join("; ")}. ` +
        "Fix the cause and restart the broker; no acknowledged records are lost",
    );
  }

  // ---- timers

  #after(delayMs: number, task: () => Promise<void>): void {
    const timer = this.#options.host.timers.after(Math.min(delayMs, DELAY_MS_MAX), () => {
      this.#timers.delete(timer);
      if (this.#state !== "closed") this.#tasks.run(task);
    });
    this.#timers.add(timer);
  }

  #every(firstMs: number, periodMs: number, task: () => Promise<unknown>): void {
    if (periodMs >= DELAY_MS_MAX) return;
    this.#after(firstMs, async () => {
      await task();
      if (this.#state !== "closed") this.#every(periodMs, periodMs, task);
    });
  }
}

function duplicateError(log: PartitionLog, other: PartitionLog): OperationalError {
  return new OperationalError(
    "ERR_DUPLICATE_LOG",
    `${log.directory} and ${other.directory} contain the same partition, possibly because a directory failed ` +
      "while the log was being moved. Remove the one that you know to be older",
  );
}

/** True for I/O errors and corrupt checkpoints, false for operator errors such as a stray directory. */
function isDiskError(error: unknown): boolean {
  const code = errorCode(error);
  return (
    !(error instanceof AssertionFailure) &&
    code !== undefined &&
    (code === "ERR_CHECKPOINT" || !code.startsWith("ERR_"))
  );
}
