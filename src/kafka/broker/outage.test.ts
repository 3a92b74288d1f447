// @tier gate
import { describe, expect, test } from "vitest";
import { IS_FULL } from "../../../test/support/harness/iterations.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { ZERO_UUID } from "../../codec/model.ts";
import { must } from "../../lib/assert.ts";
import { ZooKeeperClient } from "../../zookeeper/client/client.ts";
import { ClusterAdmin } from "../client/admin/cluster-admin.ts";
import { apis } from "../protocol/apis.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { BrokerId } from "../protocol/ids.ts";
import { buildBatch } from "../records/build.ts";
import { paths } from "../znodes/paths.ts";

const MARKER = "/kafka/.kafka_cleanshutdown";
const NEW_PRODUCER = { transactionalId: null, transactionTimeoutMs: 0, producerId: -1, producerEpoch: -1 };
const GROUP = { key: "g", keyType: 0, coordinatorKeys: [] };

/** Broker 1 is the controller, and broker 2 leads every partition of topic t. Broker 3 is not started. */
async function setUp({ partitions = 1, settings = [] as readonly string[] } = {}) {
  const brokers = new SimulatedBrokers(3, { settings: ["zookeeper.session.timeout.ms=18000", ...settings] });
  for (const id of [1, 2]) await brokers.start(id);
  const { world } = brokers;
  const assignment = Array.from({ length: partitions }, () => [2, 1]);
  await world.settle(new ClusterAdmin(brokers.client()).createTopic({ name: "t", assignment }));
  await world.run({ forMs: 500 });
  const describeTopics = async (id: number, names: readonly string[] | null) =>
    (
      await brokers.send(id, apis.metadata, 12, {
        topics: names?.map((name) => ({ name })) ?? null,
        allowAutoTopicCreation: true,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      })
    ).topics;
  const stopMs = async (id: number): Promise<number> => {
    const began = world.nowMs;
    await brokers.stop(id);
    expect(brokers.node(id).disk.peek(MARKER)).toBeDefined();
    return world.nowMs - began;
  };
  return { brokers, world, describeTopics, stopMs };
}

describe.each(["kill", "pause", "powerLoss"] as const)("after a %s of ZooKeeper", (fault) => {
  test("new clients of the newest versions produce, fetch and find their coordinator", async () => {
    const { brokers, world, describeTopics } = await setUp();
    await describeTopics(1, ["__consumer_offsets"]);
    await world.run({ forMs: 500 });
    // Broker 3 leads no partition of the offsets topic, so it has had no reason to count them.
    await brokers.start(3);
    await world.run({ forMs: 500 });
    brokers.zookeeperNode[fault]();
    const began = world.nowMs;

    const [missing, topic] = await describeTopics(1, ["missing", "t"]);
    expect(missing?.errorCode).toBe(ErrorCode.LEADER_NOT_AVAILABLE);
    const { topicId, partitions } = must(topic, "topic t");
    expect(topicId).not.toBe(ZERO_UUID);
    expect(partitions).toMatchObject([{ leaderId: 2 }]);
    expect(await describeTopics(2, null)).toContainEqual(topic);
    expect(await brokers.send(2, apis.initProducerId, 4, NEW_PRODUCER)).toMatchObject({ errorCode: 0 });
    const records = [buildBatch([{ timestamp: 1, key: null, value: Buffer.from("during the outage") }])];
    const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
    await brokers.send(2, apis.produce, 8, { acks: -1, timeoutMs: 1000, topicData });
    const { responses } = await brokers.send(2, apis.fetch, 13, {
      maxWaitMs: 0,
      minBytes: 0,
      topics: [{ topicId, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }] }],
      forgottenTopicsData: [],
    });
    expect(String(Buffer.concat(responses[0]?.partitions[0]?.records ?? []))).toContain("during the outage");
    const found = await brokers.send(3, apis.findCoordinator, 3, GROUP);
    expect(found).toMatchObject({
      errorCode: 0,
      nodeId: (await brokers.send(1, apis.findCoordinator, 3, GROUP)).nodeId,
    });
    expect(world.nowMs - began).toBeLessThan(5000);
  });

  test("each broker stops cleanly within 10 s", async () => {
    const { brokers, stopMs } = await setUp();
    brokers.zookeeperNode[fault]();
    expect(await stopMs(2)).toBeLessThan(9000);
    expect(await stopMs(1)).toBeLessThan(9000);
  });
});

test("a broker keeps producer ids in reserve, and asks clients to retry once they are used up", async () => {
  const { brokers, world } = await setUp();
  const connection = await world.settle(brokers.connect(2));
  const ask = (count: number) =>
    world.settle(
      Promise.all(Array.from({ length: count }, () => connection.send(apis.initProducerId, 4, NEW_PRODUCER))),
    );
  const granted = await ask(990);
  await world.run({ forMs: 500 });
  brokers.zookeeperNode.pause();
  granted.push(...(await ask(1010)));
  expect(new Set(granted.filter(({ errorCode }) => errorCode === 0).map(({ producerId }) => producerId)).size).toBe(
    2000,
  );
  expect(await ask(1)).toMatchObject([{ errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS }]);
  brokers.zookeeperNode.resume();
  await world.run({ forMs: 2000 });
  expect(await ask(1)).toMatchObject([{ errorCode: 0 }]);
});

