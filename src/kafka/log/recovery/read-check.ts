import { declaredBatchSize, isBatchChecksumValid } from "../../records/batch.ts";
import { scanBatches } from "../segments/scan.ts";
import type { Segment } from "../segments/segment.ts";

/** Checks on reads from segment files. Recovery reads only the end of a log, so these find the damage in the rest. */

const WINDOW_BYTES = 8192;

/** The result of a read that met a corrupt batch. */
export interface CorruptRead {
  readonly kind: "corrupt";
  readonly baseOffset: number;
}

/**
 * Whether the batches in bytes[0, end) are valid, and always the first one. `bytes` starts with a batch, `leftBytes`
 * before the end of the file, and may end inside one.
 */
export function areBatchesIntact(bytes: Buffer, end: number, leftBytes: number): boolean {
  for (let at = 0; at === 0 || at < end;) {
    const size = declaredBatchSize(bytes, at, bytes.length);
    if (size <= 0 || size > leftBytes - at) return false;
    if (size > bytes.length - at) return true;
    if (!isBatchChecksumValid(bytes, at, size)) return false;
    at += size;
  }
  return true;
}

/** Whether the batches that a search for `offset` has skipped, up to `position`, are valid: else they may contain it. */
export function isGapIntact(segment: Segment, offset: number, position = segment.writtenBytes): Promise<boolean> {
  return segment.use(async (file) => {
    const start = Math.min(segment.offsetIndex.positionFor(offset), position);
    const options = { bodies: "all", windowBytes: WINDOW_BYTES } as const;
    const scan = await scanBatches(file, start, position, options, (buffer, at, size) => {
      return !isBatchChecksumValid(buffer, at, size);
    });
    return scan.reason === "end";
  });
}
