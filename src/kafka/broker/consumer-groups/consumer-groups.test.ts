// @tier gate
import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { TURN_WORK_MAX } from "../../../../test/support/requests/request-bounds.ts";
import { counting } from "../../../../test/support/requests/work-counter.ts";
import type { Input } from "../../../codec/schema.ts";
import { withTripwires } from "../../../host/sim/tripwires.ts";
import { must } from "../../../lib/assert.ts";
import { SUBSCRIBED_NAMES_MAX } from "../../coordinators/group/consumer/validate.ts";
import { apis } from "../../protocol/apis.ts";
import { ErrorCode, errorName } from "../../protocol/error-codes.ts";

type Heartbeat = Partial<Input<typeof apis.consumerGroupHeartbeat.request>>;

const SETTINGS = [
  "default.replication.factor=3",
  "num.partitions=4",
  "offsets.topic.replication.factor=3",
  "offsets.topic.num.partitions=1",
  "group.consumer.assignment.interval.ms=0",
];
const RETRIED: readonly number[] = [
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
];
const JOINING = { rebalanceTimeoutMs: 60_000, topicPartitions: [] };

/** The group g on three brokers. */
class Bench {
  readonly cluster: SimulatedBrokers;
  coordinator = -1;

  constructor(cluster: SimulatedBrokers) {
    this.cluster = cluster;
  }

  /** Returns the topic's id. */
  async create(name: string): Promise<string> {
    const request = {
      topics: [{ name }],
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    };
    for (;;) {
      const [topic] = (await this.cluster.send(must(this.cluster.runningIds[0], "broker"), apis.metadata, 12, request))
        .topics;
      await this.cluster.world.run({ forMs: 200 });
      if (topic?.errorCode === 0) return topic.topicId;
    }
  }

  async beat(memberId: string, memberEpoch: number, fields: Heartbeat = {}): Promise<string> {
    const { cluster } = this;
    for (let attempt = 0; attempt < 300; attempt++) {
      const asked = must(cluster.runningIds[0], "broker");
      this.coordinator = (await cluster.send(asked, apis.findCoordinator, 3, { key: "g", coordinatorKeys: [] })).nodeId;
      if (cluster.runningIds.includes(this.coordinator)) {
        const response = await cluster.send(this.coordinator, apis.consumerGroupHeartbeat, 1, {
          groupId: "g",
          memberId,
          memberEpoch,
          ...fields,
        });
        const assigned = response.assignment?.topicPartitions.map(({ partitions }) => partitions);
        if (response.errorCode === 0) return `epoch ${response.memberEpoch} ${JSON.stringify(assigned) ?? "unchanged"}`;
        if (!RETRIED.includes(response.errorCode)) return errorName(response.errorCode);
      }
      await cluster.world.run({ forMs: 100 });
    }
    throw new Error("no coordinator");
  }

  async commit(memberId: string, epoch: number, partitionIndex: number): Promise<string> {
    const topics = [{ name: "t", partitions: [{ partitionIndex, committedOffset: 1, committedMetadata: "" }] }];
    const response = await this.cluster.send(this.coordinator, apis.offsetCommit, 9, {
      groupId: "g",
      memberId,
      generationIdOrMemberEpoch: epoch,
      topics,
    });
    return errorName(must(response.topics[0]?.partitions[0], "result").errorCode);
  }
}

test("a partition moves only after its owner revokes it, also across a failover", () =>
  withTripwires(async () => {
    const bench = new Bench(await SimulatedBrokers.start(3, SETTINGS));
    const topicId = await bench.create("t");
    const subscribing = { ...JOINING, subscribedTopicNames: ["t"] };
    expect(await bench.beat("a", 0, subscribing)).toBe("epoch 2 [[0,1,2,3]]");
    expect(await bench.beat("b", 0, subscribing)).toBe("epoch 3 []");
    expect(await bench.beat("a", 2)).toBe("epoch 2 [[0,1]]");

    bench.cluster.kill(bench.coordinator);
    expect(await bench.beat("b", 3)).toBe("epoch 4 unchanged");
    expect(await bench.commit("a", 2, 3)).toBe("NONE");
    expect(await bench.beat("a", 2, { topicPartitions: [{ topicId, partitions: [0, 1] }] })).toBe("epoch 4 unchanged");
    expect(await bench.beat("b", 4)).toBe("epoch 4 [[2,3]]");
    expect([await bench.commit("a", 2, 0), await bench.commit("a", 2, 3)]).toEqual(["NONE", "STALE_MEMBER_EPOCH"]);
    expect(await bench.beat("a", 3)).toBe("FENCED_MEMBER_EPOCH");

    const { groups } = await bench.cluster.send(bench.coordinator, apis.consumerGroupDescribe, 1, {
      groupIds: ["g"],
      includeAuthorizedOperations: false,
    });
    expect(groups).toMatchObject([
      { groupState: "Stable", groupEpoch: 4, assignorName: "uniform", members: [{ memberId: "a" }, { memberId: "b" }] },
    ]);
    expect(await bench.beat("a", -1)).toBe("epoch -1 unchanged");
    expect(await bench.commit("a", 4, 0)).toBe("UNKNOWN_MEMBER_ID");
  }));

