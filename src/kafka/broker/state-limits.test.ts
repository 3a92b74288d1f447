import { expect, test } from "vitest";
import { logOf, smallCluster, stateMetric } from "../../../test/support/simulated/small-cluster.ts";
import { apis } from "../protocol/apis.ts";
import { ErrorCode, errorName } from "../protocol/error-codes.ts";

test("partitions are limited however they are created, until a topic is deleted", async () => {
  const cluster = await smallCluster("partitions", 162_500);
  const { brokers } = cluster;
  const create = async (...names) => {
    const topics = names.map((name) => ({
      name,
      numPartitions: 4,
      replicationFactor: 1,
      assignments: [],
      configs: [],
    }));
    const response = await brokers.send(1, apis.createTopics, 5, { topics, timeoutMs: 5000, validateOnly: false });
    return response.topics.map(({ errorCode }) => errorName(errorCode));
  };
  expect(await create("a", "b", "c")).toEqual(["NONE", "NONE", "POLICY_VIOLATION"]);
  const more = { topics: [{ name: "t", count: 5, assignments: null }], timeoutMs: 5000, validateOnly: false };
  expect((await brokers.send(1, apis.createPartitions, 2, more)).results[0].errorMessage).toContain("ODRADEK_MEMORY");
  const { topics } = await brokers.send(1, apis.metadata, 1, { topics: [{ name: "auto" }] });
  expect(topics[0].errorCode).toBe(ErrorCode.POLICY_VIOLATION);
  await brokers.send(1, apis.deleteTopics, 4, { topicNames: ["a"], topics: [], timeoutMs: 5000 });
  expect(await create("c")).toEqual(["NONE"]);
});

test("at the limit, a fetch is served without a session", async () => {
  const cluster = await smallCluster("fetch_sessions", 100_000);
  const partitions = Array.from({ length: 60 }, (_, partition) => ({
    partition,
    fetchOffset: 0,
    partitionMaxBytes: 1,
  }));
  const request = {
    maxWaitMs: 0,
    minBytes: 0,
    sessionEpoch: 0,
    topics: [{ topic: "t", partitions }],
    forgottenTopicsData: [],
  };
  for (const hasSession of [true, true, false]) {
    const { sessionId, responses } = await cluster.send("t", apis.fetch, 11, request);
    expect([sessionId !== 0, responses[0].partitions.length]).toEqual([hasSession, 60]);
  }
  await cluster.brokers.world.run({ forMs: 121_000 });
  expect((await cluster.send("t", apis.fetch, 11, request)).sessionId).not.toBe(0);
});

test("an address that leaks connections leaves room for others", async () => {
  const cluster = await smallCluster("connections", 500_000);
  const { world, clientNode, zookeeperNode } = cluster.brokers;
  const connect = async ({ host }, count) => {
    const address = { host: "kafka1", port: 9092, timeoutMs: 1000 };
    await world.settle(Promise.all(Array.from({ length: count }, () => host.net.connect(address))));
    await world.run({ forMs: 100 });
    return stateMetric(cluster, "connections", "refusals_total");
  };
  const refusals = await connect(clientNode, 70);
  expect(logOf(cluster)).toMatch(/Refusing new client state.*connections.*client: '10\./);
  expect(await connect(zookeeperNode, 3)).toBe(refusals);
});
