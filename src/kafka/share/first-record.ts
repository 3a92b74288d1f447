import { RecordWorkError, type RecordWork } from "../log/work/record-work.ts";
import { batchLastOffsetDelta, batchMagic, batchRecordCount } from "../records/batch.ts";
import type { OffsetRange } from "./spans.ts";

/** The first of a batch's offsets that may have a record, or `to` if compaction has removed them all. */
export async function firstRecordOffset(work: RecordWork, batch: Buffer, { from, to }: OffsetRange): Promise<number> {
  const isCompacted = batchMagic(batch, 0) >= 2 && batchRecordCount(batch, 0) <= batchLastOffsetDelta(batch, 0);
  if (!isCompacted) return from;
  try {
    const found = await work.run("findTimestamp", { batch, timestamp: -Infinity, startOffset: from });
    return found.kind === "found" ? Math.min(found.offset, to) : to;
  } catch (error) {
    if (error instanceof RecordWorkError) return from;
    throw error;
  }
}
