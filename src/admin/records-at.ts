import { fetchPartition } from "../kafka/client/fetch-partition.ts";
import { readFetched, type FetchedRecords } from "../kafka/client/fetched-batches.ts";
import type { KafkaClient } from "../kafka/client/kafka-client.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";
import { OperationalError } from "../lib/error.ts";

const FETCH_BYTES = 256 * 1024;
const DECOMPRESSED_BYTES = 16 * FETCH_BYTES;

export interface RecordPlace extends TopicPartition {
  readonly offset: number;
}

/** The records of one fetch, including aborted ones. `next` stays at the offset if that is at the log's end or outside the log. */
export async function recordsAt(
  client: KafkaClient,
  { topic, partition, offset }: RecordPlace,
): Promise<Pick<FetchedRecords, "records" | "next">> {
  const query = { topic, partition, offset, bytesMax: FETCH_BYTES, readCommitted: false, channel: "" };
  const bytes = Buffer.from((await fetchPartition(client, query)).bytes ?? []);
  const { records, next, problem } = readFetched(
    { topic, partition, bytes, from: offset, aborted: undefined },
    DECOMPRESSED_BYTES,
  );
  if (problem !== undefined && next === offset)
    throw new OperationalError("CORRUPT_MESSAGE", `failed to read ${placeText(query)}: ${problem}`);
  return { records, next };
}

export function placeText({ topic, partition, offset }: RecordPlace): string {
  return `offset ${offset} of ${topic}-${partition}`;
}
