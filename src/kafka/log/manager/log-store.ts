import { StatePool } from "../../../host/state-limits.ts";
import type { Boot } from "../../../host/boot.ts";
import type { Timer } from "../../../host/clock.ts";
import { Condition } from "../../../host/condition.ts";
import { errorCode, isSystemError, OperationalError, plainMessage, toError } from "../../../lib/error.ts";
import { Slots } from "../../../lib/async/slots.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import { LogCleaner } from "../cleaner/cleaner.ts";
import type { ActiveLog } from "../files/active-list.ts";
import { LogDirectory } from "../files/log-directory.ts";
import { deletedDirectoryName, futureDirectoryName, partitionName } from "../files/names.ts";
import type { LogContext } from "../log-context.ts";
import { ActiveLogs } from "../append/active-logs.ts";
import { Writeback } from "../append/writeback.ts";
import { LogLatencies } from "../log-latencies.ts";
import type { PartitionLog } from "../log.ts";
import { ProducerMemory } from "../producers/producer-memory.ts";
import { TailBudget } from "../read/tail-cache.ts";
import { createLog } from "../create-log.ts";
import { openLog, type OpenLogOptions } from "../recovery/open-log.ts";
import { SegmentCache } from "../segments/segment-cache.ts";
import { SetAsideStore } from "../set-aside/set-aside-store.ts";
import { RecordWork } from "../work/record-work.ts";
import { LogMap } from "./log-map.ts";
import { DELAY_MS_MAX, type LogManagerOptions } from "./options.ts";

const UNIQUE_ID_BYTES = 16;

/** A broker's log directories and the logs in them. It is the state that the other files of this folder share. */
export class LogStore {
  readonly options: LogManagerOptions;
  readonly context: LogContext;
  readonly tasks: TaskGroup;
  readonly directories: readonly LogDirectory[];
  /** By partition name, like the next two. */
  readonly current = new LogMap();
  /** Future replicas: copies that will replace a log in another directory. */
  readonly futures = new LogMap();
  /** Repair steps in progress, during which the log is closed, and the last steps of moves. */
  readonly busy = new Map<string, Promise<unknown>>();
  /**
   * The partitions whose logs were loaded and that the controller has not assigned yet. They may belong to a topic that
   * ZooKeeper lacks, so the configs for their retention and compaction are unknown.
   */
  readonly unconfirmed = new Set<string>();
  readonly setAside: SetAsideStore;
  /** Undefined if compaction is disabled. */
  readonly cleaner: LogCleaner | undefined;
  /** While `loading`, directory failures do not call `onDirectoryFailed`; they are visible once loading has ended. */
  state: "loading" | "open" | "closed" = "loading";
  readonly #timers = new Set<Timer>();
  /** The directories of deleted logs that await removal, each with its log directory. */
  readonly #deleted = new Map<string, string>();
  readonly #directoryFailures: Condition[] = [];

