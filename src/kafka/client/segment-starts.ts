import { listOffsets } from "../protocol/messages/list-offsets.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import type { LeaderGroup } from "./by-leader.ts";
import { perTopic } from "./group-offsets.ts";
import type { KafkaClient, SendOptions } from "./kafka-client.ts";
import { SPECIAL_TIMESTAMPS } from "./partition-offsets.ts";

export interface SegmentStarts extends TopicPartition {
  readonly code: number;
  /** The log's end, and then the start of each segment, from the newest. */
  readonly offsets: readonly number[];
}

/** Uses version 0 of ListOffsets, which Kafka 4 lacks. Does not retry. */
export async function segmentStarts(
  client: KafkaClient,
  { leader, items }: LeaderGroup<TopicPartition>,
  countMax: number,
  options: Omit<SendOptions, "versions">,
): Promise<SegmentStarts[]> {
  const topics = perTopic(items, ({ partition }) => ({
    partitionIndex: partition,
    timestamp: SPECIAL_TIMESTAMPS.latest,
    maxNumOffsets: countMax,
  }));
  const request = { replicaId: -1, isolationLevel: 0, topics };
  const { response } = await client.send(leader, listOffsets, () => request, { ...options, versions: { last: 0 } });
  return response.topics.flatMap(({ name: topic, partitions }) =>
    partitions.map((one) => ({
      topic,
      partition: one.partitionIndex,
      code: one.errorCode,
      offsets: one.oldStyleOffsets,
    })),
  );
}
