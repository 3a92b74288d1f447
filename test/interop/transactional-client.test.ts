import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { must } from "../../src/lib/assert.ts";
import { Consumer, type ConsumerSource } from "../../src/kafka/client/consumer/consumer.ts";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { TransactionalProducer } from "../../src/kafka/client/producer/transactional-producer.ts";
import { Codec } from "../../src/kafka/records/batch.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { ownClient } from "../support/clusters/own-client.ts";
import { reportSkipped } from "../support/harness/skipped.ts";

const classPath = await apacheKafkaClassPath("2.7.1");
if (classPath === undefined) reportSkipped("our transactional client: it needs Apache Kafka 2.7.1");

const SETTINGS = {
  "min.insync.replicas": 1,
  "offsets.topic.num.partitions": 1,
  "offsets.topic.replication.factor": 1,
  "group.initial.rebalance.delay.ms": 0,
  "transaction.state.log.num.partitions": 1,
  "transaction.state.log.replication.factor": 1,
  "transaction.state.log.min.isr": 1,
};

describe.runIf(classPath !== undefined)("our transactional client on Apache Kafka 2.7.1", () => {
  let cluster: KafkaCluster;
  let client: KafkaClient;

  beforeAll(async () => {
    cluster = await KafkaCluster.plan(["apache"], classPath ?? "", { settings: SETTINGS });
    await cluster.broker(1).start();
    client = ownClient(cluster.bootstrap);
  });

  afterAll(async () => {
    await client?.close();
    await cluster?.close();
  });

  async function producerOf(transactionalId: string): Promise<TransactionalProducer> {
    const producer = new TransactionalProducer(client, {
      transactionalId,
      transactionTimeoutMs: 60_000,
      codec: Codec.none,
      lingerMs: 0,
      batchBytes: 16_384,
      bufferBytes: 10_000_000,
      recordBytesMax: 10_000_000,
      retries: 50,
      retryBackoffMs: 100,
      requestTimeoutMs: 10_000,
      metadataTimeoutMs: 10_000,
      metadataMaxAgeMs: 60_000,
    });
    await producer.init();
    return producer;
  }

  function consumerOf(source: ConsumerSource): Consumer {
    return new Consumer(client, {
      source,
      reset: "earliest",
      readCommitted: true,
      fetchBytesMin: 1,
      fetchBytesMax: 1_000_000,
      fetchWaitMs: 100,
      partitionBytesMax: 1_000_000,
      metadataMaxAgeMs: 60_000,
    });
  }

  async function open(producer: TransactionalProducer, topic: string, value: string): Promise<void> {
    await producer.begin();
    await producer.send({ topic, key: null, value: Buffer.from(value) });
  }

  /** The values up to and including "last". */
  async function read(consumer: Consumer): Promise<string[]> {
    const values: string[] = [];
    while (values.at(-1) !== "last") {
      const records = await consumer.poll(30_000);
      expect(records).not.toEqual([]);
      values.push(...records.map(({ value }) => String(value)));
    }
    return values;
  }

  test("commits, aborts, bumps its epoch after a failed batch, and is fenced by its successor", async () => {
    await cluster.createTopic("t", 1);
    const producer = await producerOf("writer");
    await open(producer, "t", "committed");
    await producer.commit();
    await open(producer, "t", "aborted");
    await expect(open(producer, "t", "nested")).rejects.toMatchObject({ code: "ERR_TRANSACTION_STATE" });
    await expect(producer.send({ topic: "t", key: null, value: Buffer.alloc(2_000_000) })).rejects.toMatchObject({
      code: "MESSAGE_TOO_LARGE",
    });
    await producer.abort();
    await open(producer, "t", "zombie");
    expect(producer.identity?.producerEpoch).toBe(1);
    const successor = await producerOf("writer");
    await expect(producer.commit()).rejects.toMatchObject({ code: "PRODUCER_FENCED" });
    await open(successor, "t", "last");
    await successor.commit();
    const consumer = consumerOf({ kind: "topics", topics: ["t"] });
    expect(await read(consumer)).toEqual(["committed", "last"]);
    await consumer.close();
  });

  test("commits a group member's offsets, but not those of another generation", async () => {
    await cluster.createTopic("in", 1);
    const producer = await producerOf("copier");
    for (const value of ["first", "last"]) {
      await open(producer, "in", value);
      await producer.commit();
    }
    const consumer = consumerOf({
      kind: "group",
      groupId: "g",
      topics: ["in"],
      sessionTimeoutMs: 30_000,
      heartbeatMs: 1000,
      pollIntervalMsMax: 30_000,
    });
    expect(await read(consumer)).toEqual(["first", "last"]);
    const member = must(consumer.groupMetadata, "member");
    const offsets = [{ topic: "in", partition: 0, offset: 1 }];
    await producer.begin();
    await expect(producer.sendOffsets(offsets, { ...member, generation: member.generation + 1 })).rejects.toMatchObject(
      {
        code: "ILLEGAL_GENERATION",
      },
    );
    await producer.abort();
    await producer.begin();
    await producer.sendOffsets(offsets, member);
    consumer.rewind();
    const reading = read(consumer);
    await producer.commit();
    expect(await reading).toEqual(["last"]);
    await consumer.close();
  });
});