  constructor(options: LogManagerOptions, boot: Boot) {
    const { host } = options;
    this.options = options;
    this.tasks = new TaskGroup((error) => host.fail(error));
    this.directories = options.directories.map((path) => this.#directory(path, boot));
    for (const [path, error] of options.failed) this.#reportFailure(path, error);
    this.setAside = new SetAsideStore(host, options.setAsideBytesMax);
    const synced = this.directories.filter(({ path }) => host.disk.needsSync?.(path) !== false);
    this.context = {
      clock: host.clock,
      timers: host.timers,
      scheduler: host.scheduler,
      disk: host.disk,
      random: host.random,
      log: host.log,
      tasks: this.tasks,
      buffers: options.host.buffers,
      tails: new TailBudget(options.tailBytesMax, options.host.buffers),
      epochWrites: new Slots(1),
      writeback: new Writeback(host.clock, this.tasks, options.writeback),
      cache: new SegmentCache(options.openSegmentBytesMax, this.tasks),
      work: new RecordWork(host),
      times: new LogLatencies(),
      setAside: this.setAside,
      producers: options.producers ?? new ProducerMemory(host, new StatePool(host), Infinity),
      verifiedForMs: options.verifiedForMs,
      reserves: new Map(this.directories.map(({ path, reserve }) => [path, reserve])),
      activeLogs: new Map(synced.map((directory) => [directory.path, this.#activeLogsIn(directory)])),
      saveCheckpoints: async (path) => this.directories.find((one) => one.path === path)?.saveCheckpoints(),
      onIoError: (path, error) => this.fail(path, error),
    };
    this.cleaner =
      options.cleaner === undefined
        ? undefined
        : new LogCleaner({
            host,
            logs: () => this.#compactedLogs(),
            firstDirty: (log) => this.directoryOf(log)?.cleanerOffsets.get(log.name),
            setFirstDirty: (log, offset) => this.setCleanerOffset(log, offset),
            cleanerConfig: options.cleaner,
          });
  }

  #directory(path: string, boot: Boot): LogDirectory {
    const directory = new LogDirectory({
      path,
      boot,
      reserveBytes: this.options.reserveBytes,
      disk: this.options.host.disk,
      scheduler: this.options.host.scheduler,
      tasks: this.tasks,
      logs: () => this.logsIn(path),
      onFailure: (error) => this.fail(path, toError(error)),
    });
    directory.failure = this.options.failed.get(path);
    return directory;
  }

  #activeLogsIn(directory: LogDirectory): ActiveLogs {
    const { host, syncPauseMs } = this.options;
    const saveList = async (logs: readonly ActiveLog[]): Promise<void> => {
      if (directory.failure === undefined) await this.onDisk(directory.path, () => directory.activeList.write(logs));
    };
    return new ActiveLogs({
      clock: host.clock,
      timers: host.timers,
      tasks: this.tasks,
      pauseMs: syncPauseMs,
      saveList,
    });
  }

  live(): LogDirectory[] {
    return this.directories.filter((directory) => directory.failure === undefined);
  }

  *all(): Iterable<PartitionLog> {
    yield* this.current.values();
    yield* this.futures.values();
  }

  logsIn(path: string): PartitionLog[] {
    return [...this.current.values(), ...this.futures.values()].filter((log) => log.logDirectory === path);
  }

  countIn(path: string): number {
    return this.current.countIn(path) + this.futures.countIn(path);
  }

  directoryOf(log: PartitionLog): LogDirectory | undefined {
    return this.directories.find((one) => one.path === log.logDirectory);
  }

  // ---- opening and closing

  /**
   * Registers the log synchronously. Its directory entry is made durable before anything is written, because a crash
   * could otherwise bring back a deleted log of the same name.
   */
  async createIn(
    directory: LogDirectory,
    topic: string,
    partition: number,
    isFuture = false,
  ): Promise<PartitionLog | undefined> {
    const name = isFuture ? futureDirectoryName(topic, partition, this.#uniqueId()) : partitionName(topic, partition);
    try {
      const log = createLog(this.context, {
        topic,
        partition,
        logDirectory: directory.path,
        name,
        config: this.options.configOf(topic),
      });
      (isFuture ? this.futures : this.current).set(log.name, this.watchTruncation(log));
      await directory.syncEntries();
      return log;
    } catch (error) {
      if (!isDiskError(error)) throw error;
      this.fail(directory.path, toError(error));
      return undefined;
    }
  }

  open(options: Omit<OpenLogOptions, "config">): Promise<PartitionLog> {
    const config = this.options.configOf(options.topic);
    const { cleanerOffsets } = this.directories.find((one) => one.path === options.logDirectory) ?? {};
    const cleanerOffset = cleanerOffsets?.get(options.name);
    return openLog(this.context, { config, cleanerOffset, ...options });
  }

  /** Unregisters the partition's logs. They must not be `busy`. */
  take(name: string): { current: PartitionLog | undefined; future: PartitionLog | undefined } {
    const found = { current: this.current.get(name), future: this.futures.get(name) };
    this.futures.delete(name);
    this.current.delete(name);
    this.unconfirmed.delete(name);
    this.cleaner?.abort(name);
    return found;
  }

  /** Deletes a log that is no longer registered. Resolves with false if the disk failed. */
  async discard(log: PartitionLog): Promise<boolean> {
    const isMarked = this.markDeleted(log);
    return (await this.forget([log])).length === 0 && isMarked;
  }

  /** Makes it durable that the logs' directories are gone, and drops their checkpoints. Returns those whose disk failed. */
  async forget(logs: readonly PartitionLog[]): Promise<PartitionLog[]> {
    const directories = new Set(logs.flatMap((log) => this.directoryOf(log) ?? []));
    await Promise.all(
      Array.from(directories, (directory) => {
        for (const log of logs)
          if (log.logDirectory === directory.path && directory.cleanerOffsets.delete(log.name))
            directory.cleanerCheckpoint.request();
        return Promise.all([this.onDisk(directory.path, () => directory.syncEntries()), directory.saveCheckpoints()]);
      }),
    );
    return logs.filter((log) => this.directoryOf(log)?.failure !== undefined);
  }

  #uniqueId(): string {
    return this.options.host.random.bytes(UNIQUE_ID_BYTES).toString("hex");
  }

  /** The first step of `discard`: renames the directory. False if the disk failed. */
  markDeleted(log: PartitionLog): boolean {
    const { disk } = this.options.host;
    const target = `${log.logDirectory}/${deletedDirectoryName(log.topic, log.partition, this.#uniqueId())}`;
    const abandoned = log.abandon();
    this.tasks.run(() => abandoned);
    try {
      disk.renameSync(log.directory, target);
    } catch (error) {
      if (!isDiskError(error)) throw error;
      this.fail(log.logDirectory, toError(error));
      return false;
    }
    log.moved(target);
    this.removeLater(log.logDirectory, target);
    return true;
  }

  removeLater(logDirectory: string, path: string): void {
    this.#deleted.set(path, logDirectory);
    this.after(this.options.fileDeleteDelayMs, () => this.#remove(logDirectory, path));
  }

  /** Removes the deleted logs and segments of a log directory without waiting for their delays. */
  removeDeleted(logDirectory: string): void {
    if (this.state === "closed") return;
    for (const [path, place] of this.#deleted)
      if (place === logDirectory) this.tasks.run(() => this.#remove(place, path));
    for (const log of this.logsIn(logDirectory)) if (log.isIdle) log.removeDeleted();
  }

  async #remove(logDirectory: string, path: string): Promise<void> {
    if (!this.#deleted.delete(path)) return;
    const { disk } = this.options.host;
    const remove = async (): Promise<void> => {
      // The next start removes what is left.
      if (this.state !== "closed") await this.onDisk(logDirectory, () => disk.removeDirectory(path));
    };
    await (disk.background?.remove(path, Infinity, remove) ?? remove());
  }

  async closeLog(directory: LogDirectory, log: PartitionLog): Promise<void> {
    try {
      await log.close();
    } catch (error) {
      // The first failure takes the whole directory offline, so later errors are ignored.
      if (directory.failure === undefined) throw error;
    }
  }

  /** Cancels the timers, and waits for the work that changes logs in the background. */
  async stop(): Promise<void> {
    this.state = "closed";
    for (const timer of this.#timers) timer.cancel();
    await Promise.all(Array.from(this.context.activeLogs?.values() ?? [], (active) => active.close()));
    await this.cleaner?.close();
    await Promise.all(this.busy.values());
  }

  /** Releases all logs and locks without writing. */
  async abandon(): Promise<void> {
    await this.context.scheduler.background().forEach(Array.from(this.all()), (log) => log.abandon());
    await this.tasks.settled();
    this.setAside.close();
    for (const condition of this.#directoryFailures) condition.close();
    for (const directory of this.directories) await directory.unlock();
  }

  // ---- compaction

  *#compactedLogs(): Iterable<PartitionLog> {
    for (const log of this.current.values()) {
      if (log.damage !== undefined || this.busy.has(log.name) || this.futures.has(log.name)) continue;
      if (log.config.cleanupPolicy.includes("compact") && !this.unconfirmed.has(log.name)) yield log;
    }
  }

  setCleanerOffset(log: PartitionLog, offset: number): void {
    const directory = this.directoryOf(log);
    if (this.current.get(log.name) !== log || directory === undefined) return;
    directory.cleanerOffsets.set(log.name, offset);
    directory.cleanerCheckpoint.request();
  }

  /** Moves the cleaner offset back on truncation, because records appended afterwards have not been compacted. */
  watchTruncation(log: PartitionLog): PartitionLog {
    log.onTruncated = (activeBase) => {
      const movesBack = (this.cleanerOffsetOf(log) ?? 0) > activeBase;
      if (movesBack) this.setCleanerOffset(log, activeBase);
      return movesBack;
    };
    return log;
  }

  cleanerOffsetOf(log: PartitionLog): number | undefined {
    return this.directoryOf(log)?.cleanerOffsets.get(log.name);
  }

  // ---- failures

  /** Runs `task`. An I/O error takes the directory offline; other errors propagate. */
  async onDisk(path: string, task: () => Promise<void>): Promise<void> {
    try {
      await task();
    } catch (error) {
      if (!isDiskError(error)) throw error;
      this.fail(path, toError(error));
    }
  }

  fail(path: string, error: Error): void {
    const directory = this.directories.find((one) => one.path === path);
    if (directory === undefined || directory.failure !== undefined) return;
    directory.failure = error;
    this.#reportFailure(path, error);
    const gone = this.logsIn(path);
    // A replica whose future log is lost stays where it is.
    const offline = gone.filter((log) => this.current.get(log.name) === log).map((log) => log.name);
    for (const logs of [this.current, this.futures])
      for (const log of gone) if (logs.get(log.name) === log) logs.delete(log.name);
    for (const log of gone) log.retire();
    this.tasks.run(async () => void (await this.context.scheduler.background().map(gone, (log) => log.abandon())));
    this.tasks.run(() => directory.unlock());
    if (this.state !== "open") return;
    this.options.onDirectoryFailed(path, error, offline);
    if (this.live().length === 0) this.options.host.fail(this.noDirectoryLeft());
  }

  #reportFailure(path: string, error: Error): void {
    const { host } = this.options;
    const condition = new Condition(host, host.log, { level: "error", lasting: true });
    this.#directoryFailures.push(condition);
    condition.holds(() => ({
      message: "Log directory failed; its logs are offline until the broker restarts",
      reason: plainMessage(error),
      action: "Fix the cause and restart the broker",
      fields: { directory: path },
    }));
    if (this.state === "closed") condition.close();
  }

  noDirectoryLeft(): OperationalError {
    const reasons = this.directories.map(
      (directory) => `${directory.path}: ${directory.failure === undefined ? "" : plainMessage(directory.failure)}`,
    );
    return new OperationalError(
      "ERR_NO_LOG_DIRECTORY",
      `all log directories have failed. ${reasons.join("; ")}. ` +
        "Fix the cause and restart the broker; no acknowledged records are lost",
    );
  }

  // ---- timers

  after(delayMs: number, task: () => Promise<void>): void {
    const timer = this.options.host.timers.after(Math.min(delayMs, DELAY_MS_MAX), () => {
      this.#timers.delete(timer);
      if (this.state !== "closed") this.tasks.run(task);
    });
    this.#timers.add(timer);
  }
}

/** True for I/O errors and corrupt checkpoints, false for operator errors such as a stray directory. */
export function isDiskError(error: unknown): boolean {
  return isSystemError(error) || errorCode(error) === "ERR_CHECKPOINT";
}
