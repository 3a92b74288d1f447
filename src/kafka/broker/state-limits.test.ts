// @tier release
import { expect, test } from "vitest";
import { fromElsewhere, logOf, smallCluster, stateMetric } from "../../../test/support/simulated/small-cluster.ts";
import { apis } from "../protocol/apis.ts";
import { ErrorCode, errorName } from "../protocol/error-codes.ts";

test("partitions are limited however they are created, until a topic is deleted", async () => {
  const cluster = await smallCluster(1, ["num.partitions=50"]);
  const { brokers } = cluster;
  const partitionBytes = stateMetric(cluster, "partitions") / 3;
  const numPartitions = Math.round((0.4 * stateMetric(cluster, "partitions", "limit_bytes")) / partitionBytes);
  const create = async (...names) => {
    const topics = names.map((name) => ({
      name,
      numPartitions,
      replicationFactor: 1,
      assignments: [],
      configs: [],
    }));
    const response = await brokers.send(1, apis.createTopics, 5, { topics, timeoutMs: 5000, validateOnly: false });
    return response.topics.map(({ errorCode }) => errorName(errorCode));
  };
  expect(await create("a", "b", "c")).toEqual(["NONE", "NONE", "POLICY_VIOLATION"]);
  const more = {
    topics: [{ name: "t", count: numPartitions, assignments: null }],
    timeoutMs: 5000,
    validateOnly: false,
  };
  expect((await brokers.send(1, apis.createPartitions, 2, more)).results[0].errorMessage).toContain("ODRADEK_MEMORY");
  const { topics } = await brokers.send(1, apis.metadata, 1, { topics: [{ name: "auto" }] });
  expect(topics[0].errorCode).toBe(ErrorCode.POLICY_VIOLATION);
  await brokers.send(1, apis.deleteTopics, 4, { topicNames: ["a"], topics: [], timeoutMs: 5000 });
  expect(await create("c")).toEqual(["NONE"]);
});

test("at the limit, a fetch is served without a session", async () => {
  const cluster = await smallCluster();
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
  const sessions = [];
  for (let count = 0; count < 100; count++) {
    const { sessionId, responses } = await cluster.send("t", apis.fetch, 11, request);
    expect(responses[0].partitions).toHaveLength(60);
    sessions.push(sessionId !== 0);
  }
  expect([sessions[10], sessions.at(-1)]).toEqual([true, false]);
  await cluster.brokers.world.run({ forMs: 121_000 });
  expect((await cluster.send("t", apis.fetch, 11, request)).sessionId).not.toBe(0);
});

function leak({ brokers }, { host }, count) {
  const address = { host: "kafka1", port: 9092, timeoutMs: 1000 };
  return brokers.world.settle(Promise.all(Array.from({ length: count }, () => host.net.connect(address))));
}

test("an address that leaks connections loses its idlest ones, and nobody else loses any", async () => {
  const cluster = await smallCluster();
  const { brokers } = cluster;
  const other = await fromElsewhere(cluster);
  const busy = await brokers.world.settle(brokers.connect(1));
  for (let round = 0; round < 20; round++) {
    await leak(cluster, brokers.clientNode, 20);
    await brokers.world.settle(busy.send(apis.metadata, 1, { topics: [] }));
  }
  expect(logOf(cluster)).toMatch(/Refusing new client state.*connections.*client: '10\./);
  expect(stateMetric(cluster, "connections")).toBeLessThanOrEqual(stateMetric(cluster, "connections", "limit_bytes"));
  for (const client of [other, cluster])
    expect((await client.send("t", apis.metadata, 1, { topics: [] })).brokers).toHaveLength(1);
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
])("leaked connections do not lock out brokers with %s", async (_, settings) => {
  const cluster = await smallCluster(2, settings);
  const { brokers } = cluster;
  const isrAfter = async (forMs, asked) => {
    await brokers.world.run({ forMs });
    return (await brokers.send(asked, apis.metadata, 1, { topics: [{ name: "t" }] })).topics[0].partitions[0].isrNodes
      .length;
  };
  brokers.kill(2);
  expect(await isrAfter(10_000, 1)).toBe(1);
  await leak(cluster, brokers.clientNode, 400);
  await brokers.world.run({ forMs: 100 });
  expect(stateMetric(cluster, "connections", "refusals_total")).toBeGreaterThan(0);
  await brokers.start(2);
  expect(await isrAfter(10_000, 2)).toBe(2);
  expect(logOf(cluster)).not.toContain("Rejected connection");
});

test("new ACLs are refused at the limit, until some are deleted", async () => {
  const settings = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"];
  const cluster = await smallCluster(1, settings);
  const acl = { resourceType: 2, resourceName: "t", host: "*", operation: 3, permissionType: 3 };
  const grant = async (from, count) => {
    const creations = Array.from({ length: count }, (_, index) => ({
      ...acl,
      resourceName: `t${from + index}`,
      principal: "User:".padEnd(1000, "x"),
    }));
    const { results } = await cluster.brokers.send(1, apis.createAcls, 2, { creations });
    return results.map(({ errorCode }) => errorName(errorCode));
  };
  const outcomes = await grant(0, 500);
  while (outcomes.length < 999 && outcomes.at(-1) === "NONE") outcomes.push(...(await grant(outcomes.length, 1)));
  expect([outcomes[0], outcomes.at(-1)]).toEqual(["NONE", "POLICY_VIOLATION"]);
  expect(logOf(cluster)).toMatch(/Refusing new client state.*acls.*client: '10\./);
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
