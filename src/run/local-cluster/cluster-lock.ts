import fs from "node:fs";
import { join } from "node:path";
import process from "node:process";
import type { Disk, FileLock } from "../../host/disk.ts";
import { realTimers } from "../../host/real/clock.ts";
import { tryLock } from "../../host/real/files/file-lock.ts";
import { sleep } from "../../host/wait.ts";
import { errorCode, isOperational, OperationalError } from "../../lib/error.ts";
import { verifiedPids, type ClusterPids, type LockContent } from "./lock-holder.ts";

/** The supervisor keeps this file locked, and writes its own and its nodes' process ids to it. */
export const LOCK_FILE = "odradek.lock";

/** Holds only process ids that are proven to be the cluster's, and valid in this process's pid namespace. */
export type LockedCluster = ClusterPids | typeof UNIDENTIFIED;
const UNIDENTIFIED = { pid: undefined, nodes: {} as ClusterPids["nodes"] } as const;

/** Why a running cluster has no process ids. */
export const UNIDENTIFIED_REASON =
  "its supervisor is not visible from here (it runs in another container, on another machine or as another user, or /proc is not mounted)";

/** Held by a directory's one supervisor, and released when its process ends. */
export class ClusterLock {
  readonly #fd: number;
  readonly #lock: FileLock;

  private constructor(fd: number, lock: FileLock) {
    this.#fd = fd;
    this.#lock = lock;
    // A killed supervisor leaves its process id in the file, and another process may have that id by now.
    this.publish(new Map());
  }

  /** Rejects (ERR_CLUSTER_RUNNING) where another process supervises the directory. */
  static async take(disk: Disk, directory: string): Promise<ClusterLock> {
    const path = join(directory, LOCK_FILE);
    for (;;) {
      const lock = await disk.lock(path);
      if (lock !== undefined) return new ClusterLock(fs.openSync(path, "r+"), lock);
      const running = await runningCluster(directory);
      if (running !== undefined) throw alreadyRunning(directory, running);
      // Another process held the lock briefly, to check it.
      await sleep(realTimers(), READ_RETRY_MS);
    }
  }

  publish(nodes: ReadonlyMap<number, number>): void {
    const running: LockContent = { pid: process.pid, nodes: Object.fromEntries(nodes), system: process.platform };
    this.#write(JSON.stringify(running));
  }

  async release(): Promise<void> {
    this.#write("");
    fs.closeSync(this.#fd);
    await this.#lock.release();
  }

  /** Overwrites in place: the lock belongs to the inode, and overwriting works on a full disk. */
  #write(text: string): void {
    try {
      fs.writeSync(this.#fd, text, 0);
      fs.ftruncateSync(this.#fd, Buffer.byteLength(text));
    } catch (error) {
      // The lock file's content is informational, so write errors are ignored.
      if (!isOperational(error)) throw error;
    }
  }
}

export function alreadyRunning(directory: string, { pid }: LockedCluster): OperationalError {
  const stop =
    pid === undefined
      ? `, and ${UNIDENTIFIED_REASON}: stop it where it was started`
      : ` (process ${pid}): stop it with odradek down --dir ${directory}`;
  return new OperationalError(
    "ERR_CLUSTER_RUNNING",
    `the cluster in ${directory} is already running${stop}, or choose another directory with --dir`,
  );
}

const READ_TRIES = 100;
const VERIFY_TRIES = 3;
const READ_RETRY_MS = 10;

/** Undefined if no supervisor runs in that directory. */
export async function runningCluster(directory: string): Promise<LockedCluster | undefined> {
  const path = join(directory, LOCK_FILE);
  let unverified = 0;
  for (let tries = 0; tries < READ_TRIES; tries++) {
    if (!isHeld(path)) return undefined;
    const recorded = read(path);
    if (recorded !== undefined) {
      const verified = await verifiedPids(path, recorded);
      if (verified !== undefined) return verified;
      if (++unverified === VERIFY_TRIES && isHeld(path)) return UNIDENTIFIED;
    }
    // The holder may be exiting, or still writing the file.
    await sleep(realTimers(), READ_RETRY_MS);
  }
  throw new OperationalError(
    "ERR_CLUSTER_RUNNING",
    `${path} is locked by an unknown process: find it with fuser ${path}`,
  );
}

/** Also true if this user can't read the lock. */
export function mayBeSupervised(directory: string): boolean {
  try {
    return isHeld(join(directory, LOCK_FILE));
  } catch (error) {
    if (!isOperational(error)) throw error;
    return true;
  }
}

/** Uses a shared lock, so that concurrent checks do not block each other. */
export function isHeld(path: string): boolean {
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

function read(path: string): LockContent | undefined {
  try {
    const parsed: unknown = JSON.parse(fs.readFileSync(path, "utf8"));
    return isRunning(parsed) ? parsed : undefined;
  } catch {
    return undefined;
  }
}

function isRunning(parsed: unknown): parsed is LockContent {
  return (
    typeof parsed === "object" &&
    parsed !== null &&
    "pid" in parsed &&
    typeof parsed.pid === "number" &&
    parsed.pid > 0 &&
    "nodes" in parsed &&
    typeof parsed.nodes === "object" &&
    parsed.nodes !== null &&
    "system" in parsed &&
    typeof parsed.system === "string"
  );
}
