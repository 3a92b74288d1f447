import { isDeepStrictEqual } from "node:util";
import type { Host } from "../../../host/host.ts";
import { fetchPartition } from "../../../kafka/client/fetch/fetch-partition.ts";
import { readFetched, type ConsumedRecord } from "../../../kafka/client/fetch/fetched-batches.ts";
import type { KafkaClient } from "../../../kafka/client/kafka-client.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { batchIsControl, batchLastOffset, batchLeaderEpoch, batchMaxTimestamp } from "../../../kafka/records/batch.ts";
import { gapStartOf, isChosenGap } from "../../../kafka/records/gap-marker.ts";
import { must } from "../../../lib/assert.ts";
import { fetchBatch } from "../cluster-reads.ts";
import type { PartitionCopy } from "../format/manifest.ts";
import { batchesIn, readLastBatch, readRecordFile } from "../format/record-files.ts";
import { fetchShared } from "../shared-fetches.ts";
import type { Transfer } from "../transfer.ts";

export type Continuity = "same" | "different" | "unknown";

export interface CopiedPartition extends TopicPartition {
  readonly directory: string;
  readonly copy: PartitionCopy;
}

/** The source's first batch that ends at or after the offset. */
type BatchReader = (offset: number) => Promise<Buffer | "out of range" | "none">;

/**
 * Whether the partition still has the last record of its copy. A missing record proves nothing: retention or compaction
 * may have removed it. But a gap's marker names the offsets that were lost. After compaction, the last record
 * that is left can still show a difference.
 */
export async function compareLastRecord(
  client: KafkaClient,
  source: CopiedPartition,
  request: { readonly channel: string; readonly retryTimeoutMs: number },
): Promise<Continuity> {
  const { host } = client;
  const { topic, partition, directory, copy } = source;
  const stored = await readLastBatch(host, directory, copy);
  if (stored === undefined) return "unknown";
  const ours = lastRecordOf(source, Buffer.from(stored));
  host.buffers.release(stored);
  const readBatch: BatchReader = async (offset) => {
    const query = { topic, partition, offset, bytesMax: 1, readCommitted: false, ...request };
    const { bytes } = await fetchPartition(client, query);
    if (bytes === undefined) return "out of range";
    const [first] = batchesIn(bytes);
    const batch = first === undefined ? "none" : Buffer.from(first);
    host.buffers.release(bytes);
    return batch;
  };
  const theirs = await readBatch(ours.offset);
  if (typeof theirs === "string") return "unknown";
  const result = compare(ours, theirs);
  if (result !== "unknown") return result;

  const firstOffset = Math.max(copy.sourceStart ?? 0, must(copy.files[0], "the first file").offset);
  const hasEarlier = recordsOf(source, theirs).some(({ offset }) => offset < ours.offset);
  const survivor = hasEarlier ? theirs : await lastBatchBetween(readBatch, firstOffset, ours.offset);
  return survivor !== undefined && (await contradicts(host, source, ours, survivor)) ? "different" : "unknown";
}

/** Undefined unless a gap has taken the offset of the copy's last record. */
export async function findGapOverLast(
  client: KafkaClient,
  { topic, partition, copy: { last } }: Omit<CopiedPartition, "directory">,
  request: { readonly channel: string; readonly retryTimeoutMs: number },
): Promise<"lost" | "chosen" | undefined> {
  if (last === undefined) return undefined;
  const marker = await fetchBatch(client, { topic, partition }, last.offset, request);
  if (marker === undefined || !givesUp(marker, last.offset)) return undefined;
  return isChosenGap(marker, 0, marker.length) ? "chosen" : "lost";
}

