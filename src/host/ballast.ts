import { isOperational, plainMessage, toError } from "../lib/error.ts";
import { TaskGroup } from "../lib/async/task-group.ts";
import type { Timer } from "./clock.ts";
import type { Disk } from "./disk.ts";
import type { Host } from "./host.ts";
import { retryingWhenFull } from "./retry-when-full.ts";

/** Apache Kafka and Apache ZooKeeper ignore it. */
export const BALLAST_FILE = ".odradek-ballast";

const GIB = 1024 ** 3;
/** Random, and as large as the blocks that btrfs and ZFS compress by default. */
const CHUNK_BYTES = 128 * 1024;
const CHUNKS_MAX = 128;
const DISK_SHARE = 1 / 64;
/** The share is of the free space, because a local cluster has nine files on one disk. Less counts as this much. */
const FREE_BYTES_MIN = GIB / 8;
/** A stop or a recovery writes up to five small files for a log, each of which takes a block. */
const BYTES_PER_LOG = 5 * 4096;
/** The file is written anew when it grows, so it grows in steps. */
const LOGS_PER_STEP = 128;
const LOGS_DISK_SHARE = 1 / 8;
const CHECK_MS = 10_000;
/** A cluster that lives only for a test should not pay for the files, unless space is short already. */
const YOUNG_MS = 60_000;
const AMPLE_BYTES = { young: GIB / 2, later: 512 * GIB };

/**
 * Holds some space in a file in each of a server's directories, and gives it up when a write finds the disk full. So
 * the server can start and delete data on a disk that something else has filled.
 */
export class Ballast {
  /** The host's disk, except that an operation which finds no space takes it from the ballast. */
  readonly disk: Disk;
  onFull: ((directory: string) => void) | undefined;
  readonly #host: Host;
  readonly #directories: readonly string[];
  readonly #tasks: TaskGroup;
  readonly #timers = new Map<string, Timer>();
  #closed = false;

  constructor(host: Host, directories: readonly string[]) {
    this.#host = host;
    this.#directories = [...new Set(directories)].toSorted((a, b) => b.length - a.length);
    this.#tasks = new TaskGroup((error) => host.fail(error));
    this.disk = retryingWhenFull(host.disk, (path) => this.#release(path));
  }

  /** Creates the files in the background, and again after they were used. The caller holds the directories' locks. */
  start(isUsable: (directory: string) => boolean = () => true, logsIn: (directory: string) => number = () => 0): void {
    const keep = (directory: string, ageMs: number): void =>
      this.#tasks.run(async () => {
        if (!isUsable(directory)) return;
        await this.#fill(directory, ageMs < YOUNG_MS ? AMPLE_BYTES.young : AMPLE_BYTES.later, logsIn(directory));
        if (this.#closed) return;
        const timer = this.#host.timers.after(CHECK_MS, () => keep(directory, ageMs + CHECK_MS));
        this.#timers.set(directory, timer);
      });
    for (const directory of this.#directories) keep(directory, 0);
  }

  /** `disk` still works afterwards. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const timer of this.#timers.values()) timer.cancel();
    await this.#tasks.settled();
  }

  async #fill(directory: string, ampleBytes: number, logs: number): Promise<void> {
    const { disk, random } = this.#host;
    const path = `${directory}/${BALLAST_FILE}`;
    try {
      const { totalBytes, usableBytes } = await disk.space(directory);
      const roomBytes = Math.min(totalBytes, Math.max(usableBytes, FREE_BYTES_MIN));
      const base = Math.min(CHUNKS_MAX, Math.floor((roomBytes * DISK_SHARE) / CHUNK_BYTES));
      const forLogs = Math.min((logs - (logs % LOGS_PER_STEP)) * BYTES_PER_LOG, totalBytes * LOGS_DISK_SHARE);
      let length = base + Math.floor(forLogs / CHUNK_BYTES);
      while (length > base && usableBytes < 4 * length * CHUNK_BYTES) length = Math.floor((base + length) / 2);
      const bytes = length * CHUNK_BYTES;
      if (usableBytes >= ampleBytes || usableBytes < 4 * bytes || ((await disk.stat(path))?.size ?? 0) >= bytes) return;
      try {
        await writeInPieces(disk, `${path}.tmp`, bytes, random.bytes(CHUNK_BYTES));
        await disk.rename(`${path}.tmp`, path);
        await disk.syncDirectory(directory);
      } finally {
        await disk.remove(`${path}.tmp`);
      }
    } catch (error) {
      this.#ignore(error, path);
    }
  }

  /** Gives up half at a time, because whatever filled the disk may take what is freed. */
  #release(wanted: string): boolean {
    const { disk, log } = this.#host;
    const directory = this.#directories.find((one) => wanted.startsWith(`${one}/`));
    if (directory === undefined) return false;
    this.onFull?.(directory);
    const path = `${directory}/${BALLAST_FILE}`;
    try {
      const size = disk.statSync(path)?.size;
      if (size === undefined) return false;
      const leftBytes = halfOf(size);
      if (leftBytes === 0) disk.removeSync(path);
      else truncate(disk, path, leftBytes);
      log.warn("The disk is full; released space from the ballast file", { path, leftBytes });
      return true;
    } catch (error) {
      this.#ignore(error, path);
      return false;
    }
  }

  /** A failing disk is reported by the writes that matter. */
  #ignore(error: unknown, path: string): void {
    if (!isOperational(error)) throw error;
    this.#host.log.debug("Failed to resize the ballast file", { path, reason: plainMessage(toError(error)) });
  }
}

/** In whole chunks, because a copy-on-write file system needs space to cut a block. */
function halfOf(bytes: number): number {
  return Math.floor(bytes / 2 / CHUNK_BYTES) * CHUNK_BYTES;
}

/** btrfs frees only whole extents, and a sync ends one. So this syncs at each size to which the file will be cut. */
async function writeInPieces(disk: Disk, path: string, bytes: number, chunk: Buffer): Promise<void> {
  const ends: number[] = [];
  for (let end = bytes; end > 0; end = halfOf(end)) ends.unshift(end);
  const file = await disk.open(path, "truncate");
  try {
    for (const end of ends) {
      const start = halfOf(end);
      await file.write(Array.from<Buffer>({ length: (end - start) / CHUNK_BYTES }).fill(chunk), start);
      await file.sync();
    }
  } finally {
    await file.close();
  }
}

function truncate(disk: Disk, path: string, size: number): void {
  const file = disk.openSync(path, "update");
  try {
    file.truncateSync(size);
  } finally {
    file.closeSync();
  }
}
