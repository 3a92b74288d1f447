import { OperationalError } from "../../../lib/error.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { Slots } from "../../../lib/async/slots.ts";
import { maxOf } from "../../../lib/collections/lists.ts";
import type { LogCleaner } from "../cleaner/cleaner.ts";
import type { LogDirectory } from "../files/log-directory.ts";
import { partitionName } from "../files/names.ts";
import type { LogLatencies } from "../log-latencies.ts";
import type { PartitionLog } from "../log.ts";
import type { ProducerMemory } from "../producers/producer-memory.ts";
import { repairLog, type LogRepair } from "../recovery/repair-log.ts";
import type { ScanOptions } from "../segments/scan.ts";
import type { SetAsideEntry } from "../set-aside/entry.ts";
import type { RecordWork } from "../work/record-work.ts";
import { Assignments } from "./assignments.ts";
import { FutureLogs } from "./future-logs.ts";
import { loadLogs } from "./loading.ts";
import { LogStore } from "./log-store.ts";
import { Maintenance } from "./maintenance.ts";
import { LOG_CONCURRENCY, type LogManagerOptions } from "./options.ts";

/** Beyond this many preferred directories, the oldest is forgotten. */
const PREFERENCES_MAX = 100_000;
/** What the scheduler counts for deleting a log, which renames a directory. */
const DELETION_ITEMS = 5;

/** A broker's logs, as its other parts see them: finds, creates, repairs and deletes them. Source: kafka.log.LogManager. */
export class LogManager {
  readonly assignments: Assignments;
  readonly futures: FutureLogs;
  readonly maintenance: Maintenance;
  readonly times: LogLatencies;
  /** Undefined if compaction is disabled. */
  readonly cleaner: LogCleaner | undefined;
  readonly #store: LogStore;
  /** The log directories requested for replicas that do not exist yet, by partition name. */
  readonly #preferred = new Map<string, string>();

  private constructor(store: LogStore, futures: FutureLogs) {
    this.#store = store;
    this.assignments = new Assignments(store);
    this.futures = futures;
    this.maintenance = new Maintenance(store);
    this.times = store.context.times;
    this.cleaner = store.cleaner;
  }

  /**
   * Locks the directories and loads all logs. Rejects if a directory is in use (ERR_LOG_DIRECTORY_LOCKED), if it has
   * unexpected contents (ERR_LOG_DIRECTORY_NAME, ERR_DUPLICATE_LOG), or if all directories fail
   * (ERR_NO_LOG_DIRECTORY).
   */
  static async open(options: LogManagerOptions): Promise<LogManager> {
    const store = new LogStore(options, await options.host.boot());
    const futures = new FutureLogs(store);
    await loadLogs(store, futures);
    const manager = new LogManager(store, futures);
    await manager.maintenance.checkSpace();
    return manager;
  }

  get(topic: string, partition: number): PartitionLog | undefined {
    return this.#store.current.get(partitionName(topic, partition));
  }

  get producers(): ProducerMemory {
    return this.#store.context.producers;
  }

  get work(): RecordWork {
    return this.#store.context.work;
  }

