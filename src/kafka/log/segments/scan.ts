import type { File } from "../../../host/disk.ts";
import { BATCH_HEADER_BYTES, BATCH_PREFIX_BYTES, batchIsControl, declaredBatchSize } from "../../records/batch.ts";

/** Called with the batch of `size` bytes at buffer[at…], whose file position is `position`. Returns true to stop. */
export type BatchVisitor = (buffer: Buffer, at: number, size: number, position: number) => boolean | void;

export interface ScanOptions {
  /** Which batches the visitor needs in full. For the others it may read only the header. */
  readonly bodies: "all" | "control" | "none";
  readonly windowBytes: number;
  /** How many of the first reads are synchronous. Only for small windows. */
  readonly syncReads?: number;
  /** Awaited before each read. */
  readonly pace?: ((bytes: number) => Promise<void>) | undefined;
}

/** Its window is large enough to find a batch between two index entries in one read. */
export const HEADER_SCAN: ScanOptions = { bodies: "none", windowBytes: 8192 };
export const FIRST_HEADER_SCAN: ScanOptions = { bodies: "none", windowBytes: 0 };

export interface ScanResult {
  /** The end of the last visited batch or, if the visitor stopped the scan, the start of that batch. */
  readonly position: number;
  /** `truncated`: a batch extends beyond the end. `corrupt`: a batch has an invalid size or magic byte. */
  readonly reason: "end" | "stopped" | "truncated" | "corrupt";
}

/** Scans the batches in file[start, end), in any format, through one reusable buffer. */
export async function scanBatches(
  file: File,
  start: number,
  end: number,
  options: ScanOptions,
  visit: BatchVisitor,
): Promise<ScanResult> {
  let window = Buffer.allocUnsafe(Math.max(BATCH_HEADER_BYTES, Math.min(options.windowBytes, end - start)));
  let windowAt = start;
  let filled = 0;
  let syncReads = options.syncReads ?? 0;
  for (let position = start; ;) {
    const at = position - windowAt;
    const size = at < filled ? declaredBatchSize(window, at, filled) : 0;
    if (size < 0) return { position, reason: "corrupt" };
    const available = filled - at;
    const needed = size === 0 ? BATCH_PREFIX_BYTES : bytesNeeded(window, at, size, available, options);
    if (position + needed > end || size > end - position)
      return { position, reason: position === end ? "end" : "truncated" };
    if (available < needed) {
      if (window.length < needed) window = Buffer.allocUnsafe(needed);
      const into = window.subarray(0, Math.min(window.length, end - position));
      if (options.pace !== undefined) await options.pace(into.length);
      filled = syncReads-- > 0 ? file.readSync(into, position) : await file.read(into, position);
      windowAt = position;
      if (filled < needed) return { position, reason: "truncated" };
    } else {
      if (visit(window, at, size, position) === true) return { position, reason: "stopped" };
      position += size;
    }
  }
}

function bytesNeeded(window: Buffer, at: number, size: number, available: number, options: ScanOptions): number {
  if (options.bodies === "all") return size;
  const header = Math.min(size, BATCH_HEADER_BYTES);
  return options.bodies === "control" && available >= header && batchIsControl(window, at) ? size : header;
}
