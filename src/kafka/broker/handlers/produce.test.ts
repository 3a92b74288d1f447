// @tier gate
import { randomBytes } from "node:crypto";
import { expect, test, vi } from "vitest";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { DEFAULT_FORMAT, formatRecord } from "../../../cli/print/records.ts";
import type { Long } from "../../../lib/bytes/long.ts";
import { readFetched } from "../../client/fetch/fetched-batches.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { createTopics } from "../../protocol/messages/create-topics.ts";
import { fetch } from "../../protocol/messages/fetch.ts";
import { listOffsets } from "../../protocol/messages/list-offsets.ts";
import { produce } from "../../protocol/messages/produce.ts";
import { BATCH_HEADER_BYTES, Codec, batchCodec, batchWithPayload } from "../../records/batch.ts";
import { BatchBuilder } from "../../records/batch-builder.ts";
import { buildBatch, type BatchOptions } from "../../records/build.ts";
import { legacyMessage } from "../../records/legacy.ts";

const COMPRESSING = [Codec.gzip, Codec.snappy, Codec.lz4, Codec.zstd];

function batch(timestamps: readonly Long[], options: BatchOptions = {}, bytes = 10): Buffer {
  const value = Buffer.alloc(bytes, 1);
  return buildBatch(
    timestamps.map((timestamp) => ({ key: null, value, timestamp })),
    options,
  );
}

/** One broker with the topic `t`, and one connection to it. */
async function setUp(config: Record<string, string> = {}, settings: readonly string[] = []) {
  const brokers = await SimulatedBrokers.start(1, settings);
  const { world } = brokers;
  const connection = await world.settle(brokers.connect(1));
  const configs = Object.entries(config).map(([name, value]) => ({ name, value }));
  const topics = [{ name: "t", numPartitions: 1, replicationFactor: 1, assignments: [], configs }];
  const created = await brokers.send(1, createTopics, 5, { topics, timeoutMs: 10_000, validateOnly: false });
  expect(created.topics.map(({ errorCode, errorMessage }) => errorMessage ?? errorCode)).toEqual([ErrorCode.NONE]);
  await world.run({ forMs: 500 });
  const send = async (records: Buffer, version = 8) => {
    const topicData = [{ name: "t", partitionData: [{ index: 0, records: [records] }] }];
    const response = await connection.send(produce, version, {
      transactionalId: null,
      acks: 1,
      timeoutMs: 1000,
      topicData,
    });
    return response.responses[0]?.partitionResponses[0];
  };
  const read = async (version = 11) => {
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1e6 }];
    const request = { maxWaitMs: 0, minBytes: 0, topics: [{ topic: "t", partitions }], forgottenTopicsData: [] };
    const { responses } = await brokers.send(1, fetch, version, request);
    const bytes = Buffer.concat(responses[0]?.partitions[0]?.records ?? []);
    return { bytes, ...readFetched({ topic: "t", partition: 0, bytes, from: 0, aborted: undefined }) };
  };
  const lookUp = async (timestamp: Long) => {
    const partitions = [{ partitionIndex: 0, timestamp }];
    const request = { replicaId: -1, isolationLevel: 0, topics: [{ name: "t", partitions }] };
    const found = (await brokers.send(1, listOffsets, 7, request)).topics[0]?.partitions[0];
    return [found?.offset, found?.timestamp];
  };
  const codeOf = async (records: Buffer, version?: number) => (await world.settle(send(records, version)))?.errorCode;
  return { world, send, codeOf, read, lookUp, host: brokers.node(1).host };
}

test("rejects a compressed batch with an offset gap, a truncated stream or a bad timestamp", async () => {
  const { codeOf, read } = await setUp({ "message.timestamp.difference.max.ms": "1000" });
  const key = Buffer.from("k");
  for (const codec of COMPRESSING) {
    const gap = new BatchBuilder(codec);
    gap.add(5, -1, key, key);
    const good = buildBatch([{ key, value: key, timestamp: -1 }], { codec });
    expect([
      await codeOf(gap.finish({ lastOffsetDelta: 0 })),
      await codeOf(batchWithPayload(good, codec, good.subarray(BATCH_HEADER_BYTES, -3))),
      await codeOf(buildBatch([{ key, value: key, timestamp: 5 }], { codec })),
      await codeOf(good),
    ]).toEqual([ErrorCode.INVALID_RECORD, ErrorCode.INVALID_RECORD, ErrorCode.INVALID_TIMESTAMP, ErrorCode.NONE]);
  }
  expect((await read()).records).toHaveLength(COMPRESSING.length);
});

