import fs from "node:fs";
import process from "node:process";
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";
import { minOf } from "../../../lib/collections/lists.ts";
import { FileCache } from "../../file-cache.ts";
import type { DescriptorCounts } from "../../host.ts";
import type { Logger } from "../../log.ts";
import { IS_WINDOWS } from "../system.ts";

/** Assumed where the limit cannot be read. */
const UNKNOWN_LIMIT = 2 ** 20;
/** The C runtime of Windows has 8,192 descriptors for files, and sockets need none. */
const WINDOWS_FILES_MAX = 4096;
/** Enough for Node's own descriptors, locks, listeners, the metrics endpoint, and a member's files and peers. */
const RESERVED_MIN = 192;
/** Each listener may always have this many connections, so that one port's clients cannot shut out another's. */
const CONNECTIONS_PER_LISTENER_MIN = 8;
const WARNING_INTERVAL_MS = 10_000;
const CONNECTION_COUNT_KEY = "odradek.connectionCount";

/** The process's limit on open files, except on Windows. Node raises the soft limit to the hard one when it starts. */
export function openFileLimit(): number | undefined {
  try {
    const found = /^Max open files\s+(\d+)/m.exec(fs.readFileSync("/proc/self/limits", "latin1"))?.[1];
    return found === undefined ? undefined : Number(found);
  } catch {
    return process.platform === "win32" ? undefined : limitOfChild();
  }
}

export function openDescriptors(): number | undefined {
  try {
    // Listing 6,000 entries takes 30 ms. Linux 6.2 and later report their number as the size.
    return fs.statSync("/proc/self/fd").size || fs.readdirSync("/proc/self/fd").length;
  } catch {
    return undefined;
  }
}

/** A shell inherits the limit. macOS has a second one, which may be lower. */
function limitOfChild(): number | undefined {
  const { spawnSync } = process.getBuiltinModule("node:child_process");
  const { stdout } = spawnSync("/bin/sh", ["-c", "ulimit -n; /usr/sbin/sysctl -n kern.maxfilesperproc"]);
  const limits = String(stdout).match(/^\d+$/gm);
  return limits === null ? undefined : minOf(limits.map(Number));
}

/** How an open-file limit is divided. The remainder is reserved. */
export interface DescriptorShares {
  readonly limit: number;
  readonly files: number;
  readonly connections: number;
}

export function descriptorShares(limit: number): DescriptorShares {
  const files = Math.max(4, Math.floor(limit / 4));
  const reserved = Math.ceil(Math.max(limit / 8, Math.min(RESERVED_MIN, limit * 0.625)));
  return { limit, files, connections: Math.max(0, limit - files - reserved) };
}

const limitAtStart = openFileLimit();
const shares = descriptorShares(limitAtStart ?? UNKNOWN_LIMIT);

export function descriptorCounts(): DescriptorCounts {
  return { open: openDescriptors(), max: limitAtStart };
}

/** Shared by all hosts of this thread. A member in another thread has only a few files, which the reserve covers. */
export const fileCache: FileCache = new FileCache(IS_WINDOWS ? WINDOWS_FILES_MAX : shares.files, {
  windows: IS_WINDOWS,
});

/** Worker threads inherit this memory, because descriptors belong to the process. */
function processConnectionCount(): Int32Array {
  const inherited = getEnvironmentData(CONNECTION_COUNT_KEY) as SharedArrayBuffer | undefined;
  const memory = inherited ?? new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT);
  setEnvironmentData(CONNECTION_COUNT_KEY, memory);
  return new Int32Array(memory);
}

/** Keeps the process's connections within their share of descriptors. Outgoing ones are counted, but never refused. */
export class ConnectionLimit {
  readonly #log: Logger | undefined;
  readonly #shares: DescriptorShares;
  readonly #count = processConnectionCount();
  #refused = 0;
  #warnedMs = -Infinity;

  constructor(log?: Logger, limits: DescriptorShares = shares) {
    this.#log = log;
    this.#shares = limits;
  }

  opened(): void {
    Atomics.add(this.#count, 0, 1);
  }

  closed(): void {
    Atomics.sub(this.#count, 0, 1);
  }

  /** Whether a listener that has `accepted` open connections may take another. Logs refusals at intervals. */
  admits(accepted: number, port: number | undefined, makeRoom?: () => boolean): boolean {
    const { limit, connections } = this.#shares;
    if (accepted < CONNECTIONS_PER_LISTENER_MIN || Atomics.load(this.#count, 0) < connections) return true;
    const hasRoom = makeRoom?.() === true;
    if (!hasRoom) this.#refused++;
    const nowMs = performance.now();
    if (nowMs - this.#warnedMs >= WARNING_INTERVAL_MS) {
      this.#warnedMs = nowMs;
      this.#log?.warn(
        `${hasRoom ? "Closed idle connections" : "Refused connection"}: the open-file limit allows no more. ` +
          "Raise it with ulimit -n, or LimitNOFILE in the unit",
        { port, openFileLimit: limit, connectionsMax: connections, refusedSoFar: this.#refused },
      );
    }
    return hasRoom;
  }
}
