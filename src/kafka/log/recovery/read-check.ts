import { batchBaseOffset, batchLastOffset, declaredBatchSize, isBatchChecksumValid } from "../../records/batch.ts";
import { scanBatches } from "../segments/scan.ts";
import type { Segment } from "../segments/segment.ts";
import type { OffsetRange } from "../files/damage.ts";

/** Checks on reads from segment files. Recovery reads only the end of a log, so these find the damage in the rest. */

const WINDOW_BYTES = 8192;

/** The result of a read that met a corrupt batch. */
export interface CorruptRead {
  readonly kind: "corrupt";
  readonly baseOffset: number;
}

/**
 * Whether the batches in bytes[0, end) are valid, and always the first one. `bytes` starts with a batch, `leftBytes`
 * before the end of the file, and may end inside one. `offsets` are those of the segment.
 */
export function areBatchesIntact(bytes: Buffer, end: number, leftBytes: number, offsets: OffsetRange): boolean {
  let at = 0;
  let next = offsets.from;
  do {
    const size = declaredBatchSize(bytes, at, bytes.length);
    if (size <= 0 || size > leftBytes - at) return false;
    if (size > bytes.length - at) break;
    if (!isBatchChecksumValid(bytes, at, size) || batchBaseOffset(bytes, at) < next) return false;
    next = batchLastOffset(bytes, at) + 1;
    at += size;
  } while (at < end);
  // No checksum covers a base offset. One that has grown overlaps the next batch, or leaves the segment's range.
  const hasNextHeader = declaredBatchSize(bytes, at, bytes.length) > 0;
  const overlapsNext = hasNextHeader && batchBaseOffset(bytes, at) < next;
  return next <= offsets.to && !overlapsNext;
}

/** Whether the batches that a search for `offset` has skipped, up to `position`, are valid: else they may contain it. */
export function isGapIntact(
  segment: Segment,
  offset: number,
  { from, position = segment.writtenBytes }: Record<"from" | "position", number | undefined>,
): Promise<boolean> {
  return segment.use(async (file) => {
    const indexed = from ?? (await segment.offsetIndex.positionFor(offset));
    // Without a batch between the index entry and the gap, nothing shows that the entry has not led past the offset.
    const isEntryInDoubt = indexed >= position;
    const start = isEntryInDoubt ? 0 : indexed;
    const options = { bodies: "all", windowBytes: WINDOW_BYTES } as const;
    let next = segment.baseOffset;
    const scan = await scanBatches(file, start, position, options, (buffer, at, size) => {
      if (!isBatchChecksumValid(buffer, at, size) || batchBaseOffset(buffer, at) < next) return true;
      next = batchLastOffset(buffer, at) + 1;
      return isEntryInDoubt && next > offset;
    });
    return scan.reason === "end";
  });
}