test("rejects a transactional batch without a transactional id, in every version", async () => {
  const { codeOf } = await setUp();
  const records = batch([1], { transactional: true, producerId: 1, producerEpoch: 0, baseSequence: 0 });
  for (const version of [2, 8])
    expect(await codeOf(records, version)).toBe(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
});

test("keeps a connection's order when batches wait for a thread or for the next turn", async () => {
  const { world, send, read } = await setUp();
  const sizes = [9_000_000, 10, 2_000_000, ...Array<number>(250).fill(10)];
  const sent = sizes.map((bytes, index) => send(batch([index], { codec: Codec.lz4 }, bytes)));
  expect((await world.settle(Promise.all(sent))).map((one) => one?.baseOffset)).toEqual([...sizes.keys()]);
  expect((await read()).records.map(({ value }) => value?.length)).toEqual(sizes);
});

test("under load, compressed batches are validated on threads, refused as usual, and appended in order", async () => {
  const { world, send, host } = await setUp({ "cleanup.policy": "compact" });
  const onThread = vi.spyOn(host.threads, "run");
  const noise = randomBytes(100_000);
  const kinds = Array.from({ length: 200 }, (_, index) =>
    index % 10 === 3 ? "no key" : index % 7 === 0 ? "small" : "large",
  );
  const sent = kinds.map((kind) => {
    const record = {
      key: kind === "no key" ? null : Buffer.from("k"),
      value: kind === "small" ? null : noise,
      timestamp: 1,
    };
    return send(buildBatch([record], { codec: Codec.zstd }));
  });
  let offset = 0;
  expect((await world.settle(Promise.all(sent))).map((one) => [one?.errorCode, one?.baseOffset])).toEqual(
    kinds.map((kind) => (kind === "no key" ? [ErrorCode.INVALID_RECORD, -1] : [ErrorCode.NONE, offset++])),
  );
  // The first 8 MiB are validated on the event loop.
  expect(onThread).toHaveBeenCalledTimes(kinds.filter((kind) => kind !== "small").length - 83);
});

test("batches are validated on threads only while the broker fills a core", async () => {
  const { world, send, host } = await setUp();
  const onThread = vi.spyOn(host.threads, "run");
  let cpuMs = 0;
  vi.spyOn(host.threads, "cpuMs").mockImplementation(() => cpuMs);
  const record = { key: null, value: randomBytes(500_000), timestamp: 1 };
  const used = [];
  for (const cpuMsBefore of [0, 500, 500, 1500, 1500, 500]) {
    cpuMs += cpuMsBefore;
    onThread.mockClear();
    const untilMs = world.nowMs + 1500;
    await world.settle(Promise.all(Array.from({ length: 20 }, () => send(buildBatch([record], { codec: Codec.lz4 })))));
    used.push(onThread.mock.calls.length > 0);
    await world.run({ untilMs });
  }
  expect(used).toEqual([true, false, false, true, true, false]);
});

test("stores batches and old messages with the compression.type of the topic, or else of the broker", async () => {
  const message = {
    magic: 1,
    offset: 0,
    codec: Codec.none,
    timestamp: 3,
    appendTime: false,
    key: null,
    value: null,
  } as const;
  for (const [config, codec] of [
    [{}, Codec.snappy],
    [{ "compression.type": "uncompressed" }, Codec.none],
  ] as const) {
    const { codeOf, read } = await setUp(config, ["compression.type=snappy"]);
    await codeOf(batch([1, 2], { codec: Codec.gzip }));
    await codeOf(legacyMessage(message), 2);
    const { bytes, records } = await read();
    expect([batchCodec(bytes, 0), batchCodec(bytes, bytes.readInt32BE(8) + 12)]).toEqual([codec, codec]);
    expect(records.map(({ timestamp }) => timestamp)).toEqual([1, 2, 3]);
  }
});

test("nanosecond timestamps in a compressed batch are stored, converted, looked up and printed exactly", async () => {
  const { codeOf, read, lookUp } = await setUp();
  const base = 1_700_000_000_123_456_789n;
  const timestamps = [7, base, base + 2n, base + 1n];
  await codeOf(batch(timestamps, { codec: Codec.gzip }, 50_000));
  for (const version of [3, 11])
    expect((await read(version)).records.map(({ timestamp }) => timestamp)).toEqual(timestamps);
  expect([await lookUp(8), await lookUp(base + 1n), await lookUp(-3), await lookUp(base + 3n)]).toEqual([
    [1, base],
    [2, base + 2n],
    [2, base + 2n],
    [-1, -1],
  ]);
  const format = { ...DEFAULT_FORMAT, timestamp: true, value: false };
  expect((await read()).records.map((record) => formatRecord(record, format).join(""))).toContain(
    `CreateTime:${base}\n`,
  );
});
