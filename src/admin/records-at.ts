import { fetchPartition } from "../kafka/client/fetch/fetch-partition.ts";
import { AbortFilter, readFetched, type ConsumedRecord } from "../kafka/client/fetch/fetched-batches.ts";
import type { KafkaClient } from "../kafka/client/kafka-client.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";
import { batchLastOffset, batchProducerId, wholeBatchSize } from "../kafka/records/batch.ts";
import { OperationalError } from "../lib/error.ts";
import { isRestoreId } from "../kafka/marks/marks.ts";

const FETCH_BYTES = 256 * 1024;
const DECOMPRESSED_BYTES = 16 * FETCH_BYTES;

export interface RecordPlace extends TopicPartition {
  readonly offset: number;
}

export interface FoundRecord extends ConsumedRecord {
  readonly isAborted: boolean;
  /** Whether a restore has given it a new offset. */
  readonly isRestored: boolean;
}

/** The records of one fetch, including aborted ones. `next` stays at the offset if that is outside the log's stable part. */
export async function recordsAt(
  client: KafkaClient,
  { topic, partition, offset }: RecordPlace,
): Promise<{ records: FoundRecord[]; next: number }> {
  const query = { topic, partition, offset, bytesMax: FETCH_BYTES, readCommitted: true, channel: "" };
  const fetched = await fetchPartition(client, query);
  const bytes = Buffer.from(fetched.bytes ?? []);
  const { records, next, problem } = readFetched(
    { topic, partition, bytes, from: offset, aborted: undefined },
    DECOMPRESSED_BYTES,
  );
  if (problem !== undefined && next === offset)
    throw new OperationalError("CORRUPT_MESSAGE", `failed to read ${placeText(query)}: ${problem}`);
  return { records: [...withBatchFacts(records, bytes, new AbortFilter(fetched.aborted))], next };
}

function* withBatchFacts(
  records: readonly ConsumedRecord[],
  bytes: Buffer,
  aborts: AbortFilter,
): Generator<FoundRecord> {
  let [at, lastOffset] = [0, -1];
  let facts = { isAborted: false, isRestored: false };
  for (const record of records) {
    while (record.offset > lastOffset) {
      const size = wholeBatchSize(bytes, at, bytes.length);
      facts = { isAborted: aborts.isAborted(bytes, at, size), isRestored: isRestoreId(batchProducerId(bytes, at)) };
      lastOffset = batchLastOffset(bytes, at);
      at += size;
    }
    yield { ...record, ...facts };
  }
}

export function placeText({ topic, partition, offset }: RecordPlace): string {
  return `offset ${offset} of ${topic}-${partition}`;
}
