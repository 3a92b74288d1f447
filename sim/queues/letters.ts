import { consumerOf } from "../kafka/transaction-clients.ts";
import type { ConsumedRecord } from "../../src/kafka/client/fetch/fetched-batches.ts";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { DeadLetterHeader } from "../../src/kafka/protocol/dead-letters.ts";
import { listOffsets } from "../../src/kafka/protocol/messages/list-offsets.ts";
import { pushAll } from "../../src/lib/collections/lists.ts";

/** Everything that the partition holds now. */
export async function readLetters(client: KafkaClient, topic: string, partition = 0): Promise<ConsumedRecord[]> {
  const at = { topic, partition };
  const topics = [{ name: topic, partitions: [{ partitionIndex: partition, timestamp: -1 }] }];
  const { response } = await client.sendToLeader(
    at,
    listOffsets,
    () => ({ replicaId: -1, isolationLevel: 0, topics }),
    (reply) => reply.topics[0]?.partitions[0]?.errorCode ?? 0,
  );
  const endOffset = response.topics[0]?.partitions[0]?.offset ?? 0;
  const reader = consumerOf(client, { kind: "partitions", partitions: [at] }, { fetchWaitMs: 50 });
  const letters: ConsumedRecord[] = [];
  while ((reader.position(at) ?? 0) < endOffset) pushAll(letters, await reader.poll(100));
  await reader.close();
  return letters;
}

export function headerOf({ headers }: ConsumedRecord, name: keyof typeof DeadLetterHeader): string {
  return String(headers.find(({ key }) => key === DeadLetterHeader[name])?.value);
}
