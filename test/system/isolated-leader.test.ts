import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { Kafka, logLevel } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import type * as Library from "../../src/index.ts";
import { healthTiming } from "../../src/kafka/broker/health/timing.ts";
import { packageRoot } from "../support/harness/package-root.ts";

const LIBRARY = pathToFileURL(join(packageRoot, "dist/bundle/index.mjs")).href;
const { startCluster } = (await import(LIBRARY)) as typeof Library;
const SESSION_MS = 6000;

test("a leader that is isolated just after a pause still acknowledges acks=1 records", async () => {
  const cluster = await startCluster({ topics: ["orders"], settings: { "zookeeper.session.timeout.ms": SESSION_MS } });
  onTestFinished(() => cluster.close());
  const producer = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING }).producer({
    retry: { retries: 0 },
  });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  const write = () => producer.send({ topic: "orders", acks: 1, messages: [{ value: "spool" }] });
  await write();

  const leader = await cluster.leaderOf("orders");
  await cluster.pause(leader);
  await sleep(healthTiming(SESSION_MS).pauseMs + 100);
  await cluster.isolate(leader);
  await cluster.resume(leader);
  expect(await write()).toMatchObject([{ errorCode: 0, baseOffset: "1" }]);
  await expect.poll(() => cluster.logs(leader), { timeout: 30_000 }).toContain("Broker was paused");
});
