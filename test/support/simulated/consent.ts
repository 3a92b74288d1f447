import { expect } from "vitest";
import { readLosses, writeLosses } from "../../../src/admin/losses.ts";
import type { KafkaClient } from "../../../src/kafka/client/kafka-client.ts";

/** Writes the consent of `odradek recover` also where that command would see no need. By default the leader chooses the margin. */
export async function consentToLoss(
  client: KafkaClient,
  topic: string,
  { partition = 0, margin }: { partition?: number; margin?: number } = {},
): Promise<void> {
  const { topics } = await client.metadata([topic]);
  const pending = {
    cause: "recover",
    timeMs: client.host.clock.wallMs(),
    afterEpoch: topics[0].partitions.find(({ partitionIndex }) => partitionIndex === partition).leaderEpoch,
    knownEnd: 0,
    margin,
    abortsTransactions: true,
    holes: [],
  } as const;
  const last = (await readLosses(client, [topic]))?.topics.get(topic)?.records.get(partition)?.last;
  expect(await writeLosses(client, [{ topic, partition, record: { last, pending } }])).toEqual([]);
}
