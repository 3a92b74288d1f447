import fs from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as pause } from "node:timers/promises";
import type { Disk, FileLock } from "../host/disk.ts";
import { tryLock } from "../host/real/file-lock.ts";
import { errorCode, OperationalError } from "../lib/error.ts";

/** The file that the supervisor of a directory holds locked, and in which it says who it is and what it runs. */
const NAME = "odradek.lock";

export interface RunningCluster {
  /** The supervisor's process. */
  readonly pid: number;
  /** Process ids of the nodes that run, by node. */
  readonly nodes: Readonly<Record<string, number>>;
}

/** Held by the one supervisor of a directory, gone with its process. */
export class ClusterLock {
  readonly #fd: number;
  readonly #lock: FileLock;

  private constructor(fd: number, lock: FileLock) {
    this.#fd = fd;
    this.#lock = lock;
    // At once: one that was killed has left its own process id there, which may be somebody else's by now.
    this.tell(new Map());
  }

  /** Rejects (ERR_CLUSTER_RUNNING) where another process supervises the directory. */
  static async take(disk: Disk, directory: string): Promise<ClusterLock> {
    const path = join(directory, NAME);
    for (;;) {
      const lock = await disk.lock(path);
      if (lock !== undefined) return new ClusterLock(fs.openSync(path, "r+"), lock);
      const running = await runningCluster(directory);
      if (running !== undefined) throw alreadyRunning(directory, running);
      // Somebody was only looking whether it is held.
      await pause(READ_AGAIN_MS);
    }
  }

  tell(nodes: ReadonlyMap<number, number>): void {
    const running: RunningCluster = { pid: process.pid, nodes: Object.fromEntries(nodes) };
    this.#write(JSON.stringify(running));
  }

  async release(): Promise<void> {
    this.#write("");
    fs.closeSync(this.#fd);
    await this.#lock.release();
  }

  /** In place, for the lock is the file's own and not its name's; and over what it held, which a full disk allows. */
  #write(text: string): void {
    try {
      fs.writeSync(this.#fd, text, 0);
      fs.ftruncateSync(this.#fd, Buffer.byteLength(text));
    } catch (error) {
      // What it says is for others; the nodes need a supervisor more.
      if (errorCode(error) === undefined) throw error;
    }
  }
}

export function alreadyRunning(directory: string, { pid }: RunningCluster): OperationalError {
  return new OperationalError(
    "ERR_CLUSTER_RUNNING",
    `the cluster of ${directory} is running already (process ${pid}): stop it with odradek down --dir ${directory}, or choose another directory with --dir`,
  );
}

const READ_TRIES = 100;
const READ_AGAIN_MS = 10;

/** Who runs the cluster of that directory; undefined: nobody. */
export async function runningCluster(directory: string): Promise<RunningCluster | undefined> {
  const path = join(directory, NAME);
  for (let tries = 0; tries < READ_TRIES; tries++) {
    if (!isHeld(path)) return undefined;
    const running = read(path);
    if (running !== undefined) return running;
    // Being written: the holder has said it in a moment.
    await pause(READ_AGAIN_MS);
  }
  throw new OperationalError(
    "ERR_CLUSTER_RUNNING",
    `${path} is held by a process that does not say there who it is: fuser ${path} tells`,
  );
}

/** Looking does not keep others from looking. */
function isHeld(path: string): boolean {
  let fd: number;
  try {
    fd = fs.openSync(path, "r");
  } catch (error) {
    if (errorCode(error) === "ENOENT" || errorCode(error) === "ENOTDIR") return false;
    throw error;
  }
  try {
    return !tryLock(fd, { shared: true });
  } finally {
    fs.closeSync(fd);
  }
}

function read(path: string): RunningCluster | undefined {
  try {
    const parsed: unknown = JSON.parse(fs.readFileSync(path, "utf8"));
    return isRunning(parsed) ? parsed : undefined;
  } catch {
    return undefined;
  }
}

function isRunning(parsed: unknown): parsed is RunningCluster {
  return (
    typeof parsed === "object" &&
    parsed !== null &&
    "pid" in parsed &&
    typeof parsed.pid === "number" &&
    "nodes" in parsed &&
    typeof parsed.nodes === "object"
  );
}
