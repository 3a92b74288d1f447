import { beforeAll, expect, test } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { logOf } from "../../../test/support/simulated/small-cluster.ts";
import { TransactionCluster } from "../../../test/support/simulated/transaction-cluster.ts";
import { Target, TARGET_SETTINGS } from "../../../test/support/requests/worst-request-target.ts";
import { frameOf } from "../../../test/support/requests/worst-requests.ts";
import { memoryOf } from "../../host/memory.ts";
import type { Connection } from "../../host/net.ts";
import { BrokerConnection } from "../client/connection/broker-connection.ts";
import { apis } from "../protocol/apis.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { buildBatch } from "../records/build.ts";

/** The limits that the generated requests of request-bounds.test.ts do not reach, and what clients see of them. */

let brokers: SimulatedBrokers;
let target: Target;
let topicId: string;
let admin: BrokerConnection;

const settle = <T>(promise: Promise<T>): Promise<T> => brokers.world.settle(promise);
const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index);
const lastLine = (): string =>
  brokers
    .node(1)
    .log.lines()
    .findLast((line) => line.includes("network")) ?? "";
const FLAGS = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false };
const records = [buildBatch([{ key: null, value: Buffer.from("v"), timestamp: 1 }])];

beforeAll(async () => {
  const settings = Object.entries(TARGET_SETTINGS).map(([key, value]) => `${key}=${value}`);
  brokers = await SimulatedBrokers.start(1, [...settings, "listeners=SASL_PLAINTEXT://kafka1:9092"]);
  target = new Target(brokers.clientNode.host, { host: "kafka1", port: 9092 });
  topicId = await settle(target.prepare(3));
  admin = await settle(target.connect());
});

function producing(indexes: readonly number[]) {
  return {
    acks: 1,
    timeoutMs: 1000,
    topicData: [{ name: "t", partitionData: indexes.map((index) => ({ index, records })) }],
  };
}

test("a topic that is named by its name, its id and its id with other names is described once", async () => {
  const topics = [{ name: "t" }, { name: null, topicId }, { name: "a", topicId }, { name: "b", topicId }];
  const response = await settle(admin.send(apis.metadata, 12, { topics, ...FLAGS }));
  expect(response.topics).toMatchObject([{ name: "t", errorCode: 0 }]);
});

test("a Produce that repeats a partition appends none of its batches, and the other partitions' as usual", async () => {
  const { responses } = await settle(admin.send(apis.produce, 9, producing([1, 2, 1])));
  expect(responses[0]?.partitionResponses).toMatchObject([
    { index: 1, errorCode: ErrorCode.INVALID_REQUEST },
    { index: 2, errorCode: 0, baseOffset: 0 },
  ]);
  const again = await settle(admin.send(apis.produce, 9, producing([1])));
  expect(again.responses[0]?.partitionResponses[0]?.baseOffset).toBe(0);
});

test("a pipelined Produce does not overtake a large one that pauses", async () => {
  const connection = await settle(target.connect("allowed"));
  const requests = [producing([0]), producing(upTo(20_000).toReversed()), producing([0])];
  const responses = await settle(Promise.all(requests.map((request) => connection.send(apis.produce, 9, request))));
  expect(responses.map((one) => one.responses[0]?.partitionResponses.at(-1)?.baseOffset)).toEqual([0, 1, 2]);
});

test("only a peer that is allowed ClusterAction gets the limit of brokers", async () => {
  const partitionStates = upTo(10_000).map((partitionIndex) => ({ partitionIndex, deletePartition: false }));
  const request = {
    controllerId: 1,
    controllerEpoch: 0,
    brokerEpoch: 0,
    topicStates: [{ topicName: "t", partitionStates }],
  };
  expect(await settle(target.exchange("denied", frameOf(apis.stopReplica, 3, request)))).toBe("closed");
  expect(lastLine()).toContain("more than 10000 items (StopReplica version 3)");
  expect(await settle(target.exchange("allowed", frameOf(apis.stopReplica, 3, request)))).not.toBe("closed");
});

