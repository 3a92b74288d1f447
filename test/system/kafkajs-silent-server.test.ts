import { readFileSync } from "node:fs";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import type * as Library from "../../src/index.ts";

const LIBRARY = new URL("../../dist/bundle/index.mjs", import.meta.url);
const { startCluster } = (await import(LIBRARY.href)) as typeof Library;

/** Each asks a random broker for the new leader, so the manual promises recovery only for most. */
const PRODUCERS = 10;

function recommended(setting: string): number {
  const manual = readFileSync(new URL("../../docs/develop/applications.md", import.meta.url), "utf8");
  const value = new RegExp(`\\| \`${setting}\` \\| \\d+ \\| (\\d+) \\|`).exec(manual)?.[1];
  expect(value).toBeDefined();
  return Number(value);
}

test("with the manual's settings, KafkaJS producers that know other brokers recover from a silent leader", async () => {
  const cluster = await startCluster({ topics: [{ name: "orders", partitions: 3 }] });
  onTestFinished(() => cluster.close());
  const kafka = new Kafka({
    ...cluster.kafkajs,
    requestTimeout: recommended("requestTimeout"),
    logLevel: logLevel.NOTHING,
  });
  const settings = {
    metadataMaxAge: recommended("metadataMaxAge"),
    createPartitioner: Partitioners.DefaultPartitioner,
  };
  const producers = Array.from({ length: PRODUCERS }, () => kafka.producer(settings));
  const records = (...partitions: number[]) => ({
    topic: "orders",
    messages: partitions.map((partition) => ({ partition, value: "spool" })),
  });
  for (const producer of producers) {
    await producer.connect();
    await producer.send(records(0, 1, 2));
  }
  const leader = await cluster.leaderOf("orders");
  await cluster.pause(leader);
  const sends = producers.map((producer) => producer.send(records(0)));
  expect(await Promise.any(sends)).toMatchObject([{ errorCode: 0 }]);
  await cluster.resume(leader);
  await Promise.allSettled(sends);
  await Promise.all(producers.map((producer) => producer.disconnect()));
}, 120_000);
