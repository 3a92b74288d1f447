// @tier gate
import { expect, test } from "vitest";
import { append, jobs } from "../../../../test/support/clusters/queue.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { ClusterAdmin } from "../../client/admin/cluster-admin.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { describeConfigs } from "../../protocol/messages/describe-configs.ts";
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
