import type { Long } from "../../../lib/bytes/long.ts";
import { batchBaseOffset, batchMagic, batchMaxTimestamp } from "../../records/batch.ts";
import { RecordReader } from "../../records/record-reader.ts";

export type FoundInBatch =
  | { readonly kind: "found"; readonly timestamp: Long; readonly offset: number; readonly overLimit?: true }
  | { readonly kind: "none" };

/**
 * Finds the batch's first record at or above both `timestamp` and `startOffset`. If the records cannot be read, returns
 * the batch's first offset, which may be early but is never late.
 */
export function findInBatch(
  batch: Buffer,
  timestamp: Long,
  startOffset: number,
  decompressedBytesMax: number,
): FoundInBatch {
  const record = new RecordReader();
  record.open(batch, 0, batch.length, decompressedBytesMax);
  while (record.next()) {
    if (record.timestamp >= timestamp && record.offset >= startOffset)
      return { kind: "found", timestamp: record.timestamp, offset: record.offset };
  }
  if (record.problem === undefined) return { kind: "none" };
  return {
    kind: "found",
    timestamp: batchMaxTimestamp(batch, 0),
    offset: batchMagic(batch, 0) < 2 ? startOffset : Math.max(startOffset, batchBaseOffset(batch, 0)),
    ...(record.problem.kind === "too large" && { overLimit: true }),
  };
}