/** Compares many partitions in few requests. The result lacks those that need `compareLastRecord`. */
export async function compareLastBatches(
  transfer: Transfer,
  sources: readonly CopiedPartition[],
): Promise<Map<CopiedPartition, Continuity>> {
  const { host } = transfer;
  const found = new Map<CopiedPartition, Continuity>();
  const withRecords = sources.filter(({ copy }) => copy.last !== undefined && copy.files.length > 0);
  await fetchShared(transfer, withRecords, {
    readCommitted: false,
    offsetOf: ({ copy }) => must(copy.last, "the last batch").offset,
    bytesOf: ({ copy }) => must(copy.last, "the last batch").bytes,
    stopsAtEstimate: true,
    async visit(source, { bytes }) {
      const [theirs] = bytes === undefined ? [] : batchesIn(bytes);
      if (theirs === undefined) return void found.set(source, "unknown");
      const stored = must(await readLastBatch(host, source.directory, source.copy), "the last batch");
      const result = stored.equals(theirs) ? "same" : compare(lastRecordOf(source, stored), theirs);
      host.buffers.release(stored);
      if (result !== "unknown") found.set(source, result);
    },
  });
  return found;
}

function lastRecordOf(at: TopicPartition, stored: Buffer): ConsumedRecord {
  return must(recordsOf(at, stored).at(-1), "the last record of a stored batch");
}

export function isSameRecord(a: ConsumedRecord, b: ConsumedRecord): boolean {
  const fields = ["timestamp", "key", "value", "headers"] as const;
  return fields.every((field) => isDeepStrictEqual(a[field], b[field]));
}

export function recordsOf({ topic, partition }: TopicPartition, bytes: Buffer, from = 0): readonly ConsumedRecord[] {
  return readFetched({ topic, partition, bytes, from, aborted: undefined }).records;
}

/** Whether the first batch that a fetch at `offset` returns says that a gap has taken that offset. */
export function givesUp(fetched: Buffer, offset: number): boolean {
  const [batch] = batchesIn(fetched);
  if (batch === undefined || batchLastOffset(batch, 0) < offset) return false;
  return (gapStartOf(batch, 0, batch.length) ?? Infinity) <= offset;
}

function compare(ours: ConsumedRecord, batch: Buffer): Continuity {
  if (givesUp(batch, ours.offset)) return "different";
  if (batchIsControl(batch, 0)) return batchLastOffset(batch, 0) === ours.offset ? "different" : "unknown";
  const theirs = recordsOf(ours, batch).find(({ offset }) => offset === ours.offset);
  if (theirs === undefined) return "unknown";
  return isSameRecord(ours, theirs) ? "same" : "different";
}

/** A binary search for the last batch that ends in [start, end). */
async function lastBatchBetween(readBatch: BatchReader, start: number, end: number): Promise<Buffer | undefined> {
  let found: Buffer | undefined;
  for (let [low, high] = [start, end]; low < high;) {
    const middle = Math.floor((low + high) / 2);
    const batch = await readBatch(middle);
    if (batch === "out of range") low = middle + 1;
    else if (batch === "none" || batchLastOffset(batch, 0) >= end) high = middle;
    else [found, low] = [batch, Math.max(middle, batchLastOffset(batch, 0)) + 1];
  }
  return found;
}

/** Whether the copy has another record at the place of a batch that precedes its `last` record. */
async function contradicts(host: Host, source: CopiedPartition, last: ConsumedRecord, batch: Buffer): Promise<boolean> {
  // Finding a stored record means reading its file, which a healthy partition should not cost in every run.
  const seemsNewer = batchMaxTimestamp(batch, 0) > last.timestamp || batchLeaderEpoch(batch, 0) > last.leaderEpoch;
  if (!seemsNewer) return false;
  const theirs = recordsOf(source, batch).findLast(({ offset }) => offset < last.offset);
  const ours = await readStoredRecord(host, source, theirs?.offset ?? batchLastOffset(batch, 0));
  return ours !== undefined && compare(ours, batch) === "different";
}

async function readStoredRecord(
  host: Host,
  source: CopiedPartition,
  offset: number,
): Promise<ConsumedRecord | undefined> {
  const file = source.copy.files.findLast((one) => one.offset <= offset);
  if (file === undefined) return undefined;
  for await (const chunk of readRecordFile(host, source.directory, file))
    for (const batch of batchesIn(chunk))
      if (batchLastOffset(batch, 0) >= offset)
        return recordsOf(source, Buffer.from(batch)).find((record) => record.offset === offset);
  return undefined;
}
