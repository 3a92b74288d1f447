import { basename } from "node:path";
import type { Disk, File } from "../../host/disk.ts";
import { BATCH_PREFIX_BYTES, declaredBatchSize } from "../../kafka/records/batch.ts";
import { UsageError } from "../../lib/error.ts";

const WINDOW_BYTES = 65_536;
/** The limit on a batch's decompressed size. */
export const DECOMPRESSED_BYTES_MAX = 0x4000_0000;

/** The offset that a segment's files are named after. Throws ERR_USAGE if the name is not a number. */
export function baseOffsetOf(path: string): number {
  const [digits = ""] = basename(path).split(".");
  if (!/^\d+$/.test(digits) || !Number.isSafeInteger(Number(digits)))
    throw new UsageError("the name must begin with the segment's base offset, as in 0.log");
  return Number(digits);
}

/** Reads the batches of a `.log` file, up to the size that it had when it was opened. */
export class SegmentFile {
  readonly size: number;
  readonly #file: File;
  #window: Buffer = Buffer.alloc(0);
  #windowAt = 0;

  constructor(disk: Disk, path: string) {
    this.#file = disk.openSync(path, "read");
    this.size = this.#file.sizeSync();
  }

  /** The batch at `position`; "end" if the file ends before it does, "invalid" if its length or magic byte is. */
  batchAt(position: number): Buffer | "end" | "invalid" {
    if (position < 0) return "invalid";
    if (position + BATCH_PREFIX_BYTES >= this.size) return "end";
    const prefix = this.#read(position, BATCH_PREFIX_BYTES);
    const size = declaredBatchSize(prefix, 0, prefix.length);
    if (size < 0) return "invalid";
    if (size === 0 || position + size > this.size) return "end";
    const batch = this.#read(position, size);
    // A running broker may have truncated the file.
    return batch.length < size ? "end" : batch;
  }

  close(): void {
    this.#file.closeSync();
  }

  #read(position: number, length: number): Buffer {
    if (position < this.#windowAt || position + length > this.#windowAt + this.#window.length) {
      const window = Buffer.allocUnsafe(Math.max(length, WINDOW_BYTES));
      this.#window = window.subarray(0, this.#file.readSync(window, position));
      this.#windowAt = position;
    }
    return this.#window.subarray(position - this.#windowAt, position - this.#windowAt + length);
  }
}
