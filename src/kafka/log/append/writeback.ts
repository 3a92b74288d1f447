import type { Clock } from "../../../host/clock.ts";
import type { File } from "../../../host/disk.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import { ignoreOperational } from "../../../lib/error.ts";

/** Smaller chunks would cost more system calls, and more seeks on a hard disk. */
export const WRITEBACK_CHUNK_BYTES = 1024 * 1024;
/** A disk that is so many calls behind is saturated or stalled. */
export const WRITEBACK_PENDING_MAX = 1024;
const PERIOD_MS = 1000;
/** How long the kernel is left alone after a period that exceeded the rate. */
export const WRITEBACK_PAUSE_MS = 10_000;

export interface WritebackLimits {
  readonly chunkBytes: number;
  /** While all logs together are written faster, writeback is left to the kernel. */
  readonly bytesPerSecondMax: number;
}

/**
 * Starts the writeback of each chunk of a segment as soon as it is full. The kernel would collect half a minute of appends,
 * and write them in one burst. ext4 then keeps a file's last page locked while it waits for the congested disk, which blocks
 * a synchronous append. No append touches a full chunk. This makes nothing durable. See docs/internals/host.md.
 */
export class Writeback {
  readonly #clock: Clock;
  readonly #tasks: TaskGroup;
  readonly #limits: WritebackLimits;
  #pending = 0;
  #periodStartMs: number;
  #periodBytes = 0;
  #pausedUntilMs = -Infinity;

  constructor(clock: Clock, tasks: TaskGroup, limits: WritebackLimits) {
    this.#clock = clock;
    this.#tasks = tasks;
    this.#limits = limits;
    this.#periodStartMs = clock.monotonicMs();
  }

  /** Called after each write at the end of a segment. */
  appended(file: File, position: number, length: number): void {
    const { chunkBytes } = this.#limits;
    this.#periodBytes += length;
    const start = Math.floor(position / chunkBytes) * chunkBytes;
    const end = Math.floor((position + length) / chunkBytes) * chunkBytes;
    if (start === end || this.#isTooFast() || this.#pending >= WRITEBACK_PENDING_MAX) return;
    this.#pending++;
    this.#tasks.run(async () => {
      // The file may be closed by now. If the disk fails, the next sync reports it, as after the kernel's own writeback.
      await file.startWriteback(start, end - start).catch(ignoreOperational);
      this.#pending--;
    });
  }

  #isTooFast(): boolean {
    const nowMs = this.#clock.monotonicMs();
    const elapsedMs = nowMs - this.#periodStartMs;
    const allowedBytes = (this.#limits.bytesPerSecondMax * Math.max(elapsedMs, PERIOD_MS)) / 1000;
    if (this.#periodBytes > allowedBytes) this.#pausedUntilMs = nowMs + WRITEBACK_PAUSE_MS;
    if (elapsedMs >= PERIOD_MS) {
      this.#periodStartMs = nowMs;
      this.#periodBytes = 0;
    }
    return nowMs < this.#pausedUntilMs;
  }
}
