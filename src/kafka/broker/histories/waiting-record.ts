import { AbortFilter } from "../../client/fetch/fetched-batches.ts";
import type { WaitingRecord } from "../../protocol/group-activity/types.ts";
import {
  batchBaseOffset,
  batchIsControl,
  batchLastOffset,
  batchMagic,
  batchRecordCount,
  wholeBatchSize,
} from "../../records/batch.ts";
import { waitedMs } from "../../replication/end-history.ts";
import type { Partition } from "../../replication/partition.ts";
import type { EndSampler } from "./end-sampler.ts";

/** Most searches end at the first batch. One that meets only markers and aborted records gives up after these reads. */
const READ_BYTES = [1, 64 * 1024, 512 * 1024];

/** For the partition's leader. It reads only the headers of batches, and never decompresses one. */
export async function waitingRecord(
  partition: Partition,
  from: number,
  ends: Pick<EndSampler, "stableSamplesOf">,
): Promise<WaitingRecord | undefined> {
  const offset = await firstReadableOffset(partition, from);
  return offset === undefined ? undefined : { offset, waitedMs: waitedMs(ends.stableSamplesOf(partition), offset) };
}

async function firstReadableOffset({ log }: Partition, from: number): Promise<number | undefined> {
  let offset = Math.max(from, log.startOffset);
  for (const maxBytes of READ_BYTES) {
    const maxOffset = log.lastStableOffset;
    if (offset >= maxOffset) return undefined;
    const read = await log.read({ offset, maxBytes, maxOffset, minOneMessage: true });
    if (read.kind !== "read" || read.bytes === 0) return undefined;
    const aborted = await log.readAbortedTransactions(offset, read.nextOffset);
    if (!Array.isArray(aborted)) return undefined;
    const found = firstReadableIn(Buffer.concat(read.chunks, read.bytes), offset, new AbortFilter(aborted));
    if (found !== undefined) return found;
    offset = read.nextOffset;
  }
  return undefined;
}

function firstReadableIn(bytes: Buffer, from: number, aborts: AbortFilter): number | undefined {
  for (let at = 0, size = 0; (size = wholeBatchSize(bytes, at, bytes.length)) > 0; at += size) {
    if (aborts.isAborted(bytes, at, size) || batchIsControl(bytes, at)) continue;
    // The older formats give the offset of a batch's last record, which always exists.
    if (batchMagic(bytes, at) < 2) return from;
    const first = batchBaseOffset(bytes, at);
    // Compaction may have left only records before `from`.
    const offsetsBefore = Math.max(0, from - first);
    if (batchLastOffset(bytes, at) >= from && batchRecordCount(bytes, at) > offsetsBefore) return first + offsetsBefore;
  }
  return undefined;
}
