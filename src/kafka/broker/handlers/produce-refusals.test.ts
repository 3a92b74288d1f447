import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { must } from "../../../lib/assert.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { createTopics } from "../../protocol/messages/create-topics.ts";
import { produce } from "../../protocol/messages/produce.ts";
import { BATCH_HEADER_BYTES, batchWithPayload, Codec } from "../../records/batch.ts";
import { buildBatch } from "../../records/build.ts";
import { decompress } from "../../records/compression.ts";
import { descriptorChecksum, walkLz4Frame } from "../../records/compression/lz4-frame.ts";

/** Sends one request, with a batch for each partition of a topic that rejects old timestamps. */
async function produced(batches: readonly Buffer[]) {
  const brokers = await SimulatedBrokers.start(1);
  const configs = [{ name: "message.timestamp.difference.max.ms", value: "1000" }];
  const topics = [{ name: "t", numPartitions: batches.length, replicationFactor: 1, assignments: [], configs }];
  const created = await brokers.send(1, createTopics, 5, { topics, timeoutMs: 10_000, validateOnly: false });
  expect(created.topics[0]?.errorMessage).toBeNull();
  await brokers.world.run({ forMs: 500 });
  const topicData = [{ name: "t", partitionData: batches.map((batch, index) => ({ index, records: [batch] })) }];
  const { responses } = await brokers.send(1, produce, 8, {
    transactionalId: null,
    acks: 1,
    timeoutMs: 1000,
    topicData,
  });
  return responses.flatMap(({ partitionResponses }) => partitionResponses);
}

test("rejects an LZ4 frame with linked blocks or trailing bytes, which some consumers cannot read", async () => {
  const good = buildBatch([{ key: Buffer.from("k"), value: Buffer.alloc(100), timestamp: -1 }], { codec: Codec.lz4 });
  const frame = good.subarray(BATCH_HEADER_BYTES);
  const linked = Buffer.from(frame);
  const [flagsAt, independentBlocks] = [4, 0x20];
  linked.writeUInt8(linked.readUInt8(flagsAt) & ~independentBlocks, flagsAt);
  const { checksumAt } = must(walkLz4Frame(linked), "a frame");
  linked.writeUInt8(descriptorChecksum(linked, checksumAt), checksumAt);
  expect(decompress(Codec.lz4, linked, { magic: 2, bytesMax: 1000 })).toBeInstanceOf(Buffer);
  const payloads = [frame, linked, Buffer.concat([frame, Buffer.alloc(1)])];
  const results = await produced(payloads.map((payload) => batchWithPayload(good, Codec.lz4, payload)));
  expect(results.map(({ errorCode }) => errorCode)).toEqual([
    ErrorCode.NONE,
    ErrorCode.INVALID_RECORD,
    ErrorCode.INVALID_RECORD,
  ]);
});

test.each([
  { sent: [1001], listed: [1000] },
  { sent: [600, 600, 1], listed: [600, 400, 0] },
])("a response lists at most 1,000 record errors: $listed of $sent", async ({ sent, listed }) => {
  const tooOld = (length: number) =>
    buildBatch(Array.from({ length }, () => ({ key: null, value: null, timestamp: 1 })));
  const results = await produced(sent.map(tooOld));
  expect(
    results.map(({ errorCode, recordErrors }) => [errorCode, recordErrors.map(({ batchIndex }) => batchIndex)]),
  ).toEqual(listed.map((count) => [ErrorCode.INVALID_TIMESTAMP, [...Array(count).keys()]]));
});
