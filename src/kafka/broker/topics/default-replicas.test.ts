// @tier gate
import { expect, test } from "vitest";
import { append, jobs } from "../../../../test/support/clusters/queue.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { readMinIsrs } from "../../../admin/health/min-isr.ts";
import { surveyCluster } from "../../../admin/health/survey.ts";
import { uncreatableTopics } from "../../../admin/health/uncreatable-topics.ts";
import { ClusterAdmin } from "../../client/admin/cluster-admin.ts";
import { testBatch } from "../../log/testing.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { describeConfigs } from "../../protocol/messages/describe-configs.ts";
import { alterPartitionReassignments } from "../../protocol/messages/alter-partition-reassignments.ts";
import { produce } from "../../protocol/messages/produce.ts";
import { findCoordinator } from "../../protocol/messages/find-coordinator.ts";
import { metadata } from "../../protocol/messages/metadata.ts";

async function setUp(count, settings = []) {
  const brokers = new SimulatedBrokers(count, { settings, followsBrokers: true });
  const { world } = brokers;
  await brokers.start(1);
  const client = brokers.client();
  const admin = new ClusterAdmin(client);
  const stateOf = (name) => brokers.broker(1).metadata.partition(name, 0);
  const create = async (name, options = {}) => {
    await world.run({ forMs: 500 });
    const { code } = await world.settle(admin.createTopic({ name, ...options }));
    return code === ErrorCode.NONE ? stateOf(name).replicas.toSorted((a, b) => a - b) : code;
  };
  return { brokers, world, client, admin, stateOf, create };
}

test("a new topic has a replica for each broker, up to three, and survives the loss of its leader", async () => {
  const { brokers, world, client, admin, stateOf, create } = await setUp(4);
  expect(await create("one")).toEqual([1]);
  await brokers.start(2);
  expect(await create("two")).toEqual([1, 2]);
  for (const id of [3, 4]) await brokers.start(id);
  expect(await create("three")).toHaveLength(3);
  expect(await create("asked", { replicationFactor: 1 })).toHaveLength(1);
  const resources = [{ resourceType: 4, resourceName: "1", configurationKeys: ["default.replication.factor"] }];
  const { results } = await brokers.send(1, describeConfigs, 1, { resources, includeSynonyms: false });
  expect(results[0].configs).toMatchObject([{ value: "3" }]);

  await brokers.send(2, metadata, 4, { topics: [{ name: "auto" }], allowAutoTopicCreation: true });
  const partition = { topic: "auto", partition: 0 };
  await world.settle(append(client, partition, jobs(3)));
  brokers.replace(stateOf("auto").leader);
  await world.run({ forMs: 10_000 });
  expect(await world.settle(admin.offsets([partition], "latest"))).toMatchObject([{ offset: 3 }]);
});

test("a broker that is down counts until it has no replica, also after a restart of the others", async () => {
  const { brokers, world, client, admin, stateOf, create } = await setUp(3);
  for (const id of [2, 3]) await brokers.start(id);
  await create("first");
  for (const id of [3, 2, 1]) await brokers.stop(id);
  for (const id of [1, 2]) await brokers.start(id);
  expect(await create("meanwhile")).toEqual([1, 2, 3]);
  await world.settle(append(client, { topic: "meanwhile", partition: 0 }, jobs(3)));
  expect(await create("asked", { replicationFactor: 3 })).toBe(ErrorCode.INVALID_REPLICATION_FACTOR);
  await brokers.start(3);
  await world.run({ until: () => stateOf("meanwhile").isr.length === 3, withinMs: 30_000 });

  await world.settle(admin.deleteTopics(["first", "meanwhile"]));
  await brokers.stop(3);
  brokers.kill(3);
  await world.run({ forMs: 10_000 });
  expect(await create("without")).toEqual([1, 2]);
});

test("a configured factor holds, even if it is 1", async () => {
  const { brokers, create } = await setUp(2, ["default.replication.factor=1"]);
  await brokers.start(2);
  expect(await create("t")).toHaveLength(1);
});

test("a broker that has shared no partition does not count once it is gone", async () => {
  const { brokers, world, create } = await setUp(2);
  await brokers.start(2);
  expect(await create("its", { assignment: [[2]] })).toEqual([2]);
  brokers.kill(2);
  await world.run({ forMs: 30_000 });
  expect(await create("t")).toEqual([1]);
});

