import type { Disk, File } from "../../../host/disk.ts";
import { errorCode, OperationalError } from "../../../lib/error.ts";
import type { BlockCache } from "./block-cache.ts";

/** An index file no longer has the entries that this process loaded from it or wrote to it. */
export class DamagedIndex extends OperationalError {
  constructor(path: string) {
    super("ERR_LOG_STORAGE", `The index ${path} has changed on the disk. Check the disk`);
  }
}

/** Reads an index file, which may be renamed at any time. It is open only during a read. */
export class IndexFile {
  readonly cache: BlockCache;
  readonly path: () => string;
  readonly #disk: Disk;

  constructor(disk: Disk, cache: BlockCache, path: () => string) {
    this.#disk = disk;
    this.cache = cache;
    this.path = path;
  }

  async use<T>(task: (file: File) => Promise<T>): Promise<T> {
    for (;;) {
      const path = this.path();
      let file: File;
      try {
        file = await this.#disk.open(path, "read");
      } catch (error) {
        if (errorCode(error) === "ENOENT" && path !== this.path()) continue;
        throw error;
      }
      try {
        // After a rename, the path may have led to the index of the segment that replaces this one.
        if (path === this.path()) return await task(file);
      } finally {
        await file.close();
      }
    }
  }

  /**
   * Bytes that have gone missing read as zeros. Such offset and time entries lead to the segment's start, which is slow
   * but right, until the scrubber finds them.
   */
  async read(position: number, length: number): Promise<Buffer> {
    const bytes = Buffer.alloc(length);
    try {
      await this.use((file) => file.read(bytes, position));
    } catch (error) {
      if (errorCode(error) !== "ENOENT") throw error;
    }
    return bytes;
  }
}
