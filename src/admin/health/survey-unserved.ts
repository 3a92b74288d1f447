import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { partitionOffsets } from "../../kafka/client/partition-offsets.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { TopicFacts } from "./facts.ts";
import { isOffline, isUnderReplicated } from "./predicates.ts";

/** A replica that has not taken up its role has no leader epoch either. */
const REFUSALS: ReadonlySet<number> = new Set([ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.UNKNOWN_LEADER_EPOCH]);

/** By topic. The metadata names a leader even while that replica's repair waits for the others, so it has to be asked. */
export async function unservedPartitions(
  client: KafkaClient,
  topics: readonly Pick<TopicFacts, "name" | "partitions">[],
): Promise<Map<string, number[]>> {
  const queries = topics.flatMap(({ name, partitions }) =>
    partitions
      .filter((one) => isUnderReplicated(one) && !isOffline(one))
      .map(({ index }) => ({ topic: name, partition: index, at: "earliest" as const })),
  );
  // Only a leader's own refusal counts here. The survey reports a silent broker separately.
  const results = await partitionOffsets(client, queries, { retryTimeoutMs: 500 });
  const unserved = new Map<string, number[]>(topics.map(({ name }) => [name, []]));
  for (const { topic, partition, code } of results) if (REFUSALS.has(code)) unserved.get(topic)?.push(partition);
  return unserved;
}
