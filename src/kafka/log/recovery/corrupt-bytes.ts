import type { File } from "../../../host/disk.ts";
import { BATCH_PREFIX_BYTES, batchBaseOffset, declaredBatchSize, isBatchChecksumValid } from "../../records/batch.ts";
import { scanBatches } from "../segments/scan.ts";
import type { OffsetRange } from "../files/damage.ts";
import { isZeroed } from "../files/zeros.ts";

const WINDOW_BYTES = 1024 * 1024;
const SECTOR_BYTES = 512;
/** An intact batch may start or end with fewer. */
const ZEROS_MIN = 12;
const LENGTH_AT = 8;
const LENGTH_END = 12;
/** A batch is never longer than a request, and socket.request.max.bytes is 100 MiB by default. */
const BATCH_BYTES_MAX = 128 * 1024 * 1024;

/** A run of bytes in a segment file that is not a valid batch. */
export interface CorruptBytes {
  /** The position of the next valid batch, or the end of the file. */
  readonly end: number;
  /** `batch`: one that was written in full. `more`: such a batch, and other bytes. `partial`: perhaps an interrupted write. */
  readonly kind: "batch" | "more" | "partial";
  /** Of a `batch`. */
  readonly baseOffset?: number;
}

/** Measures the corrupt bytes at `start`. `offsets` is where the base offset of the next batch must lie. */
export async function measureCorruptBytes(
  file: File,
  start: number,
  fileBytes: number,
  offsets: OffsetRange,
): Promise<CorruptBytes> {
  const header = Buffer.alloc(BATCH_PREFIX_BYTES);
  const headerBytes = await file.read(header, start);
  const lacksHeader = headerBytes < header.length || isZeroed(header);
  if (lacksHeader) return { end: await findBatch(file, start + 1, fileBytes, offsets), kind: "partial" };
  const baseOffset = batchBaseOffset(header, 0);
  const inPlace = baseOffset === offsets.from;
  const declaredEnd = start + LENGTH_END + header.readInt32BE(LENGTH_AT);
  const fits = declaredEnd >= start + BATCH_PREFIX_BYTES && declaredEnd <= fileBytes;
  const lastSector = Math.floor((declaredEnd - ZEROS_MIN) / SECTOR_BYTES) * SECTOR_BYTES;
  const isWritten = fits && !(await hasZeroSector(file, lastSector, lastSector + SECTOR_BYTES));
  if (fits && declaredEnd === fileBytes) return { end: declaredEnd, kind: isWritten ? "batch" : "partial", baseOffset };
  const end = await findBatch(file, start + 1, fileBytes, offsets);
  // The checksum does not cover the length field, so it still matches if only that is wrong.
  if (await hasValidChecksum(file, start, end)) return { end, kind: "batch", baseOffset };
  // A record's value may itself contain a batch. Prefer the header's word that the bytes belong to this batch.
  if (fits && (await isBatchAt(file, declaredEnd, fileBytes))) return { end: declaredEnd, kind: "batch", baseOffset };
  const isHeaderPlausible = inPlace && declaredEnd - start <= BATCH_BYTES_MAX;
  // For the same reason this counts as a torn write, even if `findBatch` has found a batch in the rest of the file.
  if (isHeaderPlausible && declaredEnd > fileBytes) return { end: fileBytes, kind: "partial" };
  return { end, kind: isWritten && inPlace ? "more" : "partial" };
}

/** Whether a sector's share of the bytes is all zeros, as it may be after a power cut. */
export async function hasZeroSector(file: File, start: number, end: number): Promise<boolean> {
  const bytes = Buffer.alloc(Math.min(end - start, 2 * WINDOW_BYTES));
  await file.read(bytes, start);
  for (let at = 0, to = SECTOR_BYTES - (start % SECTOR_BYTES); to <= bytes.length; at = to, to += SECTOR_BYTES)
    if (to - at >= ZEROS_MIN && isZeroed(bytes.subarray(at, to))) return true;
  return false;
}

/** The position of the first valid batch from `start` on whose base offset is in range; `fileBytes` if none is. */
async function findBatch(file: File, start: number, fileBytes: number, offsets: OffsetRange): Promise<number> {
  const window = Buffer.allocUnsafe(Math.min(WINDOW_BYTES, Math.max(0, fileBytes - start)));
  const to = Math.min(offsets.to, offsets.from + 2 ** 31);
  const zeros = Buffer.alloc(window.length);
  for (let position = start; position + BATCH_PREFIX_BYTES <= fileBytes;) {
    const filled = await file.read(window, position);
    const starts = filled - BATCH_PREFIX_BYTES + 1;
    if (starts <= 0) break;
    // The unused part of a preallocated segment.
    const candidates = window.compare(zeros, 0, filled, 0, filled) === 0 ? 0 : starts;
    for (let at = 0; at < candidates; at++) {
      if (declaredBatchSize(window, at, filled) <= 0) continue;
      const baseOffset = batchBaseOffset(window, at);
      const isInRange = baseOffset >= offsets.from && baseOffset < to;
      if (isInRange && (await isBatchAt(file, position + at, fileBytes))) return position + at;
    }
    position += starts;
  }
  return fileBytes;
}

async function isBatchAt(file: File, position: number, fileBytes: number): Promise<boolean> {
  let valid = false;
  const end = Math.min(fileBytes, position + BATCH_BYTES_MAX);
  await scanBatches(file, position, end, { bodies: "all", windowBytes: 0 }, (buffer, at, size) => {
    valid = isBatchChecksumValid(buffer, at, size);
    return true;
  });
  return valid;
}

async function hasValidChecksum(file: File, start: number, end: number): Promise<boolean> {
  if (end - start > BATCH_BYTES_MAX || end - start < BATCH_PREFIX_BYTES) return false;
  const bytes = Buffer.allocUnsafe(end - start);
  await file.read(bytes, start);
  bytes.writeInt32BE(bytes.length - LENGTH_END, LENGTH_AT);
  return declaredBatchSize(bytes, 0, bytes.length) > 0 && isBatchChecksumValid(bytes, 0, bytes.length);
}
