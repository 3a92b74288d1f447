import type { KafkaClient } from "../kafka/client/kafka-client.ts";
import { partitionOffsets } from "../kafka/client/partition-offsets.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";

/** The offsets that a reader of committed records cannot reach, because a transaction is open at the first of them. */
export interface HiddenRange extends TopicPartition {
  readonly from: number;
  readonly to: number;
}

/** Makes one attempt, and leaves out the partitions that do not respond. */
export async function hiddenRanges(client: KafkaClient, partitions: readonly TopicPartition[]): Promise<HiddenRange[]> {
  const queries = partitions.map(({ topic, partition }) => ({ topic, partition, at: "latest" as const }));
  // In this order, a record that arrives between the two is not taken for a hidden one.
  const ends = await partitionOffsets(client, queries, { readCommitted: false, retryTimeoutMs: 0 });
  const stableEnds = await partitionOffsets(client, queries, { readCommitted: true, retryTimeoutMs: 0 });
  return ends.flatMap(({ topic, partition, code, offset: to }, index) => {
    const stable = stableEnds[index];
    if (code !== ErrorCode.NONE || stable?.code !== ErrorCode.NONE || stable.offset >= to) return [];
    return [{ topic, partition, from: stable.offset, to }];
  });
}
