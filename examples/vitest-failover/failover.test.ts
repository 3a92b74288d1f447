import { Kafka, logLevel, Partitioners } from "kafkajs";
import { startCluster } from "odradek";
import { expect, test } from "vitest";

test("no order is lost or repeated when the leader is killed", { timeout: 60_000 }, async () => {
  await using cluster = await startCluster({ topics: ["orders"] });
  const producer = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING }).producer({
    idempotent: true,
    createPartitioner: Partitioners.DefaultPartitioner,
    retry: { retries: 60, maxRetryTime: 500 },
  });
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ value: "before" }] });

  const leader = await cluster.leaderOf("orders", 0);
  await cluster.kill(leader);
  await producer.send({ topic: "orders", messages: [{ value: "after" }] });
  await producer.disconnect();
  expect(await cluster.leaderOf("orders", 0)).not.toBe(leader);

  await cluster.start(leader);
  await cluster.waitUntilHealthy();
  const orders = await cluster.consume("orders");
  expect(orders.map(({ value }) => value)).toEqual(["before", "after"]);
});
