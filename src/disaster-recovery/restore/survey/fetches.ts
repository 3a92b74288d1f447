import { fetchPartition } from "../../../kafka/client/fetch/fetch-partition.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { batchesIn, type BatchVisitor } from "../../backup/format/record-files.ts";
import { committedBatches } from "../../backup/save/committed-batches.ts";
import type { Transfer } from "../../backup/transfer.ts";

export const FETCH_BYTES = 1024 * 1024;

/**
 * Visits the committed batches from the offset `from` on, as a backup would store them, while `wants` the next offset.
 * Returns how many of the offsets compaction has removed. Undefined if retention or an open transaction has kept it from reading all.
 */
export async function visitCommitted(
  transfer: Transfer,
  { from, wants, ...at }: TopicPartition & { readonly from: number; readonly wants: (offset: number) => boolean },
  channel: string,
  visit: BatchVisitor,
): Promise<number | undefined> {
  const { client } = transfer.admin;
  let compacted = 0;
  for (let offset = from; wants(offset);) {
    const { bytes, aborted } = await fetchPartition(client, {
      ...at,
      offset,
      bytesMax: FETCH_BYTES,
      readCommitted: true,
      channel,
    });
    const read = bytes && committedBatches(bytes, aborted, { from: offset, end: Infinity });
    if (bytes === undefined || read === undefined || read.next <= offset) return undefined;
    for (const chunk of read.chunks) for (const batch of batchesIn(chunk)) visit(batch, 0, batch.length);
    compacted += read.next - offset - read.records - read.skipped;
    offset = read.next;
    await transfer.pace(bytes.length);
    client.host.buffers.release(bytes);
  }
  return compacted;
}
