import type { Disk } from "../../../host/disk.ts";
import { assert } from "../../../lib/assert.ts";

const GROW_FROM_BYTES = 512;
const FIRST_READ_BYTES = 4096;
/** This many zeros span a whole offset or time index slot at any alignment, so no entry can follow them. */
const END_ZEROS = Buffer.alloc(24);

/**
 * Reads an offset or time index file, stopping soon after the last entry. An untrimmed index is 10 MB of mostly zeros,
 * and a broker that is stopped while loading its logs leaves two of them per partition.
 */
export async function readEntries(disk: Disk, path: string): Promise<Buffer> {
  const file = await disk.open(path, "read");
  try {
    const size = file.sizeSync();
    let bytes: Buffer = Buffer.alloc(0);
    while (bytes.length < size && !bytes.subarray(-END_ZEROS.length).equals(END_ZEROS)) {
      const longer = Buffer.alloc(Math.min(size, Math.max(FIRST_READ_BYTES, 2 * bytes.length)));
      bytes.copy(longer);
      await file.read(longer.subarray(bytes.length), bytes.length);
      bytes = longer;
    }
    return bytes;
  } finally {
    await file.close();
  }
}

/** Fixed-size entries, held in memory in their on-disk format. Tracks how many are already written to the file. */
export class EntryTable {
  readonly entryBytes: number;
  bytes: Buffer;
  count: number;
  #persistedCount: number;

  /** `loaded` is the file's content. A partial last entry is ignored. */
  constructor(entryBytes: number, loaded: Buffer) {
    this.entryBytes = entryBytes;
    this.bytes = loaded;
    this.count = Math.floor(loaded.length / entryBytes);
    this.#persistedCount = this.count;
  }

  /** Reserves one more entry and returns its position in `bytes`. */
  append(): number {
    const at = this.count * this.entryBytes;
    if (at + this.entryBytes > this.bytes.length) {
      const grown = Buffer.alloc(Math.max(GROW_FROM_BYTES, 2 * at));
      this.bytes.copy(grown, 0, 0, at);
      this.bytes = grown;
    }
    this.count++;
    return at;
  }

  truncate(count: number): void {
    assert(count >= 0 && count <= this.count, `cannot keep ${count} of ${this.count} entries`);
    this.count = count;
    this.#persistedCount = Math.min(this.#persistedCount, count);
  }

  get sizeBytes(): number {
    return this.count * this.entryBytes;
  }

  get unpersistedBytes(): number {
    return (this.count - this.#persistedCount) * this.entryBytes;
  }

  /** The file position of the first unpersisted entry. */
  get persistedBytes(): number {
    return this.#persistedCount * this.entryBytes;
  }

  /** The entries not yet in the file. The caller writes them at `persistedBytes` and then calls `markPersisted`. */
  unpersisted(): Buffer {
    return this.bytes.subarray(this.persistedBytes, this.sizeBytes);
  }

  markPersisted(): void {
    this.#persistedCount = this.count;
  }
}
