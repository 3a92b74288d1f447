import { batchBaseOffset, batchLastOffset, isBatchChecksumValid, wholeBatchSize } from "../../records/batch.ts";

export interface IntactBatches {
  readonly batches: readonly Buffer[];
  /** If a corrupt batch follows them: the first offset about which the response says nothing. */
  readonly corruptFrom: number | undefined;
}

/** The whole batches of a fetch at offset `from`, up to the first with a wrong checksum or an offset out of order. */
export function intactBatches(bytes: Buffer, from: number): IntactBatches {
  const batches: Buffer[] = [];
  const offsetAfter = (batch: Buffer | undefined): number =>
    batch === undefined ? from : batchLastOffset(batch, 0) + 1;
  for (let at = 0; at < bytes.length;) {
    const size = wholeBatchSize(bytes, at, bytes.length);
    const previous = batches.at(-1);
    const next = offsetAfter(previous);
    // A response may end in a part of a batch, but the first one is always whole.
    if (size === 0 && previous !== undefined) break;
    if (size <= 0 || !isBatchChecksumValid(bytes, at, size)) return { batches, corruptFrom: next };
    const overlapsPrevious = previous !== undefined && batchBaseOffset(bytes, at) < next;
    if (overlapsPrevious || batchLastOffset(bytes, at) < next) {
      // Base offsets have no checksum. If the previous batch follows a gap, it may be the wrong one.
      const isPreviousInDoubt = previous !== undefined && batchBaseOffset(previous, 0) > offsetAfter(batches.at(-2));
      if (isPreviousInDoubt) batches.pop();
      return { batches, corruptFrom: offsetAfter(batches.at(-1)) };
    }
    batches.push(bytes.subarray(at, at + size));
    at += size;
  }
  return { batches, corruptFrom: undefined };
}
