import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { realHost } from "../../src/host/real/host.ts";
import type * as Library from "../../src/index.ts";
import { ClusterAdmin } from "../../src/kafka/client/admin/cluster-admin.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { metadata } from "../../src/kafka/protocol/messages/metadata.ts";
import { shortOrFull } from "../support/harness/iterations.ts";
import { packageRoot } from "../support/harness/package-root.ts";

/** python/tests/test_open_producers.py does the same with Python's clients. */

const LIBRARY = pathToFileURL(join(packageRoot, "dist/bundle/index.mjs")).href;
const { startCluster } = (await import(LIBRARY)) as typeof Library;
const host = realHost({ logLevel: "silent" });
const ROUNDS = shortOrFull(2, 50);
const PARTITIONS = [0, 1, 2, 3, 4];
const autoCreating = (name) => ({ topics: [{ name }], allowAutoTopicCreation: true });

describe.each([false, true])("clients that stay open across reset(), inProcess: %s", (inProcess) => {
  let cluster: Library.LocalCluster;
  let client: KafkaClient;
  beforeAll(async () => {
    cluster = await startCluster({ inProcess, topics: [{ name: "orders", partitions: PARTITIONS.length }] });
    const bootstrap = cluster.brokers.map((at) => ({ host: "localhost", port: Number(at.split(":")[1]) }));
    client = new KafkaClient({ host, bootstrap, clientId: "test", requestTimeoutMs: 30_000, random: host.random });
  });
  afterAll(async () => {
    await client.close();
    await cluster.close();
  });

  const epochs = async () => (await client.metadata(["orders"])).topics[0].partitions.map((one) => one.leaderEpoch);

  test("neither create a declared topic nor find it missing", async () => {
    const request = () => autoCreating("orders");
    const seen = new Set<number>();
    const progress = { isDone: false };
    const asking = [1, 2, 3].map(async (id) => {
      while (!progress.isDone)
        seen.add((await client.send(id, metadata, request)).response.topics[0].partitions.length);
    });
    try {
      for (let round = 0; round < 5; round++) await cluster.reset();
    } finally {
      progress.isDone = true;
      await Promise.all(asking);
    }
    expect([...seen]).toEqual([PARTITIONS.length]);
    expect(await epochs()).toEqual(PARTITIONS.map(() => 0));
  });

  test("hold up no reset, whatever their client id is, nor do two resets at once", async () => {
    const bootstrap = cluster.brokers.map((at) => ({ host: "localhost", port: Number(at.split(":")[1]) }));
    const other = new KafkaClient({ host, bootstrap, clientId: "42", requestTimeoutMs: 30_000, random: host.random });
    onTestFinished(() => other.close());
    const progress = { isDone: false };
    const asking = [1, 2, 3].map(async (id) => {
      while (!progress.isDone) await other.send(id, metadata, () => autoCreating("orders"));
    });
    await Promise.all([cluster.reset(), cluster.reset()]).finally(() => (progress.isDone = true));
    await Promise.all(asking);
    expect(await epochs()).toHaveLength(PARTITIONS.length);
  });

  test("may bring back an earlier test's topic, which createTopic() replaces unless it has records", async () => {
    for (const name of ["empty", "written"]) await cluster.createTopic(name);
    await cluster.reset();
    for (const name of ["empty", "written"]) await client.send(1, metadata, () => autoCreating(name));
    await cluster.createTopic("empty", { partitions: 4 });
    expect((await client.metadata(["empty"])).topics[0].partitions).toHaveLength(4);
    await cluster.produce("written", "x");
    for (const name of ["empty", "written", "orders"])
      await expect(cluster.createTopic(name)).rejects.toMatchObject({ code: "TOPIC_ALREADY_EXISTS" });
  });

  test("see no leader epoch fall if the test has deleted the topic itself", async () => {
    const leader = await cluster.leaderOf("orders");
    await cluster.stop(leader);
    await cluster.start(leader);
    await cluster.waitUntilHealthy();
    const highest = Math.max(...(await epochs()));
    await new ClusterAdmin(client).deleteTopics(["orders"]);
    await cluster.reset();
    expect(highest).toBeGreaterThan(0);
    expect(Math.min(...(await epochs()))).toBeGreaterThanOrEqual(highest);
  });

  test("deliver after each fault, and never see a leader epoch fall", { timeout: ROUNDS * 60_000 }, async () => {
    const producer = new Kafka({ ...cluster.kafkajs, logLevel: logLevel.NOTHING }).producer();
    await producer.connect();
    onTestFinished(() => producer.disconnect());
    async function expectDelivery(value: string): Promise<void> {
      await producer.send({ topic: "orders", messages: PARTITIONS.map((partition) => ({ partition, value })) });
      const records = (await cluster.consume("orders")).filter((record) => record.value === value);
      expect(new Set(records.map(({ partition }) => partition))).toEqual(new Set(PARTITIONS));
    }

    for (let round = 0; round < ROUNDS; round++) {
      await expectDelivery("before");
      await cluster[round % 2 === 0 ? "stop" : "kill"](await cluster.leaderOf("orders"));
      await cluster.waitUntilHealthy();
      await expectDelivery("after");
      const highest = Math.max(...(await epochs()));
      await cluster.reset();
      expect(Math.min(...(await epochs()))).toBeGreaterThanOrEqual(highest);
      expect(await cluster.consume("orders")).toEqual([]);
    }
  });
});
