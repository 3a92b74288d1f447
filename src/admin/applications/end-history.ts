import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { partitionOffsets, type OffsetOptions } from "../../kafka/client/partition-offsets.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { EndSample } from "../../kafka/protocol/extensions.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";

/** A partition's end, and its leader's history of it. The history needs no record's timestamp and no client's clock. */
export interface PartitionEnd extends TopicPartition {
  /** The high watermark, or with `readCommitted` the last stable offset. */
  readonly endOffset: number;
  /**
   * High watermarks, oldest first, up to the present. They are 5 s apart in the last minute, and coarser for half an
   * hour before it. They begin again with each new leader. Empty from Apache's brokers.
   */
  readonly history: readonly EndSample[];
}

/** Omits the partitions whose leader does not respond, or which the caller may not describe. */
export async function readEndHistories(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
  options: OffsetOptions = {},
): Promise<PartitionEnd[]> {
  const queries = partitions.map(({ topic, partition }) => ({ topic, partition, at: "latest" as const }));
  const results = await partitionOffsets(client, queries, { ...options, withHistory: true });
  return results
    .filter(({ code }) => code === ErrorCode.NONE)
    .map(({ topic, partition, offset, history = [] }) => ({ topic, partition, endOffset: offset, history }));
}

/** How far back the history goes. */
export function coveredMs(history: readonly EndSample[]): number {
  return history[0]?.ageMs ?? 0;
}

/** How many offsets were added in the last `ms`, or since the history began. Transactions' markers count too. */
export function writtenWithin(history: readonly EndSample[], ms: number): number {
  return Math.round((history.at(-1)?.offset ?? 0) - endAt(history, ms));
}

/** Assumes a steady rate between two samples. */
function endAt(history: readonly EndSample[], ageMs: number): number {
  const index = history.findIndex((sample) => sample.ageMs <= ageMs);
  const [before, after] = [history[index - 1], history[index]];
  if (before === undefined || after === undefined) return after?.offset ?? 0;
  return after.offset - ((after.offset - before.offset) * (ageMs - after.ageMs)) / (before.ageMs - after.ageMs);
}
