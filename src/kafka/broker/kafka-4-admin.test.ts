import { beforeAll, expect, test } from "vitest";
import { createTopicsOf, metadataOf } from "../../../test/support/requests/authorization-table.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import type { Input } from "../../codec/schema.ts";
import type { Api } from "../protocol/api.ts";
import { apis } from "../protocol/apis.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { toBrokerId } from "../protocol/ids.ts";
import { describeQuorum } from "../protocol/messages/kraft-admin.ts";
import { Codec } from "../records/batch.ts";
import { buildBatch } from "../records/build.ts";

/** What clients of Kafka 4 ask of a whole broker. */

let brokers: SimulatedBrokers;
const send = <A extends Api>(api: A, version: number, request: Input<A["request"]>) =>
  brokers.send(1, api, version, request);
const logged = (text: string): string[] =>
  brokers
    .node(1)
    .log.lines()
    .filter((line) => line.includes(text));

async function create(name: string, configs: Readonly<Record<string, string>> = {}, numPartitions = 1) {
  const request = createTopicsOf(name);
  const named = Object.entries(configs).map(([key, value]) => ({ name: key, value }));
  const topics = request.topics.map((topic) => ({ ...topic, numPartitions, configs: named }));
  return (await send(apis.createTopics, 7, { ...request, topics })).topics[0];
}

async function produce(
  name: string,
  value: Buffer,
  { aheadMs = 0, codec = Codec.none }: { aheadMs?: number; codec?: number } = {},
) {
  const timestamp = Math.round(brokers.node(1).host.clock.wallMs()) + aheadMs;
  const records = [buildBatch([{ key: null, value, timestamp }], { codec })];
  const topicData = [{ name, partitionData: [{ index: 0, records }] }];
  const { responses } = await send(apis.produce, 11, { acks: -1, timeoutMs: 5000, topicData });
  return responses[0]?.partitionResponses[0]?.errorCode;
}

beforeAll(async () => {
  brokers = new SimulatedBrokers(1, {
    settings: [
      "max.request.partition.size.limit=4",
      "transaction.state.log.replication.factor=1",
      "transaction.state.log.min.isr=1",
      "transaction.state.log.num.partitions=1",
    ],
    logLinesMax: 1000,
  });
  await brokers.start(1);
  await create("b", {}, 3);
  await create("a", {}, 3);
});

test("DescribeTopicPartitions pages through topics in the order of their names", async () => {
  const page = async (request: Partial<Input<typeof apis.describeTopicPartitions.request>>) => {
    const topics = ["b", "a", "c d", "c"].map((name) => ({ name }));
    const response = await send(apis.describeTopicPartitions, 0, { topics, ...request });
    const shown = response.topics.map(
      ({ name, errorCode, partitions }) =>
        `${name} ${errorCode} ${partitions.map((one) => one.partitionIndex).join("")}`,
    );
    return [...shown, response.nextCursor];
  };
  const cursor = { topicName: "b", partitionIndex: 1 };
  expect(await page({})).toEqual(["a 0 012", "b 0 0", cursor]);
  expect(await page({ cursor })).toEqual(["b 0 12", "c 3 ", "c d 17 ", null]);
  expect(await page({ topics: [], responsePartitionLimit: 3 })).toEqual(["a 0 012", { ...cursor, partitionIndex: 0 }]);
  expect(await page({ topics: [{ name: "a" }], cursor })).toEqual([`a ${ErrorCode.INVALID_REQUEST} `, null]);
});

test("ListConfigResources lists the requested types", async () => {
  const list = (version: number, ...resourceTypes: number[]) =>
    send(apis.listConfigResources, version, { resourceTypes });
  const names = (await list(1)).configResources.map((one) => `${one.resourceType} ${one.resourceName}`);
  expect(names).toEqual(expect.arrayContaining(["8 1", "4 1", "2 a", "2 b"]));
  expect((await list(1, 4)).configResources).toEqual([{ resourceType: 4, resourceName: "1" }]);
  expect(await list(1, 4, 3)).toMatchObject({ errorCode: ErrorCode.UNSUPPORTED_VERSION, configResources: [] });
  expect(await list(0)).toMatchObject({ errorCode: 0, configResources: [] });
});

