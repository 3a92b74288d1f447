import { nextTurn } from "../../../host/wait.ts";
import { OperationalError } from "../../../lib/error.ts";
import { Slots } from "../../../lib/async/slots.ts";
import type { LogDirectory } from "../files/log-directory.ts";
import { HIGH_WATERMARK_FILE, isLaterKafkaDirectory, parsePartitionDirectory, partitionName } from "../files/names.ts";
import type { PartitionLog } from "../log.ts";
import { isSetAsideDirectory } from "../set-aside/entry.ts";
import type { FutureLogs } from "./future-logs.ts";
import { interruptedMove } from "./interrupted-move.ts";
import type { LogStore } from "./log-store.ts";
import { LOG_CONCURRENCY } from "./options.ts";

/** Locks the directories and loads their logs into the store. Releases everything if that fails. */
export async function loadLogs(store: LogStore, futures: FutureLogs): Promise<void> {
  const loader = new DirectoryLoader(store, futures);
  try {
    await loader.load();
  } catch (error) {
    for (const log of loader.duplicates) await log.abandon();
    await store.abandon();
    throw error;
  }
}

class DirectoryLoader {
  /** Second logs of a partition, which an interrupted move may explain. */
  readonly duplicates: PartitionLog[] = [];
  readonly #store: LogStore;
  readonly #futures: FutureLogs;

  constructor(store: LogStore, futures: FutureLogs) {
    this.#store = store;
    this.#futures = futures;
  }

  async load(): Promise<void> {
    await Promise.all(
      this.#store.live().map((directory) => this.#store.onDisk(directory.path, () => directory.lock())),
    );
    await Promise.all(
      this.#store.live().map((directory) => this.#store.onDisk(directory.path, () => this.#loadDirectory(directory))),
    );
    await this.#resolveDuplicates();
    if (this.#store.live().length === 0) throw this.#store.noDirectoryLeft();
    this.#store.state = "open";
  }

  async #loadDirectory(directory: LogDirectory): Promise<void> {
    const { host } = this.#store.options;
    const clean = await directory.hasCleanShutdownMarker();
    const checkpoints = await directory.readCheckpoints(host.log);
    const doubtOf = clean ? undefined : await directory.activeList.readDoubts();
    const entries = await host.disk.readDirectory(directory.path);
    const all = entries.filter((entry) => entry.kind === "directory").map((entry) => entry.name);
    const names = all.filter((name) => !isSetAsideDirectory(name) && !isLaterKafkaDirectory(name));
    for (const name of all.filter(isSetAsideDirectory)) await this.#store.setAside.load(`${directory.path}/${name}`);
    if (!clean && (names.length > 0 || entries.some(({ name }) => name === HIGH_WATERMARK_FILE)))
      directory.beforeCrash = checkpoints.highWatermarks;
    if (names.length > 0)
      host.log.info(clean ? "Loading logs after a clean shutdown" : "Recovering logs after an unclean shutdown", {
        directory: directory.path,
        logs: names.length,
      });
    const waiting = names.toSorted();
    const recoveries = new Slots(this.#store.options.recoveriesPerDirectory);
    const loadNext = async (): Promise<void> => {
      for (let name = waiting.pop(); name !== undefined && directory.failure === undefined; name = waiting.pop()) {
        const found = parsePartitionDirectory(name, directory.path);
        if (found.kind === "delete") {
          this.#store.removeLater(directory.path, `${directory.path}/${name}`);
          continue;
        }
        const key = partitionName(found.topic, found.partition);
        const options = {
          topic: found.topic,
          partition: found.partition,
          logDirectory: directory.path,
          name,
          clean,
          doubtedFrom: found.kind === "current" ? doubtOf?.(key) : undefined,
          recoveries,
          recoveryPoint: checkpoints.recoveryPoints.get(key) ?? 0,
          startOffset: checkpoints.startOffsets.get(key) ?? 0,
          highWatermark: checkpoints.highWatermarks.get(key) ?? 0,
        };
        // A load reads synchronously, and the ZooKeeper session needs its heartbeats meanwhile.
        await nextTurn(host.timers);
        const log = await this.#store.open(options);
        // An I/O error in another log may have taken the directory offline in the meantime.
        if (directory.failure !== undefined) return log.abandon();
        this.#add(found.kind === "future" ? this.#store.futures : this.#store.current, log);
      }
    };
    await Promise.all(
      Array.from({ length: Math.max(LOG_CONCURRENCY, this.#store.options.recoveriesPerDirectory) }, () =>
        this.#store.onDisk(directory.path, loadNext),
      ),
    );
    if (directory.failure !== undefined) return;
    const duplicates = this.duplicates.filter((log) => log.logDirectory === directory.path);
    const logs = new Map([...this.#store.logsIn(directory.path), ...duplicates].map((log) => [log.name, log]));
    await directory.pruneCleanerOffsets(logs);
    const missing = [...checkpoints.highWatermarks].filter(([name, offset]) => offset > 0 && !logs.has(name));
    await directory.noteMissingLogs(missing.map(([name]) => name));
    // Drop entries left by an interrupted deletion, so that a recreated log does not inherit the old offsets.
    if (Object.values(checkpoints).some((offsets) => [...offsets.keys()].some((name) => !logs.has(name))))
      await directory.saveCheckpoints();
    // Loading has synced each log, and has stored its doubt.
    await directory.activeList.remove();
    await directory.removeCleanShutdownMarker();
  }

  #add(logs: Map<string, PartitionLog>, log: PartitionLog): void {
    const other = logs.get(log.name);
    this.#store.watchTruncation(log);
    if (this.#store.options.awaitsAssignments === true) this.#store.unconfirmed.add(log.name);
    if (other === undefined) logs.set(log.name, log);
    else if (logs === this.#store.current) this.duplicates.push(log);
    else throw duplicateError(log, other);
  }

  /** Completes or repeats the moves that were interrupted between their two renames. */
  async #resolveDuplicates(): Promise<void> {
    for (const log of this.duplicates) {
      const other = this.#store.current.get(log.name);
      if (this.#store.directoryOf(log)?.failure !== undefined) await log.abandon();
      else if (other === undefined) this.#store.current.set(log.name, log);
      else {
        const move = interruptedMove(log, other);
        if (move === undefined) throw duplicateError(log, other);
        const [kept, dropped] = move.keepsMoved ? [move.moved, move.old] : [move.old, move.moved];
        this.#store.context.log.info("Resolving an interrupted move", { partition: log.name, kept: kept.directory });
        this.#store.current.set(log.name, kept);
        if (!move.keepsMoved && !this.#store.futures.has(log.name))
          await this.#futures.create(log.topic, log.partition, dropped.logDirectory);
        await this.#futures.supersede(dropped, kept);
      }
    }
    this.duplicates.length = 0;
  }
}

function duplicateError(log: PartitionLog, other: PartitionLog): OperationalError {
  return new OperationalError(
    "ERR_DUPLICATE_LOG",
    `${log.directory} and ${other.directory} contain the same partition, possibly because a directory failed ` +
      "while the log was being moved. Remove the one that you know to be older",
  );
}