/** Three brokers with a topic on broker 1 for each number of replicas. */
async function withTopics(settings = []) {
  const cluster = await setUp(3, settings);
  const { brokers, world, client, create } = cluster;
  for (const id of [2, 3]) await brokers.start(id);
  for (const [name, replicas] of Object.entries({ one: [1], two: [1, 2], three: [1, 2, 3] }))
    await create(name, { assignment: [replicas] });
  const write = async (name, acks) => {
    const topicData = [{ name, partitionData: [{ index: 0, records: [testBatch()] }] }];
    const { responses } = await brokers.send(1, produce, 7, {
      transactionalId: null,
      acks,
      timeoutMs: 1000,
      topicData,
    });
    return responses[0].partitionResponses[0].errorCode;
  };
  const minimums = async (...names) => [...(await world.settle(readMinIsrs(client, names))).values()];
  return { ...cluster, write, minimums };
}

test("by default, only a partition with three replicas refuses acks=all when its leader is alone", async () => {
  const { brokers, world, write, minimums } = await withTopics();
  expect(await minimums("one", "two", "three")).toEqual([1, 1, 2]);
  await brokers.stop(3);
  expect(await write("three", -1)).toBe(ErrorCode.NONE);
  await brokers.stop(2);
  await world.run({ forMs: 1000 });
  expect(await write("three", -1)).toBe(ErrorCode.NOT_ENOUGH_REPLICAS);
  expect([await write("three", 1), await write("two", -1), await write("one", -1)]).toEqual([0, 0, 0]);
  expect(await minimums("one", "two", "three")).toEqual([1, 1, 2]);
});

test("a configured minimum of 1 holds for three replicas", async () => {
  const { brokers, write, minimums } = await withTopics(["min.insync.replicas=1"]);
  for (const id of [3, 2]) await brokers.stop(id);
  expect(await write("three", -1)).toBe(ErrorCode.NONE);
  expect(await minimums("three")).toEqual([1]);
});

test("a replica that is being added does not raise the minimum", async () => {
  const { brokers, world, stateOf, write, minimums } = await withTopics();
  // Broker 3 stays registered, but cannot copy.
  world.net.partition(["kafka3"], ["kafka1", "kafka2"]);
  const topics = [{ name: "two", partitions: [{ partitionIndex: 0, replicas: [1, 3] }] }];
  await brokers.send(1, alterPartitionReassignments, 0, { timeoutMs: 1000, topics });
  await world.run({ until: () => stateOf("two").replicas.length === 3, withinMs: 5000 });
  await brokers.stop(2);
  expect(stateOf("two").isr).toEqual([1]);
  expect(await write("two", -1)).toBe(ErrorCode.NONE);
  expect(await minimums("two")).toEqual([1]);
});

test.for([
  { live: [1], stopped: [], replicas: 1, minIsr: 1 },
  { live: [1, 2], stopped: [], replicas: 2, minIsr: 1 },
  { live: [1, 2, 3], stopped: [], replicas: 3, minIsr: 2 },
  { live: [1, 2, 3], stopped: [3], replicas: 3, minIsr: 2 },
])("internal topics get $replicas replicas from brokers $live, of which $stopped are down", async (expected) => {
  const { brokers, world, client, stateOf, create } = await setUp(3, ["transaction.state.log.num.partitions=2"]);
  for (const id of expected.live.slice(1)) await brokers.start(id);
  await create("first");
  for (const id of expected.stopped) await brokers.stop(id);
  for (const [keyType, name] of ["__consumer_offsets", "__transaction_state"].entries()) {
    await brokers.send(1, findCoordinator, 2, { key: "k", keyType });
    await world.run({ until: () => stateOf(name) !== undefined, withinMs: 5000 });
    expect(stateOf(name).replicas).toHaveLength(expected.replicas);
    expect((await world.settle(readMinIsrs(client, [name]))).get(name)).toBe(expected.minIsr);
  }
});

test("status does not say that groups cannot start while a broker is down, if their topic follows the cluster's size", async () => {
  const { brokers, world, create } = await setUp(3);
  for (const id of [2, 3]) await brokers.start(id);
  await create("first");
  await brokers.stop(3);
  const target = { bootstrap: [{ host: "kafka1", port: 9092 }], zookeeper: undefined };
  const cluster = await world.settle(
    surveyCluster(brokers.clientNode.host, target, { timeoutMs: 2000, thorough: false }),
  );
  expect(cluster.brokers[0].settings["offsets.topic.replication.factor"]).toBe(3);
  expect(uncreatableTopics(cluster.brokers, cluster.topics)).toEqual([]);
});