test("ApiVersions tells a client that expects another cluster or broker to start over", async () => {
  const { clusterId } = await send(apis.metadata, 13, metadataOf([]));
  const ask = async (expected: { clusterId?: string | null; nodeId?: number }) =>
    (await send(apis.apiVersions, 5, { clientSoftwareName: "t", clientSoftwareVersion: "1", ...expected })).errorCode;
  expect([await ask({}), await ask({ clusterId, nodeId: 1 })]).toEqual([0, 0]);
  expect(await ask({ clusterId, nodeId: 2 })).toBe(ErrorCode.REBOOTSTRAP_REQUIRED);
  expect(await ask({ clusterId: "other", nodeId: 1 })).toBe(ErrorCode.REBOOTSTRAP_REQUIRED);
  expect(await ask({ clusterId })).toBe(ErrorCode.INVALID_REQUEST);
});

test.each([-5, -6])("ListOffsets finds no offset in remote storage (%i)", async (timestamp) => {
  await produce("a", Buffer.from("v"));
  const topics = [{ name: "a", partitions: [{ partitionIndex: 0, timestamp }] }];
  const response = await send(apis.listOffsets, 11, { replicaId: toBrokerId(-1), isolationLevel: 0, topics });
  expect(response.topics[0]?.partitions).toMatchObject([{ errorCode: 0, offset: -1 }]);
});

test("a reassignment can be kept from changing the replication factor", async () => {
  const errorOf = async (replicas: number[]) => {
    const topics = [{ name: "a", partitions: [{ partitionIndex: 0, replicas }] }];
    const response = await send(apis.alterPartitionReassignments, 1, { allowReplicationFactorChange: false, topics });
    return response.responses[0]?.partitions[0]?.errorCode;
  };
  expect([await errorOf([1, 2]), await errorOf([1])]).toEqual([ErrorCode.INVALID_REPLICATION_FACTOR, 0]);
});

test("ListTransactions filters the ids by a pattern", async () => {
  const list = (transactionalIdPattern: string) =>
    send(apis.listTransactions, 2, { stateFilters: [], producerIdFilters: [], transactionalIdPattern });
  await send(apis.findCoordinator, 6, { key: "", keyType: 1, coordinatorKeys: ["x"] });
  await brokers.world.run({ forMs: 1000 });
  for (const transactionalId of ["x1", "y1"])
    await send(apis.initProducerId, 4, { transactionalId, transactionTimeoutMs: 1000 });
  expect((await list("x.")).transactionStates).toMatchObject([{ transactionalId: "x1" }]);
  expect((await list("(")).errorCode).toBe(ErrorCode.INVALID_REGULAR_EXPRESSION);
});

test("a missing feature is logged once for many requests, and again only if they go on", async () => {
  const beat = () =>
    send(apis.streamsGroupHeartbeat, 0, { groupId: "app", memberId: "m", memberEpoch: 0, endpointInformationEpoch: 0 });
  expect(await beat()).toMatchObject({ errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: /streams groups/ });
  await brokers.world.run({ forMs: 60_000 });
  expect(logged("streams groups")).toEqual([expect.stringMatching(/A client needs a feature.*group: 'app'/)]);
  for (let count = 0; count < 5; count++) await beat();
  expect(logged("streams groups")).toHaveLength(2);

  await expect(send(describeQuorum, 2, { topics: [] })).rejects.toMatchObject({ code: "ECONNRESET" });
  expect(logged("KRaft")).toEqual([expect.stringContaining("apiKey: 55")]);
});

