import { expect, test } from "vitest";
import { ErrorCode } from "../protocol/error-codes.ts";
import { Codec, setBatchOffsetAndEpoch } from "./batch.ts";
import { buildBatch, type BatchOptions } from "./build.ts";
import { DECOMPRESSED_BYTES_MAX } from "./compression.ts";
import { buildEndTxnMarker } from "./control.ts";
import { validateCopied } from "./copied-batches.ts";
import { extendCrc32c } from "./crc.ts";

const AT = { magic: 16, crc: 17, attributes: 21, lastOffsetDelta: 23, producerId: 43, count: 57, firstOffsetDelta: 64 };
const TRANSACTIONAL = 0x10;

function at(offset: number, bytes: Buffer): Buffer {
  setBatchOffsetAndEpoch(bytes, 0, offset, 0);
  return bytes;
}

/** Has two records. */
function batch(offset: number, options?: BatchOptions, valueBytes = 1): Buffer {
  const record = { key: null, value: Buffer.alloc(valueBytes), timestamp: 1 };
  return at(offset, buildBatch([record, record], options));
}

/** A batch at offset 10 whose checksum is valid after the change. */
function changed(change: (bytes: Buffer) => unknown): Buffer {
  const bytes = batch(10);
  change(bytes);
  bytes.writeUInt32BE(extendCrc32c(0, bytes.subarray(AT.attributes)) >>> 0, AT.crc);
  return bytes;
}

const marker = (offset: number, committed: boolean) =>
  at(offset, buildEndTxnMarker(7, 0, { committed, coordinatorEpoch: 0, timestamp: 1 }));
const validate = (...batches: Buffer[]) => validateCopied(Buffer.concat(batches), DECOMPRESSED_BYTES_MAX);

test("accepts gaps of any size, compacted and compressed batches, and commit markers", () => {
  const compacted = changed((bytes) => bytes.writeInt32BE(5, AT.lastOffsetDelta));
  const batches = [batch(3), compacted, batch(2 ** 40, { codec: Codec.gzip }), marker(2 ** 41, true)];
  expect(validate(...batches)).toMatchObject({ kind: "batch", recordCount: 7 });
  expect(validate()).toEqual({ kind: "empty" });
});

test.each([
  ["a wrong checksum", changed(() => undefined).fill(1, AT.crc, AT.attributes)],
  ["a missing end", batch(10).subarray(0, -1)],
  ["half a header", batch(10).subarray(0, 7)],
  ["an offset of the batch before it", batch(1)],
  ["a negative offset", changed((bytes) => bytes.writeBigInt64BE(-5n))],
  ["an offset above 2^53", changed((bytes) => bytes.writeBigInt64BE(2n ** 60n))],
  ["an unknown format", changed((bytes) => bytes.writeInt8(3, AT.magic))],
  ["a producer", changed((bytes) => bytes.writeBigInt64BE(7n, AT.producerId))],
  ["the transactional flag", changed((bytes) => bytes.writeInt16BE(TRANSACTIONAL, AT.attributes))],
  ["an abort marker", marker(10, false)],
  ["a record beyond its last offset", changed((bytes) => bytes.writeInt32BE(0, AT.lastOffsetDelta))],
  ["a last offset before its first", changed((bytes) => bytes.writeInt32BE(-1, AT.lastOffsetDelta))],
  ["two records at one offset", changed((bytes) => bytes.writeInt8(2, AT.firstOffsetDelta))],
  ["fewer records than it declares", changed((bytes) => bytes.writeInt32BE(3, AT.count))],
  ["more records than it declares", changed((bytes) => bytes.writeInt32BE(1, AT.count))],
  ["a codec that its records lack", changed((bytes) => bytes.writeInt16BE(Codec.gzip, AT.attributes))],
])("refuses a batch with %s, even behind a valid one", (_, bad) => {
  expect(validate(batch(0), bad)).toMatchObject({ kind: "refused" });
});

test("a low limit on decompressed bytes applies to all batches together", () => {
  const [first, second] = [0, 2].map((offset) => batch(offset, { codec: Codec.gzip }, 300));
  expect(validateCopied(first, 1000)).toMatchObject({ kind: "batch" });
  expect(validateCopied(Buffer.concat([first, second]), 1000)).toMatchObject({ error: ErrorCode.MESSAGE_TOO_LARGE });
});
