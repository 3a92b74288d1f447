import type { DiskSpace } from "../../../host/disk.ts";

const MIB = 1024 ** 2;
const DEFAULT_BYTES_MAX = 1024 * MIB;
/** With this much free, the size of the logs makes no difference to the reserve. */
export const FULL_RESERVE_FROM_BYTES = 20 * DEFAULT_BYTES_MAX;

// The levels, as multiples of the reserve.
const RESUME_AT = 1.25;
/** Lower than for producers, so that followers get all that their leaders accepted when the disks fill together. */
const FOLLOWERS_STOP_AT = 0.5;
/** The rest is for internal topics, checkpoints and ZooKeeper. */
const DATA_STOPS_AT = 0.25;
/** Others write to the same disk, so the estimate is trusted for only this much. */
const MEASURE_EVERY = 1 / 16;

/**
 * A twentieth of the space that the logs have or could take, from 64 MiB to 1 GiB. Other programs' files don't count, so a
 * broker with little data works on a large disk that is nearly full. A small disk has a smaller minimum.
 */
export function defaultReserveBytes({ totalBytes, usableBytes }: DiskSpace, logBytes: number): number {
  const ofDisk = Math.min(Math.max(totalBytes / 20, 16 * MIB), DEFAULT_BYTES_MAX, totalBytes / 8);
  return Math.floor(Math.min(ofDisk, Math.max((logBytes + usableBytes) / 20, 64 * MIB)));
}

/**
 * Decides what may still be written to a log directory. Every write is subtracted from the last measurement, so no
 * producer is fast enough to overrun the reserve between two of them.
 */
export class DiskReserve {
  /** Producers are refused. */
  isFull = false;
  stopsFollowers = false;
  reserveBytes = 0;
  /** An estimate that errs on the low side. */
  freeBytes = Infinity;
  /** Asks for a measurement. */
  onStale: (() => void) | undefined;
  readonly #configuredBytes: number | undefined;
  #unwrittenBytes = 0;
  /** What the latest measurement, which may still be under way, may have missed. */
  #unmeasuredBytes = 0;

  constructor(configuredBytes?: number) {
    this.#configuredBytes = configuredBytes;
  }

  get resumeBytes(): number {
    return Math.ceil(this.reserveBytes * RESUME_AT);
  }

  /** Whether this much data leaves the last part of the reserve alone. */
  fits(bytes: number): boolean {
    return this.freeBytes - bytes >= this.reserveBytes * DATA_STOPS_AT;
  }

  /** Call `written` once the write has succeeded or failed. */
  writing(bytes: number): void {
    this.#unwrittenBytes += bytes;
    this.#unmeasuredBytes += bytes;
    this.#setFree(this.freeBytes - bytes);
    if (this.#unmeasuredBytes > this.reserveBytes * MEASURE_EVERY) this.onStale?.();
  }

  written(bytes: number): void {
    this.#unwrittenBytes -= bytes;
  }

  /** Call before each measurement. They must not overlap. */
  measuring(): void {
    this.#unmeasuredBytes = this.#unwrittenBytes;
  }

  measured(space: DiskSpace, logBytes = 0): void {
    this.reserveBytes = this.#configuredBytes ?? defaultReserveBytes(space, logBytes);
    this.#setFree(space.usableBytes - this.#unmeasuredBytes);
  }

  /** A write found no space, whatever was measured. */
  exhausted(): void {
    if (this.reserveBytes > 0) this.#setFree(0);
  }

  #setFree(bytes: number): void {
    this.freeBytes = Math.max(0, bytes);
    this.isFull = bytes < (this.isFull ? this.resumeBytes : this.reserveBytes);
    this.stopsFollowers = this.stopsFollowers ? this.isFull : bytes < this.reserveBytes * FOLLOWERS_STOP_AT;
  }
}
