import type { Disk } from "../../../host/disk.ts";
import {
  batchBaseOffset,
  batchLastOffset,
  batchMagic,
  batchMaxTimestamp,
  batchProducerId,
  batchRecordCount,
  isBatchChecksumValid,
} from "../../records/batch.ts";
import { DECOMPRESSED_BYTES_MAX } from "../../records/compression.ts";
import { RecordReader } from "../../records/record-reader.ts";
import { scanBatches, type BatchVisitor, type ScanResult } from "../segments/scan.ts";

const WINDOW_BYTES = 1024 * 1024;

/**
 * The end offset of a swap file, or undefined if it cannot be verified. No checksum covers a base offset, and a cleaned
 * segment may have any gaps. So each batch must lie below the next, and the last one must be where its original is.
 * `sourcesAt` gives the paths of the old segments that may have an offset.
 */
export async function verifiedEndOfSwap(
  disk: Disk,
  swap: { readonly path: string; readonly baseOffset: number },
  sourcesAt: (offset: number) => readonly string[],
): Promise<number | undefined> {
  let endOffset = swap.baseOffset;
  const scan = await scanFile(disk, swap.path, (buffer, at, size) => {
    const isValid = isBatchChecksumValid(buffer, at, size) && batchBaseOffset(buffer, at) >= endOffset;
    if (isValid) endOffset = batchLastOffset(buffer, at) + 1;
    return !isValid;
  });
  if (scan.reason !== "end") return undefined;
  const last = await batchAt(disk, swap.path, endOffset - 1);
  if (last === undefined) return swap.baseOffset;
  for (const path of sourcesAt(endOffset - 1)) {
    const original = await batchAt(disk, path, endOffset - 1);
    if (original !== undefined && isCleanedFrom(last, original, "one")) return endOffset;
  }
  return undefined;
}

/** A cleaner copies a batch whole, or some of its records, or only its header. `passes`: how often it may have done so. */
export function isCleanedFrom(copy: Buffer, original: Buffer, passes: "one" | "any"): boolean {
  if (copy.equals(original)) return true;
  const isHeaderOnly = batchMagic(copy, 0) >= 2 && batchRecordCount(copy, 0) === 0;
  if (!isHeaderOnly) return isFirstRecordIn(copy, original);
  const hasSame = (field: (batch: Buffer, at: number) => unknown): boolean => field(copy, 0) === field(original, 0);
  // A header keeps its timestamp, but an earlier pass may have lowered that by removing the newest records.
  const mayBeThinned = passes === "any" && batchMaxTimestamp(copy, 0) < batchMaxTimestamp(original, 0);
  return hasSame(batchBaseOffset) && hasSame(batchProducerId) && (mayBeThinned || hasSame(batchMaxTimestamp));
}

function isFirstRecordIn(copy: Buffer, original: Buffer): boolean {
  const reader = new RecordReader();
  const keyAndValue = (): Buffer => Buffer.concat([reader.key(), reader.value()].filter((part) => part !== null));
  reader.open(copy, 0, copy.length, DECOMPRESSED_BYTES_MAX);
  if (!reader.next()) return false;
  const first = { offset: reader.offset, timestamp: reader.timestamp, content: keyAndValue() };
  reader.open(original, 0, original.length, DECOMPRESSED_BYTES_MAX);
  while (reader.next()) {
    if (reader.offset !== first.offset) continue;
    return reader.timestamp === first.timestamp && keyAndValue().equals(first.content);
  }
  return false;
}

/** The file's first batch that ends at or above `offset`. */
async function batchAt(disk: Disk, path: string, offset: number): Promise<Buffer | undefined> {
  let batch: Buffer | undefined;
  await scanFile(disk, path, (buffer, at, size) => {
    if (batchLastOffset(buffer, at) >= offset) batch = buffer.subarray(at, at + size);
    return batch !== undefined;
  });
  return batch;
}

async function scanFile(disk: Disk, path: string, visit: BatchVisitor): Promise<ScanResult> {
  const file = await disk.open(path, "read");
  try {
    return await scanBatches(file, 0, file.sizeSync(), { bodies: "all", windowBytes: WINDOW_BYTES }, visit);
  } finally {
    await file.close();
  }
}