test("a topic whose id is unknown is listed without one until ZooKeeper is back", async () => {
  const { brokers, world, describeTopics } = await setUp();
  const zk = new ZooKeeperClient(brokers.clientNode.host, { connect: "zookeeper:2181", sessionTimeoutMs: 18_000 });
  zk.start();
  await world.settle(zk.create(paths.topic("late"), Buffer.from('{"version":2,"partitions":{}}')));
  await world.run({ forMs: 500 });
  brokers.zookeeperNode.pause();
  const state = { partitionIndex: 0, controllerEpoch: 1, leader: 1, leaderEpoch: 0, zkVersion: 0 };
  const partitionStates = [{ ...state, isr: [1 as BrokerId], replicas: [1 as BrokerId], offlineReplicas: [] }];
  const update = {
    controllerId: 1,
    controllerEpoch: 1,
    brokerEpoch: -1,
    liveBrokers: [],
    ungroupedPartitionStates: [],
  };
  await brokers.send(2, apis.updateMetadata, 6, {
    ...update,
    topicStates: [{ topicName: "late", partitionStates }],
  });
  const idOfLate = async () =>
    must(
      (await describeTopics(2, null)).find(({ name }) => name === "late"),
      "late",
    ).topicId;
  expect(await idOfLate()).toBe(ZERO_UUID);
  brokers.zookeeperNode.resume();
  await world.run({ forMs: 1000 });
  expect(await idOfLate()).not.toBe(ZERO_UUID);
});

test.each(["kill", "pause"] as const)("a broker stops within 10 s after a %s of the controller", async (fault) => {
  const { brokers, stopMs } = await setUp();
  brokers.node(1)[fault]();
  expect(await stopMs(2)).toBeLessThan(9000);
});

test.runIf(IS_FULL)(
  "a slow controlled shutdown runs to its end while the controller is writing partition states",
  async () => {
    const { brokers, world, stopMs } = await setUp({
      partitions: 1200,
      settings: ["zookeeper.max.in.flight.requests=1"],
    });
    const { zookeeperNode } = brokers;
    const zk = new ZooKeeperClient(brokers.clientNode.host, { connect: "zookeeper:2181", sessionTimeoutMs: 18_000 });
    zk.start();
    const stall = (): void => {
      zookeeperNode.pause();
      brokers.clientNode.host.timers.after(1000, () => zookeeperNode.resume());
    };
    // The controller writes 100 states at a time.
    for (let partition = 0; partition < 1200; partition += 100)
      await world.settle(zk.exists(paths.partitionState("t", partition), stall));
    expect(await stopMs(2)).toBeGreaterThan(10_000);
    expect(brokers.node(2).log.lines().join("\n")).toContain("Controlled shutdown succeeded");
  },
);

test.each([
  ["another broker", [2, 1]],
  ["the controller", [1, 2]],
] as const)("a controlled shutdown of %s waits behind the controller's earlier work", async (_, [leader, follower]) => {
  const { brokers, world, stopMs } = await setUp({ settings: ["zookeeper.max.in.flight.requests=1"] });
  const admin = new ClusterAdmin(brokers.client());
  await world.settle(admin.createTopic({ name: "led", assignment: [[leader, follower]] }));
  await brokers.start(3);
  for (let topic = 0; topic < 2; topic++)
    await world.settle(admin.createTopic({ name: `other${topic}`, assignment: Array.from({ length: 40 }, () => [3]) }));
  // The controller reads the state of each partition that has lost its leader.
  world.net.options.latencyMs = [100, 100];
  brokers.node(3).kill();
  await world.run({ forMs: 3000 });
  expect(await stopMs(leader)).toBeGreaterThan(8000);
  expect(brokers.node(leader).log.lines().join("\n")).toContain("Controlled shutdown succeeded");
});

test("a broker stops within 10 s if only the controller is cut from ZooKeeper", async () => {
  const { brokers, world, stopMs } = await setUp();
  world.net.partition([brokers.node(1)], [brokers.zookeeperNode]);
  expect(await stopMs(2)).toBeLessThan(9000);
});

test.each([1, 2])("a controlled shutdown of broker %i outlasts a short stall of ZooKeeper", async (id) => {
  const { brokers, world, stopMs } = await setUp({ settings: ["controlled.shutdown.max.retries=1"] });
  brokers.zookeeperNode.pause();
  world.after(4500, () => brokers.zookeeperNode.resume());
  expect(await stopMs(id)).toBeLessThan(6000);
  expect(brokers.node(id).log.lines().join("\n")).toContain("Controlled shutdown succeeded");
});

test("the last broker of a cluster that stops all at once does not wait for ZooKeeper", async () => {
  const { brokers, stopMs } = await setUp();
  brokers.zookeeperNode.kill();
  brokers.kill(2);
  expect(await stopMs(1)).toBeLessThan(3500);
  expect(brokers.node(1).log.lines().join("\n")).toContain("no other broker responds");
});
