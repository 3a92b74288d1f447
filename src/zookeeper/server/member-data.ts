import { Ballast } from "../../host/ballast.ts";
import type { Timer } from "../../host/clock.ts";
import type { Disk, FileLock } from "../../host/disk.ts";
import type { Host } from "../../host/host.ts";
import { errorCode, OperationalError } from "../../lib/error.ts";
import { TaskGroup } from "../../lib/async/task-group.ts";
import type { MemberConfig } from "../config/member-config.ts";
import { juteLimits } from "../jute/limits.ts";
import { Database } from "../store/database.ts";
import { VERSION_DIRECTORY } from "../store/file-names.ts";
import { purgeFiles } from "../store/maintenance.ts";
import { DataTree, type TreeListener } from "../tree/tree.ts";

const HOUR_MS = 3_600_000;

/** Locks, loads and purges a member's data directories. Sources: FileTxnSnapLog, DatadirCleanupManager. */
export class MemberData {
  readonly database: Database;
  /** For other files in the data directories: it can still write when the disk is full. */
  readonly disk: Disk;
  readonly #ballast: Ballast;
  readonly #host: Host;
  readonly #config: MemberConfig;
  readonly #locks: readonly FileLock[];
  readonly #tasks: TaskGroup;
  #purgeTimer: Timer | undefined;

  private constructor(
    host: Host,
    config: MemberConfig,
    database: Database,
    locks: readonly FileLock[],
    ballast: Ballast,
  ) {
    this.disk = ballast.disk;
    this.#ballast = ballast;
    this.database = database;
    this.#host = host;
    this.#config = config;
    this.#locks = locks;
    this.#tasks = new TaskGroup((error) =>
      host.log.error("Failed to purge old snapshots and transaction logs", { error }),
    );
  }

  /** Rejects with ZK_LOCKED if another process holds the directories, and with the errors of `Database.open`. */
  static async open(machine: Host, config: MemberConfig, listener: TreeListener): Promise<MemberData> {
    const ballast = new Ballast(machine, [config.dataDir, config.dataLogDir]);
    const host: Host = { ...machine, disk: ballast.disk };
    const locks = await lockDirectories(host, config);
    try {
      return new MemberData(host, config, await openPurgingIfFull(host, config, listener), locks, ballast);
    } catch (error) {
      await releaseAll(locks);
      throw error;
    }
  }

  /** Keeps the ballast, and purges now, every autopurge.purgeInterval hours, and when the disk is full. */
  startMaintenance(): void {
    this.#ballast.start();
    this.#ballast.onFull = () => this.#purge();
    this.#purge();
  }

  #purge(): void {
    this.#purgeTimer?.cancel();
    const { autopurgePurgeInterval, autopurgeSnapRetainCount } = this.#config;
    if (autopurgePurgeInterval <= 0) return;
    this.#tasks.run(async () => {
      const files = await this.database.purge(autopurgeSnapRetainCount);
      if (files.length > 0) this.#host.log.info("Purged old snapshots and transaction logs", { files });
    });
    this.#purgeTimer = this.#host.timers.after(autopurgePurgeInterval * HOUR_MS, () => this.#purge());
  }

  /** Flushes the transaction log and unlocks the directories. */
  async close(): Promise<void> {
    this.#purgeTimer?.cancel();
    this.#ballast.onFull = undefined;
    await this.#ballast.close();
    await this.#tasks.settled();
    await this.database.close();
    await releaseAll(this.#locks);
  }
}

/** Every start rewrites the tail of the log. If the disk is full, purging may free enough space for that. */
async function openPurgingIfFull(host: Host, config: MemberConfig, listener: TreeListener): Promise<Database> {
  try {
    return await openDatabase(host, config, listener);
  } catch (error) {
    if (errorCode(error) !== "ENOSPC" || config.autopurgePurgeInterval <= 0) throw error;
    const directories = {
      snapshots: `${config.dataDir}/${VERSION_DIRECTORY}`,
      logs: `${config.dataLogDir}/${VERSION_DIRECTORY}`,
    };
    const files = await purgeFiles(host.disk, directories, config.autopurgeSnapRetainCount);
    if (files.length === 0) throw error;
    host.log.warn("Purged old snapshots and transaction logs because the disk is full", { files });
    return openDatabase(host, config, listener);
  }
}

function openDatabase(host: Host, config: MemberConfig, listener: TreeListener): Promise<Database> {
  const owners = { extendedTypes: config.extendedTypesEnabled, emulate353Ttl: config.emulate353TTLNodes };
  return Database.open(host, {
    dataDir: config.dataDir,
    dataLogDir: config.dataLogDir,
    preallocateBytes: config.preAllocSize * 1024,
    snapCount: config.snapCount,
    forceSync: config.forceSync,
    syncWarningMs: config.fsyncWarningthresholdms,
    autocreate: config.datadirAutocreate,
    trustEmptySnapshot: config.snapshotTrustEmpty,
    limits: juteLimits(config.juteMaxbuffer, config.juteMaxbufferExtrasize),
    newTree: () => new DataTree(owners, listener),
  });
}

/** Apache's server takes no lock. This one does, because two processes on the same files would corrupt them. */
async function lockDirectories(host: Host, config: MemberConfig): Promise<FileLock[]> {
  const locks: FileLock[] = [];
  for (const directory of new Set([config.dataDir, config.dataLogDir])) {
    const lock = await host.disk.lock(`${directory}/.lock`);
    if (lock === undefined) {
      await releaseAll(locks);
      throw new OperationalError(
        "ZK_LOCKED",
        `${directory} is in use by another ZooKeeper member: stop it first, or give this one its own dataDir and dataLogDir`,
      );
    }
    locks.push(lock);
  }
  return locks;
}

async function releaseAll(locks: readonly FileLock[]): Promise<void> {
  for (const lock of locks) await lock.release();
}
