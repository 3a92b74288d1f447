import { expect, test } from "vitest";
import { logOf } from "../../../../test/support/simulated/small-cluster.ts";
import { TransactionCluster } from "../../../../test/support/simulated/transaction-cluster.ts";
import { frameOf } from "../../../../test/support/requests/worst-requests.ts";
import { memoryOf } from "../../../host/memory.ts";
import { testBatch } from "../../log/testing.ts";
import { apis } from "../../protocol/apis.ts";

const MIB = 2 ** 20;

test("stalled consumers share the memory for responses, and are closed once it stays full", async () => {
  // 8 MiB for responses.
  const cluster = await TransactionCluster.start(1, ["odradek.sendfile.enable=false"], memoryOf(128 * MIB));
  const { world, clientNode } = cluster.brokers;
  await cluster.createTopic("t", [1], { "retention.ms": "-1" });
  for (let count = 0; count < 60; count++) {
    const topicData = [{ name: "t", partitionData: [{ index: 0, records: [testBatch({ bytes: 100_000 })] }] }];
    await cluster.send("t", apis.produce, 8, { transactionalId: null, acks: 1, timeoutMs: 1000, topicData });
  }
  const topics = [{ topic: "t", partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 50 * MIB }] }];
  const request = { maxWaitMs: 0, minBytes: 1, topics, forgottenTopicsData: [] };
  const fetchedBytes = async () =>
    Buffer.concat((await cluster.send("t", apis.fetch, 4, request)).responses[0].partitions[0].records).length;
  const family = cluster.brokers.broker(1).families.find(({ name }) => name === "odradek_unsent_response_bytes");
  const unsentMib = () => Number([...family.lines()][0].split(" ")[1]) / MIB;
  const alone = await fetchedBytes();
  const connecting = Array.from({ length: 20 }, () =>
    clientNode.host.net.connect({ host: "kafka1", port: 9092, timeoutMs: 1000 }),
  );
  const stalled = await world.settle(Promise.all(connecting));
  for (const connection of stalled) for (const chunk of frameOf(apis.fetch, 4, request)) connection.write(chunk);
  await world.run({ forMs: 10_000 });
  expect(unsentMib()).toBeGreaterThan(8);
  expect(unsentMib()).toBeLessThan(14);
  expect(await fetchedBytes()).toBeGreaterThan(100_000);
  await world.run({ forMs: 25_000 });
  expect(unsentMib()).toBeLessThan(8);
  expect(logOf(cluster)).toContain("does not read its responses");
  for (const connection of stalled) connection.reset();
  await world.run({ forMs: 1000 });
  expect(await fetchedBytes()).toBe(alone);
});