test("a small broker refuses a request that its heap could not hold", async () => {
  const small = await TransactionCluster.start(1, [], memoryOf(128 * 2 ** 20));
  await small.createTopic("t", [1]);
  const fetching = (count: number) => {
    const partitions = upTo(count).map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 }));
    const topics = [{ topic: "t", partitions }];
    return small.send("t", apis.fetch, 4, { maxWaitMs: 0, minBytes: 1, topics, forgottenTopicsData: [] });
  };
  expect((await fetching(3000)).responses[0].partitions).toHaveLength(3000);
  await expect(fetching(34_000)).rejects.toThrow(/connection/);
  expect(logOf(small)).toContain("more than 33554 items");
});

test("a long name counts for each partition under it", async () => {
  const topics = [{ name: "n".repeat(30_000), partitionIndexes: upTo(1000) }];
  expect(await settle(target.exchange("denied", frameOf(apis.describeProducers, 0, { topics })))).toBe("closed");
  expect(lastLine()).toContain("more than 250000 items");
});

test("a string that exceeds the limit only once its invalid bytes are replaced is refused", async () => {
  const frame = Buffer.concat(frameOf(apis.describeGroups, 0, { groups: ["g".repeat(20_000)] }));
  frame.fill(0xff, frame.length - 20_000);
  expect(await settle(target.exchange("allowed", [frame]))).toBe("closed");
  expect(lastLine()).toContain("a string of more than 32767 bytes");
});

test.each([
  ["body", 1, "more than 100 tagged fields"],
  ["header", 4, "malformed request header"],
])("a %s may have 100 tagged fields, and no more", async (_where, fromEnd, reason) => {
  const plain = Buffer.concat(frameOf(apis.describeCluster, 1, { includeClusterAuthorizedOperations: false }));
  const withTags = (count: number): Buffer => {
    const at = plain.length - fromEnd;
    const tags = upTo(count).flatMap((tag) => [tag, 0]);
    const frame = Buffer.concat([plain.subarray(0, at), Buffer.from([count, ...tags]), plain.subarray(at + 1)]);
    frame.writeInt32BE(frame.length - 4);
    return frame;
  };
  expect(await settle(target.exchange("denied", [withTags(100)]))).not.toBe("closed");
  expect(await settle(target.exchange("denied", [withTags(101)]))).toBe("closed");
  expect(lastLine()).toContain(reason);
});

test("a member with the longest client id gets an id that can be described", async () => {
  const options = {
    host: "kafka1",
    port: 9092,
    clientId: "c".repeat(32_767),
    connectTimeoutMs: 1000,
    requestTimeoutMs: 10_000,
  };
  const member = await settle(BrokerConnection.connect(brokers.clientNode.host, options));
  await settle(member.send(apis.saslHandshake, 1, { mechanism: "PLAIN" }));
  await settle(member.send(apis.saslAuthenticate, 1, { authBytes: Buffer.from("\0admin\0admin") }));
  const protocols = [{ name: "p", metadata: Buffer.alloc(0) }];
  const join = { groupId: "long", sessionTimeoutMs: 10_000, memberId: "", protocolType: "x", protocols };
  const { errorCode, memberId } = await settle(member.send(apis.joinGroup, 0, join));
  const described = await settle(
    admin.send(apis.describeGroups, 0, { groups: ["long"], includeAuthorizedOperations: false }),
  );
  expect([errorCode, described.groups[0]?.members[0]?.memberId]).toEqual([0, memberId]);
});