  /** The age of the oldest write that a power cut could take. */
  get oldestUnsyncedMs(): number {
    return maxOf(
      Array.from(this.#store.context.activeLogs?.values() ?? [], (active) => active.oldestUnsyncedMs),
      0,
    );
  }

  /** The records that were set aside and wait for an operator. */
  get setAside(): readonly SetAsideEntry[] {
    return this.#store.setAside.waiting;
  }

  get logs(): Iterable<PartitionLog> {
    return this.#store.current.values();
  }

  get futureLogs(): Iterable<PartitionLog> {
    return this.#store.futures.values();
  }

  /** Every configured directory, with its error if it is offline. */
  get directories(): readonly Readonly<Pick<LogDirectory, "path" | "failure" | "reserve">>[] {
    return this.#store.directories;
  }

  /**
   * Returns the partition's log, creating it if necessary in its preferred directory or the one with the fewest logs.
   * Rejects with ERR_LOG_STORAGE if no directory is usable, or if the log should already exist (`isNew` is false) and
   * may be in an offline directory.
   */
  async getOrCreate(topic: string, partition: number, isNew = true): Promise<PartitionLog> {
    const name = partitionName(topic, partition);
    const existing = this.#store.current.get(name);
    if (existing !== undefined) return existing;
    const live = this.#store.live();
    if (!isNew && live.length < this.#store.directories.length) {
      throw new OperationalError(
        "ERR_LOG_STORAGE",
        `The log of ${name} may be in an offline log directory. Fix the disk and restart the broker`,
      );
    }
    const preferred = live.filter(({ path }) => path === this.#preferred.get(name));
    this.#preferred.delete(name);
    for (const directory of new Set([...preferred, ...(live.length === 1 ? live : this.#fewestFirst(live))])) {
      const log = await this.#store.createIn(directory, topic, partition);
      if (log !== undefined) return log;
    }
    throw new OperationalError("ERR_LOG_STORAGE", `No log directory is available for ${name}`);
  }

  /** Full directories come last. */
  #fewestFirst(directories: readonly LogDirectory[]): readonly LogDirectory[] {
    return directories.toSorted(
      (a, b) => Number(a.reserve.isFull) - Number(b.reserve.isFull) || this.countIn(a.path) - this.countIn(b.path),
    );
  }

  /** The logs in a log directory, including future ones. */
  countIn(path: string): number {
    return this.#store.countIn(path);
  }

  /** Chooses the directory for a log that is yet to be created. The choice does not survive a restart. */
  prefer(name: string, path: string): void {
    this.#preferred.delete(name);
    this.#preferred.set(name, path);
    const [oldest] = this.#preferred.keys();
    if (oldest !== undefined && this.#preferred.size > PREFERENCES_MAX) this.#preferred.delete(oldest);
  }

  /**
   * Takes the partition's logs out of service immediately; their files are removed later. Resolves once the deletion is
   * durable and no checkpoint lists the partition. Resolves with false if the disk failed or the logs are being
   * closed, in which case a log may reappear at the next startup.
   */
  async delete(topic: string, partition: number): Promise<boolean> {
    return (await this.deleteAll([partitionName(topic, partition)])).size === 0;
  }

  /**
   * Like `delete`, for partitions by name, but it rewrites each checkpoint only once. They must not be created again
   * meanwhile. Resolves with those that failed.
   */
  async deleteAll(names: readonly string[]): Promise<Set<string>> {
    const store = this.#store;
    const pace = store.context.scheduler.background();
    // A log that is not found below has gone offline with its directory.
    const failed = new Set(names.filter((name) => store.current.has(name)));
    const deleted: PartitionLog[] = [];
    for (const name of names) {
      if (pace.spend(DELETION_ITEMS)) await pace.pause();
      while (store.busy.has(name)) await store.busy.get(name);
      if (store.state === "closed") break;
      const { future, current } = store.take(name);
      if (current !== undefined) failed.delete(name);
      for (const log of [future, current].filter((one) => one !== undefined)) {
        if (!store.markDeleted(log)) failed.add(name);
        deleted.push(log);
      }
    }
    // The directories may be unlocked already. The next start drops the checkpoints' entries.
    if (store.state === "closed") return new Set(names);
    for (const { name } of await store.forget(deleted)) failed.add(name);
    await this.#forgetMissingLogs(new Set(names));
    return failed;
  }

  /** Reloads the config of one topic's logs, or of all logs. */
  reconfigure(topic?: string): void {
    const { current, futures, options } = this.#store;
    for (const logs of [current, futures])
      for (const log of topic === undefined ? logs.values() : logs.ofTopic(topic))
        log.config = options.configOf(log.topic);
  }

  /** Whether a power cut explains that the partition has no log: it came before the log's first checkpoint. */
  mayBeUnflushed(name: string): boolean {
    return this.#store.directories.every(({ beforeCrash }) => beforeCrash && (beforeCrash.get(name) ?? 0) === 0);
  }

  get hasMissingLogs(): boolean {
    return this.#store.directories.some(({ missingLogs }) => missingLogs.size > 0);
  }

  /** Whether a checkpoint showed at the start that the partition had records, although its log was gone. */
  wasRemoved(name: string): boolean {
    return this.#store.directories.some(({ missingLogs }) => missingLogs.has(name));
  }

  /** Call once the logs that replace the missing ones are marked. */
  async forgetMissingLogs(): Promise<void> {
    // With a directory offline, no log is created in place of a missing one.
    if (this.#store.live().length === this.#store.directories.length) await this.#forgetMissingLogs();
  }

  async #forgetMissingLogs(names?: ReadonlySet<string>): Promise<void> {
    const store = this.#store;
    for (const directory of store.live().filter(({ missingLogs }) => missingLogs.size > 0))
      if (store.state !== "closed") await store.onDisk(directory.path, () => directory.forgetMissingLogs(names));
  }

  /** False does not prove that the log was never compacted. */
  isCompacted(log: PartitionLog): boolean {
    return log.config.cleanupPolicy.includes("compact") || this.#store.cleanerOffsetOf(log) !== undefined;
  }

  /**
   * Closes the log, applies one step of a repair to its files, and returns the log that replaces it. Returns undefined
   * if the log was deleted or its directory has failed.
   */
  async repair(log: PartitionLog, repair: LogRepair, pace?: ScanOptions["pace"]): Promise<PartitionLog | undefined> {
    if (this.#store.busy.has(log.name)) await this.#store.busy.get(log.name);
    const directory = this.#store.directoryOf(log);
    if (this.#store.current.get(log.name) !== log || directory === undefined || this.#store.state === "closed")
      return undefined;
    const step = this.#store.onDisk(directory.path, () => this.#reload(directory, log, repair, pace));
    this.#store.busy.set(log.name, step);
    await step.finally(() => this.#store.busy.delete(log.name));
    return this.#store.current.get(log.name);
  }

  async #reload(
    directory: LogDirectory,
    old: PartitionLog,
    repair: LogRepair,
    pace: ScanOptions["pace"],
  ): Promise<void> {
    this.#store.cleaner?.abort(old.name);
    await this.#store.closeLog(directory, old);
    if (directory.failure !== undefined) return;
    const log = await this.#store.open({
      topic: old.topic,
      partition: old.partition,
      logDirectory: directory.path,
      name: old.name,
      clean: true,
      recoveries: new Slots(1),
      recoveryPoint: old.endOffset,
      highWatermark: old.highWatermark,
      missingSegments: old.missingSegments,
      pace,
      ...(await repairLog(this.#store.context, old, repair)),
    });
    if (this.#store.current.get(old.name) !== old) return log.abandon();
    log.config = this.#store.options.configOf(log.topic);
    this.#store.current.set(log.name, this.#store.watchTruncation(log));
    // Records from another replica may be superseded here, so the whole log must be compacted again.
    log.onTruncated?.(log.startOffset);
    // A repair may have shortened the log, and a stale recovery point would mark the next writes as flushed.
    await directory.saveCheckpoints();
  }

  /** Flushes and closes all logs, and writes the clean shutdown marker in every online directory. */
  async close(): Promise<void> {
    this.maintenance.close();
    await this.#store.stop();
    await Promise.all(
      this.#store.live().map((directory) => this.#store.onDisk(directory.path, () => this.#closeDirectory(directory))),
    );
    await this.#store.abandon();
  }

  async #closeDirectory(directory: LogDirectory): Promise<void> {
    const pace = this.#store.context.scheduler.background();
    await forEach(this.#store.logsIn(directory.path), LOG_CONCURRENCY, async (log) => {
      await this.#store.closeLog(directory, log);
      await pace.step();
    });
    await directory.saveCheckpoints();
    if (directory.failure === undefined) await directory.writeCleanShutdownMarker();
  }
}
