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

test.each([
  ["one listener", []],
  [
    "a listener of their own",
    [
      "listeners=PLAINTEXT://:9093,CLIENT://:9092",
      "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CLIENT:PLAINTEXT",
    ],
  ],
])("clients that fill the memory with connections do not lock out brokers with %s", async (_, settings) => {
  const cluster = await smallCluster("connections", 300_000, 2, settings);
  const { brokers } = cluster;
  const isrAfter = async (forMs, asked) => {
    await brokers.world.run({ forMs });
    return (await brokers.send(asked, apis.metadata, 1, { topics: [{ name: "t" }] })).topics[0].partitions[0].isrNodes
      .length;
  };
  brokers.kill(2);
  expect(await isrAfter(10_000, 1)).toBe(1);
  const address = { host: "kafka1", port: 9092, timeoutMs: 1000 };
  await brokers.world.settle(
    Promise.all(Array.from({ length: 70 }, () => brokers.clientNode.host.net.connect(address))),
  );
  await brokers.world.run({ forMs: 100 });
  expect(stateMetric(cluster, "connections")).toBeGreaterThan(1.25 * 300_000);
  await brokers.start(2);
  expect(await isrAfter(10_000, 2)).toBe(2);
  expect(logOf(cluster)).not.toContain("Rejected connection");
});

test("new ACLs are refused at the limit, until some are deleted", async () => {
  const settings = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"];
  const cluster = await smallCluster("acls", 100_000, 1, settings);
  const acl = { resourceType: 2, resourceName: "t", host: "*", operation: 3, permissionType: 3 };
  const grant = async (from, count) => {
    const creations = Array.from({ length: count }, (_, index) => ({ ...acl, principal: `User:${from + index}` }));
    const { results } = await cluster.brokers.send(1, apis.createAcls, 2, { creations });
    return results.map(({ errorCode }) => errorName(errorCode));
  };
  const outcomes = await grant(0, 1000);
  expect([outcomes[0], outcomes.at(-1)]).toEqual(["NONE", "POLICY_VIOLATION"]);
  expect(logOf(cluster)).toMatch(/Refusing new client state.*acls.*ANONYMOUS at 10\./);
  expect([await grant(0, 1), await grant(999, 1)]).toEqual([["NONE"], ["POLICY_VIOLATION"]]);
  const all = {
    resourceTypeFilter: 1,
    resourceNameFilter: null,
    principalFilter: null,
    hostFilter: null,
    operation: 1,
    permissionType: 1,
  };
  await cluster.brokers.send(1, apis.deleteAcls, 2, { filters: [all] });
  expect([stateMetric(cluster, "acls"), await grant(999, 1)]).toEqual([0, ["NONE"]]);
});
