import { expect } from "vitest";
import type { KafkaClient } from "../../../src/kafka/client/kafka-client.ts";
import { offsetCommit } from "../../../src/kafka/protocol/messages/offset-commit.ts";
import { produce } from "../../../src/kafka/protocol/messages/produce.ts";
import { buildBatch } from "../../../src/kafka/records/build.ts";
import type { ExposedFamily } from "../monitoring/exposition.ts";

/** Appends `counts[n]` records to partition n. */
export async function appendRecords(client: KafkaClient, topic: string, counts: readonly number[]): Promise<void> {
  for (const [partition, length] of counts.entries())
    await appendValues(
      client,
      topic,
      Array.from({ length }, () => "x"),
      { partition },
    );
}

/** Appends one batch. */
export async function appendValues(
  client: KafkaClient,
  topic: string,
  values: readonly string[],
  { partition = 0, timestamp = -1 } = {},
): Promise<void> {
  const records = [buildBatch(values.map((value) => ({ key: null, value: Buffer.from(value), timestamp })))];
  const topicData = [{ name: topic, partitionData: [{ index: partition, records }] }];
  const { response } = await client.sendToLeader(
    { topic, partition },
    produce,
    () => ({ transactionalId: null, acks: -1, timeoutMs: 3000, topicData }),
    ({ responses }) => responses[0]?.partitionResponses[0]?.errorCode ?? 0,
  );
  expect(response.responses[0]?.partitionResponses[0]?.errorCode).toBe(0);
}

/** Commits `offsets[n]` for partition n, without joining the group. */
export async function commitOffsets(
  client: KafkaClient,
  groupId: string,
  topic: string,
  offsets: readonly number[],
): Promise<void> {
  const partitions = offsets.map((committedOffset, partitionIndex) => ({
    partitionIndex,
    committedOffset,
    committedMetadata: null,
  }));
  const { response } = await client.sendToCoordinator(
    groupId,
    offsetCommit,
    () => ({ groupId, topics: [{ name: topic, partitions }] }),
    ({ topics }) => topics[0]?.partitions[0]?.errorCode ?? 0,
  );
  expect(response.topics[0]?.partitions.map(({ errorCode }) => errorCode)).toEqual(offsets.map(() => 0));
}

/** The values of a metric, in the order of their labels. */
export function valuesOf(families: ReadonlyMap<string, ExposedFamily>, name: string): number[] {
  return [...(families.get(name)?.samples ?? [])].toSorted(([a], [b]) => a.localeCompare(b)).map(([, value]) => value);
}
