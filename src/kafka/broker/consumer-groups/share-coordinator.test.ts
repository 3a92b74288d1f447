import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import type { Decoded, Input } from "../../../codec/schema.ts";
import { must } from "../../../lib/assert.ts";
import type { Api } from "../../protocol/api.ts";
import { apis } from "../../protocol/apis.ts";
import { ErrorCode, errorName } from "../../protocol/error-codes.ts";
import { DeliveryState, type ShareStateWrite } from "../../protocol/share-state.ts";
import { buildBatch } from "../../records/build.ts";

const groupId = "g";
const PROGRESS = {
  startOffset: 3,
  stateBatches: [
    { firstOffset: 3, lastOffset: 3, deliveryState: DeliveryState.available, deliveryCount: 2 },
    { firstOffset: 5, lastOffset: 6, deliveryState: DeliveryState.finished, deliveryCount: 1 },
  ],
  redeliveries: 4,
};

/** The share group g and the topic t. */
class Bench {
  readonly cluster: SimulatedBrokers;
  topicId = "";
  leaders: number[] = [];

  constructor(cluster: SimulatedBrokers) {
    this.cluster = cluster;
  }

  static async start(brokers: number, settings: readonly string[] = []): Promise<Bench> {
    const cluster = await SimulatedBrokers.start(brokers, [
      `default.replication.factor=${brokers}`,
      `offsets.topic.replication.factor=${brokers}`,
      "offsets.topic.num.partitions=1",
      "num.partitions=2",
      "group.share.assignment.interval.ms=0",
      ...settings,
    ]);
    const bench = new Bench(cluster);
    await cluster.world.run({ until: () => cluster.broker(1).metadata.brokers.length === brokers, withinMs: 10_000 });
    await cluster.send(1, apis.findCoordinator, 3, { key: groupId, coordinatorKeys: [] });
    await bench.createTopic();
    return bench;
  }

  async createTopic(): Promise<void> {
    const request = {
      topics: [{ name: "t" }],
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    };
    await this.send(apis.metadata, request);
    await this.cluster.world.run({ forMs: 1000 });
    const topic = must((await this.send(apis.metadata, request)).topics[0], "topic");
    this.topicId = topic.topicId;
    this.leaders = topic.partitions.map(({ leaderId }) => leaderId);
  }

  async coordinator(): Promise<number> {
    const { cluster } = this;
    for (let attempt = 0; attempt < 600; attempt++) {
      const found = cluster.runningIds.find((id) => cluster.broker(id).groups.core.ownedPartitions.length > 0);
      if (found !== undefined) return found;
      await cluster.world.run({ forMs: 100 });
    }
    throw new Error("no coordinator");
  }

  async send<A extends Api>(api: A, request: Input<A["request"]>): Promise<Decoded<A["response"]>> {
    return this.cluster.send(await this.coordinator(), api, api.request.versions.last, request);
  }

  async beat(memberId: string, memberEpoch: number): Promise<string> {
    const subscribedTopicNames = memberEpoch === 0 ? ["t"] : null;
    const response = await this.send(apis.shareGroupHeartbeat, {
      groupId,
      memberId,
      memberEpoch,
      subscribedTopicNames,
    });
    if (response.errorCode !== 0) return errorName(response.errorCode);
    const assigned = response.assignment?.topicPartitions.flatMap(({ partitions }) => partitions);
    return `epoch ${response.memberEpoch} ${JSON.stringify(assigned) ?? "unchanged"}`;
  }

  async read(partition = 0) {
    const topics = [{ topicId: this.topicId, partitions: [{ partition, leaderEpoch: 0 }] }];
    return must((await this.send(apis.readShareGroupState, { groupId, topics })).results[0]?.partitions[0], "state");
  }

  async write(fields: Partial<ShareStateWrite> = {}, partition = 0): Promise<string> {
    const { stateEpoch } = await this.read(partition);
    const write = { ...PROGRESS, partition, stateEpoch, nextStateEpoch: 7, leaderEpoch: 0, ...fields };
    const topics = [{ topicId: this.topicId, partitions: [write] }];
    const { results } = await this.send(apis.writeShareGroupState, { groupId, topics });
    return errorName(must(results[0]?.partitions[0], "result").errorCode);
  }

  reset(...startOffsets: number[]) {
    const partitions = startOffsets.map((startOffset, partitionIndex) => ({ partitionIndex, startOffset }));
    return this.send(apis.alterShareGroupOffsets, { groupId, topics: [{ topicName: "t", partitions }] });
  }

  async offsets() {
    const { groups } = await this.send(apis.describeShareGroupOffsets, { groups: [{ groupId, topics: null }] });
    return must(groups[0], "group").topics.flatMap(({ partitions }) => partitions);
  }

  async startOffsets(): Promise<number[]> {
    return (await this.offsets()).map(({ startOffset }) => startOffset);
  }
}

