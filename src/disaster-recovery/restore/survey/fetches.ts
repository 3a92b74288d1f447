import type { Admin } from "../../../admin/admin.ts";
import { fetchPartition } from "../../../kafka/client/fetch/fetch-partition.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { batchesIn, type BatchVisitor } from "../../backup/format/record-files.ts";
import { committedBatches } from "../../backup/save/committed-batches.ts";
import type { Transfer } from "../../backup/transfer.ts";

export const FETCH_BYTES = 1024 * 1024;

/** A copy of the batch that has the offset, or else of the next one. It is empty at the end, and undefined out of range. */
export async function fetchAt(
  { client }: Admin,
  at: TopicPartition,
  offset: number,
  channel = "survey",
): Promise<Buffer | undefined> {
  const query = { topic: at.topic, partition: at.partition, offset, bytesMax: 1, readCommitted: false, channel };
  const { bytes } = await fetchPartition(client, query);
  if (bytes === undefined) return undefined;
  const [first = []] = batchesIn(bytes);
  const batch = Buffer.from(first);
  client.host.buffers.release(bytes);
  return batch;
}

/** Like `fetchAt`, but undefined if there is no batch. */
export async function fetchBatch(
  admin: Admin,
  at: TopicPartition,
  offset: number,
  channel?: string,
): Promise<Buffer | undefined> {
  const batch = await fetchAt(admin, at, offset, channel);
  return batch?.length === 0 ? undefined : batch;
}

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
