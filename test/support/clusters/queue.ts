import { expect } from "vitest";
import type { KafkaClient } from "../../../src/kafka/client/kafka-client.ts";
import { buildProduce, readProduce } from "../../../src/kafka/client/producer/produce-request.ts";
import { ShareConsumer, type ShareRecord } from "../../../src/kafka/client/share/share-consumer.ts";
import { produce } from "../../../src/kafka/protocol/messages/produce.ts";
import type { TopicPartition } from "../../../src/kafka/protocol/topic-partition.ts";
import { Codec } from "../../../src/kafka/records/batch.ts";
import { buildBatch, type RecordToWrite } from "../../../src/kafka/records/build.ts";
import { eventually } from "../harness/processes.ts";

export function jobs(count: number): RecordToWrite[] {
  return Array.from({ length: count }, (_, index) => ({
    key: null,
    value: Buffer.from(`job ${index}`),
    timestamp: Date.now(),
  }));
}

export async function append(
  client: KafkaClient,
  to: TopicPartition,
  records: readonly RecordToWrite[],
): Promise<void> {
  const request = buildProduce(to.topic, [[to.partition, buildBatch(records, { codec: Codec.none })]], {
    acks: -1,
    timeoutMs: 5000,
  });
  const { response } = await client.sendToLeader(
    to,
    produce,
    () => request,
    (reply) => readProduce(reply)(to.partition).code,
  );
  expect(readProduce(response)(to.partition)).toMatchObject({ code: 0 });
}

/** Joins the share group until it has received `count` records, accepts those that `accepts` selects, and leaves. */
export async function takeJobs(
  client: KafkaClient,
  { groupId, topic, count }: { readonly groupId: string; readonly topic: string; readonly count: number },
  accepts: (record: ShareRecord) => boolean = () => true,
): Promise<ShareRecord[]> {
  const consumer = new ShareConsumer(client, { groupId, topics: [topic] });
  const records: ShareRecord[] = [];
  try {
    await eventually(`group ${groupId} has received ${count} records`, async () => {
      for (const record of await consumer.poll(500)) records.push(record);
      return records.length >= count;
    });
    for (const record of records.filter(accepts)) consumer.acknowledge(record, "accept");
    expect((await consumer.commit()).filter(({ error }) => error !== undefined)).toEqual([]);
  } finally {
    await consumer.close();
  }
  return records;
}
