import { partitionName } from "../../admin/partitions.ts";
import { mergedRecords, type MergeOptions, type TopicRange } from "../../admin/record-scan.ts";
import type { ConsumedRecord } from "../../kafka/client/consumer/consumer.ts";
import type { KafkaClient } from "../../kafka/client/kafka-client.ts";

/**
 * Yields the last `recordsMax` matches of all ranges together, the oldest first. It searches backwards for their offsets
 * and then reads them again, so that it holds only one fetch however many they are.
 */
export async function* lastRecords(
  client: KafkaClient,
  ranges: readonly TopicRange[],
  options: Omit<MergeOptions, "backward">,
): AsyncGenerator<readonly ConsumedRecord[], void> {
  const found = new Map<string, TopicRange>();
  for await (const records of mergedRecords(client, ranges, { ...options, backward: true })) {
    for (const { topic, partition, offset } of records) {
      const name = partitionName({ topic, partition });
      found.set(name, { topic, partition, from: offset, to: found.get(name)?.to ?? offset + 1 });
    }
  }
  yield* mergedRecords(client, [...found.values()], { ...options, backward: false });
}
