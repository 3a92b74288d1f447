import { ignoreOperational, isOperational } from "../lib/error.ts";
import type { Timers } from "./clock.ts";
import type { Disk, DiskSpace } from "./disk.ts";
import { within } from "./wait.ts";

const WAIT_MS_MAX = 1000;
const UNLIMITED: DiskSpace = { totalBytes: Infinity, usableBytes: Infinity };

/** A file system that reports no size counts as unlimited. */
export async function spaceOf(disk: Pick<Disk, "space">, path: string): Promise<DiskSpace> {
  try {
    const space = await disk.space(path);
    return space.totalBytes > 0 ? space : UNLIMITED;
  } catch (error) {
    if (!isOperational(error)) throw error;
    return UNLIMITED;
  }
}

/** Measures the space of file systems without waiting for one that hangs. */
export class SpaceProbe {
  readonly #timers: Timers;
  readonly #disk: Pick<Disk, "space">;
  /** A hung disk must not take another thread of the pool with each call. */
  readonly #pending = new Map<string, Promise<DiskSpace | undefined>>();

  constructor(timers: Timers, disk: Pick<Disk, "space">) {
    this.#timers = timers;
    this.#disk = disk;
  }

  /** Undefined if the directory cannot be examined in time. */
  of(path: string): Promise<DiskSpace | undefined> {
    const known = this.#pending.get(path);
    if (known !== undefined) return known;
    const space = this.#disk
      .space(path)
      .catch(ignoreOperational)
      .finally(() => this.#pending.delete(path));
    const bounded = within(this.#timers, WAIT_MS_MAX, space);
    this.#pending.set(path, bounded);
    return bounded;
  }
}