test("a fetch gets no session, or loses it, if it names many partitions that the broker does not have", async () => {
  const fetching = (first: number, count: number, sessionId: number, sessionEpoch: number) => {
    const partitions = upTo(count).map((n) => ({ partition: first + n, fetchOffset: 0, partitionMaxBytes: 1 }));
    const request = { maxWaitMs: 0, minBytes: 0, sessionId, sessionEpoch, topics: [{ topic: "t", partitions }] };
    return settle(admin.send(apis.fetch, 12, { ...request, forgottenTopicsData: [] }));
  };
  const large = await fetching(0, 200, 0, 0);
  expect([large.sessionId, large.responses[0]?.partitions.length]).toEqual([0, 200]);
  const { sessionId } = await fetching(0, 60, 0, 0);
  expect(await fetching(60, 10, sessionId, 1)).toMatchObject({ errorCode: 0, sessionId });
  expect((await fetching(70, 60, sessionId, 2)).errorCode).toBe(ErrorCode.FETCH_SESSION_ID_NOT_FOUND);
});

test("the topics of one CreateTopics share a limit on partitions", async () => {
  const topics = upTo(4).map((n) => ({
    name: `n${n}`,
    numPartitions: 80_000,
    replicationFactor: 2,
    assignments: [],
    configs: [],
  }));
  const response = await settle(admin.send(apis.createTopics, 5, { topics, validateOnly: true }));
  expect(response.topics.map(({ errorCode }) => errorCode)).toEqual([
    ...upTo(3).map(() => ErrorCode.INVALID_REPLICATION_FACTOR),
    ErrorCode.POLICY_VIOLATION,
  ]);
});

test("a config can grow neither beyond a string nor beyond a znode, and an error that quotes it still fits", async () => {
  const alter = async (
    resourceType: number,
    resourceName: string,
    configs: { name: string; configOperation: number; value: string }[],
  ) =>
    (
      await settle(
        admin.send(apis.incrementalAlterConfigs, 0, {
          resources: [{ resourceType, resourceName, configs }],
          validateOnly: false,
        }),
      )
    ).responses[0];
  const list = [
    {
      name: "leader.replication.throttled.replicas",
      configOperation: 2,
      value: upTo(3000)
        .map((n) => `${n}:1`)
        .join(),
    },
  ];
  expect((await alter(2, "t", list))?.errorCode).toBe(0);
  expect((await alter(2, "t", list))?.errorMessage).toContain("longer than 32767 bytes");
  const many = upTo(100).map((n) => ({ name: `key${n}`, configOperation: 0, value: "v".repeat(15_000) }));
  expect((await alter(4, "", many))?.errorMessage).toContain("would exceed 1000000 bytes");
  const unknown = await alter(2, "t", [{ name: "k".repeat(32_767), configOperation: 2, value: "" }]);
  expect(unknown?.errorCode).toBe(ErrorCode.INVALID_CONFIG);
});

async function stranger(...chunks: readonly Buffer[]): Promise<Connection> {
  const connection = await brokers.clientNode.host.net.connect({ host: "kafka1", port: 9092, timeoutMs: 1000 });
  connection.start({ data: () => undefined, close: () => undefined });
  for (const chunk of [...frameOf(apis.saslHandshake, 1, { mechanism: "PLAIN" }), ...chunks]) connection.write(chunk);
  return connection;
}

test("before a login, a large request is refused by its first bytes", async () => {
  const frame = Buffer.concat(frameOf(apis.describeGroups, 5, { groups: upTo(60_000).map(() => "") }));
  const connection = await settle(stranger(frame.subarray(0, 8)));
  await brokers.world.run({ until: () => connection.closed, withinMs: 1000 });
  expect(lastLine()).toContain("a DescribeGroups request instead of SaslAuthenticate");
});

test("only 256 connections can hold a large login request, and a real login still succeeds", async () => {
  const start = Buffer.concat(frameOf(apis.saslAuthenticate, 1, { authBytes: Buffer.alloc(60_000) })).subarray(0, 100);
  const strangers = await settle(Promise.all(upTo(300).map(() => stranger(start))));
  await brokers.world.run({ forMs: 1000 });
  expect(strangers.filter(({ closed }) => !closed)).toHaveLength(256);
  expect(await settle(target.exchange("allowed", frameOf(apis.listGroups, 0, {})))).not.toBe("closed");
  for (const connection of strangers) connection.destroy();
});