test("members and states survive the coordinator's failure", async () => {
  const bench = await Bench.start(3, ["group.coordinator.rebalance.protocols=classic"]);
  expect(await bench.beat("a", 0)).toBe("epoch 2 [0,1]");
  expect(await bench.beat("b", 0)).toBe("epoch 3 [1]");
  expect(await bench.write()).toBe("NONE");

  bench.cluster.kill(await bench.coordinator());
  const listed = await bench.send(apis.listGroups, { statesFilter: [], typesFilter: ["Share"] });
  expect(listed.groups).toEqual([{ groupId, protocolType: "share", groupState: "Stable", groupType: "share" }]);
  expect((await bench.reset(0)).errorCode).toBe(ErrorCode.NON_EMPTY_GROUP);
  expect(await bench.read()).toMatchObject({ ...PROGRESS, errorCode: 0, stateEpoch: 7, leaderEpoch: 0 });
  expect([await bench.beat("a", 2), await bench.beat("b", 3)]).toEqual(["epoch 4 [0]", "epoch 4 [1]"]);
  const { groups } = await bench.send(apis.shareGroupDescribe, {
    groupIds: [groupId],
    includeAuthorizedOperations: false,
  });
  expect(groups).toMatchObject([{ groupEpoch: 4, assignorName: "simple" }]);
  expect(groups[0]?.members[1]).toMatchObject({
    memberId: "b",
    subscribedTopicNames: ["t"],
    assignment: { topicPartitions: [{ topicId: bench.topicId, topicName: "t", partitions: [1] }] },
  });
});

test("the lag leaves out finished records, on whichever broker the partition is led", async () => {
  const bench = await Bench.start(2);
  await bench.reset(0, 1);
  for (const [index, leader] of bench.leaders.entries()) {
    const records = [buildBatch(Array.from({ length: 10 }, () => ({ key: null, value: null, timestamp: -1 })))];
    const topicData = [{ name: "t", partitionData: [{ index, records }] }];
    await bench.cluster.send(leader, apis.produce, 9, { acks: -1, timeoutMs: 5000, topicData });
  }
  await bench.write();
  expect(await bench.offsets()).toMatchObject([
    { startOffset: 3, lag: 5, redeliveries: 4 },
    { startOffset: 1, lag: 9, redeliveries: 0 },
  ]);
});

test("a lower leader epoch is fenced, unless ZooKeeper has it as the current one", async () => {
  const bench = await Bench.start(1);
  await bench.reset(0);
  expect(await bench.write({ leaderEpoch: 9 })).toBe("NONE");
  expect(await bench.write({ leaderEpoch: 8 })).toBe("FENCED_LEADER_EPOCH");
  expect(await bench.write({ leaderEpoch: 0, stateEpoch: 1, nextStateEpoch: 2 })).toBe("FENCED_STATE_EPOCH");
  expect(await bench.write({ leaderEpoch: 0 })).toBe("NONE");
});

test("a write needs the in-sync replicas, whatever offsets.commit.required.acks says", async () => {
  const bench = await Bench.start(2, ["offsets.commit.required.acks=1", "min.insync.replicas=2"]);
  await bench.reset(1);
  await bench.cluster.stop(2);
  expect(await bench.write()).toBe("COORDINATOR_NOT_AVAILABLE");
  expect(await bench.read()).toMatchObject({ startOffset: 1 });
});

test.for([
  ["sees", [-1, -1]],
  ["misses", [0, 0]],
] as const)("a recreated topic inherits no position if the coordinator %s the deletion", async ([how, expected]) => {
  const bench = await Bench.start(1);
  await bench.reset(5, 6);
  if (how === "misses") bench.cluster.broker(1).groups.partitionsDeleted = () => undefined;
  await bench.cluster.send(1, apis.deleteTopics, 5, { topicNames: ["t"], topics: [], timeoutMs: 5000 });
  await bench.createTopic();
  await bench.cluster.stop(1);
  await bench.cluster.start(1);
  expect(await bench.startOffsets()).toEqual(how === "sees" ? [] : expected);
  expect(await bench.write()).toBe("UNKNOWN_TOPIC_OR_PARTITION");
  expect(await bench.beat("a", 0)).toBe("epoch 2 [0,1]");
  expect(await bench.startOffsets()).toEqual(expected);
});

test("each partition of a reset has its own outcome", async () => {
  const bench = await Bench.start(1);
  const { responses } = await bench.reset(2 ** 62, -2, 0);
  const outcomes = responses[0]?.partitions.map(({ errorCode }) => errorName(errorCode));
  expect(outcomes).toEqual(["NONE", "INVALID_REQUEST", "UNKNOWN_TOPIC_OR_PARTITION"]);
  expect(await bench.startOffsets()).toEqual([Number.MAX_SAFE_INTEGER, 0]);
});

test("a topic whose states exceed one batch is reset, deleted and initialized in parts", async () => {
  const bench = await Bench.start(1, ["num.partitions=30", "message.max.bytes=2000"]);
  const offsets = Array.from({ length: 30 }, (_, at) => at);
  await bench.reset(...offsets);
  expect(await bench.startOffsets()).toEqual(offsets);
  const deleted = await bench.send(apis.deleteShareGroupOffsets, {
    groupId,
    topics: [{ topicName: "t" }, { topicName: "u" }],
  });
  expect(deleted.responses.map(({ errorCode }) => errorName(errorCode))).toEqual([
    "NONE",
    "UNKNOWN_TOPIC_OR_PARTITION",
  ]);
  for (let count = 0; count < 3; count++) await bench.beat("a", 0);
  expect(await bench.startOffsets()).toEqual(offsets.map(() => -1));
});