test("a logger's level decides what its component logs", async () => {
  const resource = { resourceType: 8, resourceName: "1" };
  const change = async (name: string, value: string | null, { configOperation = 0, validateOnly = false } = {}) => {
    const resources = [{ ...resource, configs: [{ name, value, configOperation }] }];
    return (await send(apis.incrementalAlterConfigs, 1, { resources, validateOnly })).responses[0]?.errorCode;
  };
  const level = async () => {
    const { results } = await send(apis.describeConfigs, 4, {
      resources: [{ ...resource, configurationKeys: ["network"] }],
    });
    return results[0]?.configs.map(({ value }) => value).join();
  };
  const warnings = async () => {
    await send(apis.produce, 11, {
      acks: 1,
      timeoutMs: 1,
      topicData: Array.from({ length: 250_001 }, () => ({ name: "", partitionData: [] })),
    }).catch(() => undefined);
    return logged("Closing connection after an invalid request").length;
  };
  expect([await change("network", "ERROR", { validateOnly: true }), await level()]).toEqual([0, "DEBUG"]);
  expect([await change("network", "ERROR"), await level(), await warnings()]).toEqual([0, "ERROR", 0]);
  expect([await change("network", null, { configOperation: 1 }), await change("root", "WARN")]).toEqual([0, 0]);
  expect([await level(), await warnings()]).toEqual(["WARN", 1]);
  expect(await change("kafka.controller", "INFO")).toBe(ErrorCode.INVALID_CONFIG);
  expect(await change("root", "LOUD")).toBe(ErrorCode.INVALID_CONFIG);
  expect(await change("root", null, { configOperation: 1 })).toBe(ErrorCode.INVALID_REQUEST);
});

test("a topic may have the configs of a missing feature, but not turn it on", async () => {
  const off = { "remote.storage.enable": "false", "local.retention.ms": "1000", "compression.lz4.level": "1" };
  expect(await create("off", off)).toMatchObject({ errorCode: 0 });
  expect(await create("on", { "remote.storage.enable": "true" })).toMatchObject({
    errorCode: ErrorCode.INVALID_CONFIG,
    errorMessage: "remote.storage.enable=true: only false is supported: tiered storage is not implemented",
  });
});

test("each bound on timestamps replaces the older difference on its side", async () => {
  await create("times", { "message.timestamp.difference.max.ms": "100000", "message.timestamp.after.max.ms": "10000" });
  const errors = [];
  for (const aheadMs of [-110_000, -90_000, 9000, 20_000])
    errors.push(await produce("times", Buffer.from("v"), { aheadMs }));
  expect(errors).toEqual([ErrorCode.INVALID_TIMESTAMP, 0, 0, ErrorCode.INVALID_TIMESTAMP]);
});

test("max.decompressed.message.bytes limits the records of compressed batches", async () => {
  await create("small", { "max.decompressed.message.bytes": "56" });
  // A record's body has six bytes besides this value.
  expect(await produce("small", Buffer.alloc(50), { codec: Codec.gzip })).toBe(0);
  expect(await produce("small", Buffer.alloc(51), { codec: Codec.gzip })).toBe(ErrorCode.INVALID_RECORD);
  expect(await produce("small", Buffer.alloc(51))).toBe(0);
});

test.each([
  ["gzip", 1, 9],
  ["zstd", -50, 22],
])("a higher %s level stores fewer bytes", async (codec, ...levels) => {
  const value = Buffer.from(Array.from({ length: 1000 }, (_, at) => `{"id":${at},"name":"user-${at % 37}"}`).join());
  const sizes = [];
  for (const level of levels) {
    const topic = `${codec}${level}`;
    await create(topic, { "compression.type": codec, [`compression.${codec}.level`]: String(level) });
    await produce(topic, value);
    const [directory] = (await send(apis.describeLogDirs, 5, { topics: [{ topic, partitions: [0] }] })).results;
    expect(directory?.usableBytes).toBeLessThan(directory?.totalBytes ?? 0);
    sizes.push(directory?.topics[0]?.partitions[0]?.partitionSize ?? 0);
  }
  expect(sizes[1]).toBeLessThan(sizes[0] ?? 0);
});