test("a pattern takes in new topics, and a static member's successor gets its partitions", () =>
  withTripwires(async () => {
    const bench = new Bench(await SimulatedBrokers.start(3, SETTINGS));
    await bench.create("t");
    const joining = { ...JOINING, instanceId: "i", subscribedTopicRegex: "t.*" };
    expect(await bench.beat("a", 0, { ...joining, subscribedTopicRegex: "(" })).toBe("INVALID_REGULAR_EXPRESSION");
    expect(await bench.beat("a", 0, joining)).toBe("epoch 2 [[0,1,2,3]]");
    await bench.create("other");
    await bench.create("t2");
    expect(await bench.beat("a", 2)).toBe("epoch 3 [[0,1,2,3],[0,1,2,3]]");
    expect(await bench.beat("b", 0, joining)).toBe("UNRELEASED_INSTANCE_ID");
    expect(await bench.beat("a", -2, { instanceId: "i" })).toBe("epoch -2 unchanged");
    expect(await bench.beat("b", 0, joining)).toBe("epoch 3 [[0,1,2,3],[0,1,2,3]]");
    expect(await bench.beat("a", 3, { instanceId: "i" })).toBe("FENCED_INSTANCE_ID");
  }));

test("after a failover, a silent member's pattern holds up nobody, and keeps its partitions", () =>
  withTripwires(async () => {
    const bench = new Bench(await SimulatedBrokers.start(3, SETTINGS));
    await bench.create("t");
    await bench.create("other");
    expect(await bench.beat("a", 0, { ...JOINING, subscribedTopicRegex: "t.*" })).toBe("epoch 2 [[0,1,2,3]]");
    await bench.create("t2");
    bench.cluster.kill(bench.coordinator);
    expect(await bench.beat("b", 0, { ...JOINING, subscribedTopicNames: ["other"] })).toBe("epoch 3 [[0,1,2,3]]");
    expect(await bench.beat("a", 2)).toBe("epoch 4 [[0,1,2,3],[0,1,2,3]]");
  }));

test("the longest subscription is handled in short turns, and a longer one is refused", async () => {
  const bench = new Bench(await SimulatedBrokers.start(1, ["num.partitions=4"]));
  await bench.create("t");
  const names = Array.from({ length: SUBSCRIBED_NAMES_MAX }, (_, at) => `missing-${at}`);
  expect(await bench.beat("a", 0, { ...JOINING, subscribedTopicNames: ["t", ...names] })).toBe("INVALID_REQUEST");
  const counter = { work: 0, longestTurn: 0 };
  bench.cluster.node(1).afterEvent.push(() => {
    counter.longestTurn = Math.max(counter.longestTurn, counter.work);
    counter.work = 0;
  });
  const join = () => bench.beat("a", 0, { ...JOINING, subscribedTopicNames: names.with(0, "t") });
  expect(await counting(counter, join)).toBe("epoch 2 [[0,1,2,3]]");
  expect(counter.longestTurn).toBeLessThan(TURN_WORK_MAX);
});

test("a group's config overrides the broker's heartbeat interval, within the broker's bounds", async () => {
  const bench = new Bench(await SimulatedBrokers.start(3, SETTINGS));
  const { cluster } = bench;
  const name = "consumer.heartbeat.interval.ms";
  const resource = { resourceType: 32, resourceName: "g" };
  const set = async (value: string, key = name): Promise<unknown> => {
    const resources = [{ ...resource, configs: [{ name: key, configOperation: 0, value }] }];
    return (await cluster.send(2, apis.incrementalAlterConfigs, 1, { resources, validateOnly: false })).responses[0]
      ?.errorCode;
  };
  expect([await set("1"), await set("7000")]).toEqual([ErrorCode.INVALID_CONFIG, ErrorCode.NONE]);
  expect(await set("false", "consumer.assignor.offload.enable")).toBe(ErrorCode.NONE);
  const described = await cluster.send(3, apis.describeConfigs, 4, {
    resources: [{ ...resource, configurationKeys: [name] }],
  });
  expect(described.results[0]?.configs).toMatchObject([{ name, value: "7000", configSource: 8 }]);
  await bench.beat("a", 0, { ...JOINING, subscribedTopicNames: ["t"] });
  const response = await cluster.send(bench.coordinator, apis.consumerGroupHeartbeat, 1, {
    groupId: "g",
    memberId: "a",
    memberEpoch: 2,
  });
  expect(response).toMatchObject({ errorCode: 0, heartbeatIntervalMs: 7000 });
});
