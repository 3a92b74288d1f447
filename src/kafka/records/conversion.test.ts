import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Long } from "../../lib/bytes/long.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import {
  Codec,
  batchBaseOffset,
  isBatchChecksumValid,
  batchCodec,
  batchLastOffset,
  batchLastOffsetDelta,
  batchMagic,
  batchMaxTimestamp,
  batchProducerId,
  batchRecordCount,
  batchTimestampType,
  setBatchOffsetAndEpoch,
  wholeBatchSize,
} from "./batch.ts";
import { BatchBuilder } from "./batch-builder.ts";
import { buildBatch, type RecordToWrite } from "./build.ts";
import { compress, decompress } from "./compression.ts";
import { buildEndTxnMarker } from "./control.ts";
import { downConvert, needsDownConversion, upConvert, type ConversionLimits } from "./conversion.ts";
import { crc32, crc32c } from "./crc.ts";
import { LegacyFields, legacyMessage, type LegacyMagic, type LegacyMessage } from "./legacy.ts";
import { RecordReader } from "./record-reader.ts";
import { validateRecords } from "./validate.ts";

/** See record-reader.test.ts. */
const golden = JSON.parse(
  readFileSync(new URL("../../../test/golden/legacy-records.json", import.meta.url), "utf8"),
) as Record<string, string>;
const stored = (name: string): Buffer => Buffer.from(golden[name] ?? "", "base64");
const LIMITS: ConversionLimits = { bytesMax: 1_000_000, decompressedBytesMax: 10_000_000 };

interface Seen {
  readonly offset: number;
  readonly timestamp: Long;
  readonly key: string | null;
  readonly value: string | null;
}

function readAll(bytes: Buffer): Seen[] {
  const reader = new RecordReader();
  const seen: Seen[] = [];
  for (let at = 0; at < bytes.length;) {
    const size = wholeBatchSize(bytes, at, bytes.length);
    expect(size).toBeGreaterThan(0);
    expect(isBatchChecksumValid(bytes, at, size)).toBe(true);
    reader.open(bytes, at, size, LIMITS.decompressedBytesMax);
    while (reader.next())
      seen.push({
        offset: reader.offset,
        timestamp: reader.timestamp,
        key: reader.key()?.toString() ?? null,
        value: reader.value()?.toString() ?? null,
      });
    expect(reader.problem).toBeUndefined();
    at += size;
  }
  return seen;
}

function up(records: Buffer, limits: Partial<ConversionLimits> = {}): Buffer | "empty" | ErrorCode {
  const result = upConvert(records, { ...LIMITS, ...limits });
  return result.kind === "batch" ? result.batch : result.kind === "empty" ? "empty" : result.error;
}

interface Down extends ConversionLimits {
  readonly magic: LegacyMagic;
  readonly fetchOffset: number;
}

function down(chunks: Buffer | readonly Buffer[], to: Partial<Down> = {}): Buffer | ErrorCode {
  const result = downConvert(Buffer.isBuffer(chunks) ? [chunks] : chunks, {
    magic: 1,
    fetchOffset: 0,
    ...LIMITS,
    ...to,
  });
  if (result.kind === "refused") return result.error;
  const bytes = Buffer.concat(result.chunks);
  expect(result.bytes).toBe(bytes.length);
  return bytes;
}

function nextOffset(chunks: readonly Buffer[], to: Partial<Down> = {}): number {
  const result = downConvert(chunks, { magic: 1, fetchOffset: 0, ...LIMITS, ...to });
  return result.kind === "messages" ? result.nextOffset : -1;
}

const offsets = (bytes: Buffer | ErrorCode): number[] | ErrorCode =>
  Buffer.isBuffer(bytes) ? readAll(bytes).map(({ offset }) => offset) : bytes;

function message(magic: LegacyMagic, fields: Partial<LegacyMessage> = {}): Buffer {
  return legacyMessage({
    magic,
    offset: 0,
    codec: Codec.none,
    timestamp: 1000,
    appendTime: false,
    key: null,
    value: Buffer.from("v"),
    ...fields,
  });
}

function wrapper(magic: LegacyMagic, inner: Buffer, fields: Partial<LegacyMessage> = {}): Buffer {
  return message(magic, { codec: Codec.gzip, value: compress(Codec.gzip, inner, magic), ...fields });
}

/** Recomputes the message's checksum. */
function sealed(bytes: Buffer): Buffer {
  bytes.writeUInt32BE(crc32(bytes, 16, bytes.length), 12);
  return bytes;
}

describe("up-conversion", () => {
  for (const name of Object.keys(golden).filter((one) => !/^v2|down|append time/.test(one))) {
    test(`turns ${name} into one valid batch with the same records and codec, numbered from 0`, () => {
      const batch = up(stored(name));
      if (!Buffer.isBuffer(batch)) throw new Error(`refused: ${batch}`);
      const before = readAll(stored(name));
      expect(readAll(batch)).toEqual(before.map((record, offset) => ({ ...record, offset })));
      expect([
        batchMagic(batch, 0),
        batchCodec(batch, 0),
        batchBaseOffset(batch, 0),
        batchLastOffsetDelta(batch, 0),
        batchRecordCount(batch, 0),
        batchProducerId(batch, 0),
        batchTimestampType(batch, 0),
      ]).toEqual([2, batchCodec(stored(name), 0), 0, before.length - 1, before.length, -1, "CreateTime"]);
      expect(batchMaxTimestamp(batch, 0)).toBe(Math.max(...before.map(({ timestamp }) => Number(timestamp))));
      const rules = {
        origin: "client",
        maxMessageBytes: 1e6,
        compacted: false,
        timestampType: "CreateTime",
        timestampBeforeMaxMs: 2 ** 53,
        timestampAfterMaxMs: 2 ** 53,
      } as const;
      expect(validateRecords(batch, rules, 0)).toMatchObject({
        kind: "batch",
        size: batch.length,
        recordCount: before.length,
      });
    }, 10_000);
  }

  test("ignores incorrect inner offsets", () => {
    for (const magic of [0, 1] as const) {
      const inner = Buffer.concat([7, 7, 0].map((offset) => message(magic, { offset })));
      expect(offsets(up(wrapper(magic, inner, { offset: 1 })) as Buffer)).toEqual([0, 1, 2]);
    }
  });

  test("ignores a truncated last message, also in a wrapper, and is empty without a complete one", () => {
    const two = Buffer.concat([message(0), message(0)]);
    for (const cut of [1, 12, 25]) expect(offsets(up(two.subarray(0, two.length - cut)) as Buffer)).toEqual([0]);
    expect(offsets(up(wrapper(0, two.subarray(0, two.length - 1))) as Buffer)).toEqual([0]);
    expect(up(Buffer.alloc(0))).toBe("empty");
    expect(up(two.subarray(0, 20))).toBe("empty");
  });

  test("rejects an oversized message, converted batch or decompressed wrapper", () => {
    const large = message(1, { value: Buffer.alloc(1000) });
    expect(up(large, { bytesMax: 1100 })).toBeInstanceOf(Buffer);
    expect(up(large, { bytesMax: large.length - 1 })).toBe(ErrorCode.MESSAGE_TOO_LARGE);
    // The batch is larger than its one message.
    expect(up(large, { bytesMax: large.length })).toBe(ErrorCode.MESSAGE_TOO_LARGE);
    expect(up(Buffer.concat([large, large]), { bytesMax: 2000 })).toBe(ErrorCode.MESSAGE_TOO_LARGE);
    const packed = wrapper(1, message(1, { value: Buffer.alloc(5000) }));
    expect(up(packed, { bytesMax: 200 })).toBeInstanceOf(Buffer);
    expect(up(packed, { decompressedBytesMax: 5000 })).toBe(ErrorCode.MESSAGE_TOO_LARGE);
  });

  test("rejects a malformed message or a bad checksum as corrupt, also in a wrapper", () => {
    const good = message(1);
    const short = Buffer.from(good);
    short.writeInt32BE(21, 8);
    const strange = Buffer.from(good);
    strange.writeInt8(3, 16);
    const flipped = Buffer.from(good);
    flipped.writeUInt8(good.readUInt8(good.length - 1) ^ 1, good.length - 1);
    const long = Buffer.from(good);
    long.writeInt32BE(2, 30);
    sealed(long);
    for (const bad of [short, strange, flipped, long]) {
      expect(up(bad)).toBe(ErrorCode.CORRUPT_MESSAGE);
      expect(up(Buffer.concat([good, bad]))).toBe(ErrorCode.CORRUPT_MESSAGE);
      expect(up(wrapper(1, Buffer.concat([good, bad])))).toBe(ErrorCode.CORRUPT_MESSAGE);
    }
    expect(up(message(1, { codec: Codec.gzip, value: Buffer.from("no gzip") }))).toBe(ErrorCode.CORRUPT_MESSAGE);
  });

  test("rejects mixed formats, newer codecs, and wrappers that are nested, empty or not alone", () => {
    const batch = buildBatch([{ key: null, value: null, timestamp: 1 }]);
    const invalid: readonly Buffer[] = [
      Buffer.concat([message(1), message(0)]),
      Buffer.concat([message(0), message(1)]),
      Buffer.concat([message(1), batch]),
      Buffer.concat([message(1), wrapper(1, message(1))]),
      Buffer.concat([wrapper(1, message(1)), message(1)]),
      wrapper(1, wrapper(1, message(1))),
      wrapper(1, message(0)),
      wrapper(0, message(1)),
      wrapper(1, batch),
      wrapper(1, Buffer.alloc(0)),
      wrapper(1, message(1).subarray(0, 20)),
      wrapper(1, message(1), { value: null }),
      ...[4, 5, 6, 7].map((codec) => message(1, { codec })),
    ];
    for (const records of invalid) expect(up(records)).toBe(ErrorCode.INVALID_RECORD);
  });

  test("rejects LogAppendTime from a producer, but ignores the bit in format 0", () => {
    expect(up(message(1, { appendTime: true }))).toBe(ErrorCode.INVALID_TIMESTAMP);
    expect(up(wrapper(1, message(1), { appendTime: true }))).toBe(ErrorCode.INVALID_TIMESTAMP);
    const odd = message(0);
    odd.writeUInt8(8, 17);
    expect(readAll(up(sealed(odd)) as Buffer)).toMatchObject([{ timestamp: -1 }]);
  });
});

/** A stored batch with records at the given offset deltas. */
function batchAt(
  baseOffset: number,
  deltas: readonly number[],
  { codec = Codec.none, last }: { readonly codec?: number; readonly last?: number } = {},
): Buffer {
  const builder = new BatchBuilder(codec);
  for (const delta of deltas)
    builder.add(delta, 1000 + delta, Buffer.from(`k${delta}`), Buffer.from(`value ${baseOffset + delta}`));
  return builder.finish({ baseOffset, leaderEpoch: 3, ...(last === undefined ? {} : { lastOffsetDelta: last }) });
}

const CODECS = [Codec.none, Codec.gzip, Codec.snappy, Codec.lz4];

describe("down-conversion", () => {
  for (const name of Object.keys(golden).filter((one) => one.includes("down to"))) {
    test(`matches the Java client for ${name}`, () => {
      const [, from = "", magic, fetchOffset] = /^(.*) down to (\d) from (\d+)$/.exec(name) ?? [];
      const [ours, theirs] = [
        down(stored(from), { magic: Number(magic) as LegacyMagic, fetchOffset: Number(fetchOffset) }),
        stored(name),
      ];
      if (!Buffer.isBuffer(ours)) throw new Error(`refused: ${ours}`);
      expect(readAll(ours)).toEqual(readAll(theirs));
      // Encoders produce different compressed bytes, so compare the decompressed content.
      expect(unwrapped(ours)).toEqual(unwrapped(theirs));
    });
  }

  test("sets LogAppendTime on both the wrapper and its messages, as the Java client does", () => {
    for (const codec of ["gzip", "lz4"]) {
      expect(unwrapped(down(stored(`v2 ${codec} append time`)) as Buffer)).toEqual(
        unwrapped(stored(`v1 ${codec} append time`)),
      );
    }
  });

  test("omits records below the fetch offset only from uncompressed batches", () => {
    for (const codec of CODECS) {
      const chunks = [batchAt(10, [0, 1, 2, 3], { codec }), batchAt(14, [0, 1], { codec })];
      for (const magic of [0, 1] as const)
        expect(offsets(down(chunks, { magic, fetchOffset: 12 }))).toEqual(
          codec === Codec.none ? [12, 13, 14, 15] : [10, 11, 12, 13, 14, 15],
        );
    }
  });

  test("preserves the offset gaps of compacted batches", () => {
    for (const codec of CODECS)
      for (const magic of [0, 1] as const)
        expect(offsets(down(batchAt(100, [2, 5, 9], { codec, last: 12 }), { magic, fetchOffset: 100 }))).toEqual([
          102, 105, 109,
        ]);
  });

  test("skips a batch with no records left at or after the fetch offset, compressed or not", () => {
    for (const codec of CODECS) {
      const compacted = batchAt(100, [0, 1], { codec, last: 9 });
      expect(offsets(down(compacted, { fetchOffset: 105 }))).toEqual([]);
      expect(nextOffset([compacted], { fetchOffset: 105 })).toBe(110);
      expect(offsets(down([compacted, batchAt(110, [0], { codec })], { fetchOffset: 105 }))).toEqual([110]);
    }
  });

  test("handles a wrapper with one record at offset 0", () => {
    for (const codec of CODECS) expect(offsets(down(batchAt(0, [0], { codec })))).toEqual([0]);
  });

  test("omits control batches that are first, in the middle or alone", () => {
    const control = buildEndTxnMarker(7, 1, { committed: true, coordinatorEpoch: 3, timestamp: 5 });
    const at = (offset: number): Buffer => (setBatchOffsetAndEpoch(control, 0, offset, 1), Buffer.from(control));
    expect(offsets(down([at(0), batchAt(1, [0]), at(2), batchAt(3, [0])]))).toEqual([1, 3]);
    expect(offsets(down([at(0)]))).toEqual([]);
    expect(nextOffset([at(0), at(1)])).toBe(2);
  });

  test("stops at a zstd batch, and fails if it is the first", () => {
    const zstd = batchAt(2, [0], { codec: Codec.zstd });
    expect(offsets(down([batchAt(0, [0, 1]), zstd, batchAt(3, [0])]))).toEqual([0, 1]);
    expect(offsets(down(Buffer.concat([batchAt(0, [0, 1]), zstd])))).toEqual([0, 1]);
    expect(down([zstd, batchAt(3, [0])], { fetchOffset: 2 })).toBe(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE);
    const control = buildEndTxnMarker(7, 1, { committed: true, coordinatorEpoch: 3, timestamp: 5 });
    expect(down([control, zstd])).toBe(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE);
  });

  test("stops at a corrupt batch, and never gives it a new checksum", () => {
    for (const codec of CODECS) {
      const damaged = batchAt(2, [0, 1, 2], { codec });
      damaged.writeUInt8(damaged.readUInt8(damaged.length - 2) ^ 1, damaged.length - 2);
      expect(offsets(down([batchAt(0, [0, 1]), damaged]))).toEqual([0, 1]);
      expect(down(damaged, { fetchOffset: 2 })).toBe(ErrorCode.CORRUPT_MESSAGE);
    }
    const bomb = buildBatch([{ key: null, value: Buffer.alloc(20_000), timestamp: 1 }], { codec: Codec.gzip });
    expect(down(bomb, { decompressedBytesMax: 10_000 })).toBe(ErrorCode.CORRUPT_MESSAGE);
    expect(down(Buffer.alloc(100))).toBe(ErrorCode.CORRUPT_MESSAGE);
  });

  test("passes old formats through, except format 1 for a format 0 consumer", () => {
    const [zero, one, two] = [
      message(0, { offset: 0 }),
      wrapper(1, Buffer.concat([message(1, { offset: 0 }), message(1, { offset: 1 })]), { offset: 2 }),
      batchAt(3, [0]),
    ];
    const both = down([zero, one, two], { magic: 1 }) as Buffer;
    expect(both.subarray(0, zero.length + one.length)).toEqual(Buffer.concat([zero, one]));
    expect(readAll(both).map(({ offset, timestamp }) => [offset, timestamp])).toEqual([
      [0, -1],
      [1, 1000],
      [2, 1000],
      [3, 1000],
    ]);
    const old = down([zero, one, two], { magic: 0 }) as Buffer;
    expect(readAll(old).map(({ offset, timestamp }) => [offset, timestamp])).toEqual([
      [0, -1],
      [1, -1],
      [2, -1],
      [3, -1],
    ]);
    expect(unwrapped(old).map(({ magic }) => magic)).toEqual([0, 0, 0]);
  });

  test("is needed if any stored batch has a newer format", () => {
    const [zero, one, two] = [message(0), message(1), batchAt(3, [0])];
    expect([
      needsDownConversion([zero, zero], 0),
      needsDownConversion([zero, one], 0),
      needsDownConversion([zero, one], 1),
      needsDownConversion([Buffer.concat([one, two])], 1),
      needsDownConversion([], 0),
    ]).toEqual([false, true, false, true, false]);
  });

  test("omits headers", () => {
    const batch = buildBatch([
      { key: null, value: Buffer.from("v"), timestamp: 7, headers: [{ key: "h", value: Buffer.from("x") }] },
    ]);
    expect(down(batch)).toEqual(message(1, { timestamp: 7 }));
  });

  describe("the size limit", () => {
    const plain = batchAt(0, [0, 1, 2, 3, 4]);
    const one = message(1, { timestamp: 1000, key: Buffer.from("k0"), value: Buffer.from("value 0") }).length;

    test("is exceeded only by the message that reaches it", () => {
      for (const [bytesMax, count] of [
        [0, 1],
        [1, 1],
        [one, 1],
        [one + 1, 2],
        [2 * one, 2],
        [4 * one + 1, 5],
        [1e6, 5],
      ] as const) {
        expect(offsets(down([plain, batchAt(5, [0])], { bytesMax })), `limit ${bytesMax}`).toHaveLength(
          bytesMax === 1e6 ? 6 : count,
        );
      }
    });

    test("lets a wrapper through whole, but starts no further one", () => {
      const packed = [batchAt(0, [0, 1, 2], { codec: Codec.gzip }), batchAt(3, [0, 1], { codec: Codec.gzip })];
      expect(offsets(down(packed, { bytesMax: 1 }))).toEqual([0, 1, 2]);
      expect(offsets(down(Buffer.concat(packed), { bytesMax: 1 }))).toEqual([0, 1, 2]);
    });

    test("is not reached by batches that convert to nothing", () => {
      const control = buildEndTxnMarker(7, 1, { committed: true, coordinatorEpoch: 3, timestamp: 5 });
      expect(offsets(down([control, batchAt(1, [0])], { bytesMax: 0 }))).toEqual([1]);
    });
  });
});

/**
 * What our output and Java's must share: the bytes of each message, and each wrapper's fields and decompressed bytes.
 */
function unwrapped(bytes: Buffer): {
  magic: number;
  offset: number;
  codec: number;
  timestamp: Long;
  type: string;
  hc: number | undefined;
  content: string;
}[] {
  const seen: ReturnType<typeof unwrapped> = [];
  const fields = new LegacyFields();
  for (let at = 0; at < bytes.length;) {
    const size = wholeBatchSize(bytes, at, bytes.length);
    const [magic, codec] = [batchMagic(bytes, at), batchCodec(bytes, at)];
    fields.read(bytes, at, size);
    const packed = bytes.subarray(fields.valueAt, fields.valueAt + Math.max(0, fields.valueLength));
    const content =
      codec === Codec.none ? bytes.subarray(at, at + size) : decompress(codec, packed, { magic, bytesMax: 1e6 });
    seen.push({
      magic,
      offset: batchLastOffset(bytes, at),
      codec,
      timestamp: batchMaxTimestamp(bytes, at),
      type: batchTimestampType(bytes, at),
      // The descriptors are equal, since both encoders use the same block size here.
      hc: codec === Codec.lz4 ? packed[6] : undefined,
      content: typeof content === "string" ? content : content.toString("hex"),
    });
    at += size;
  }
  return seen;
}

describe("round trips", () => {
  const bytesOrNull = fc.option(
    fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes)),
    { nil: null },
  );
  const records: fc.Arbitrary<RecordToWrite[]> = fc.array(
    fc.record({ key: bytesOrNull, value: bytesOrNull, timestamp: fc.integer({ min: -1, max: 2 ** 40 }) }),
    { minLength: 1, maxLength: 20 },
  );

  test("a batch of any codec keeps keys, values, order and (in format 1) timestamps through either old format", async () => {
    await fc.assert(
      fc.property(
        records,
        fc.constantFrom(...CODECS),
        fc.constantFrom(0 as const, 1 as const),
        fc.nat(2 ** 40),
        (written, codec, magic, baseOffset) => {
          const batch = buildBatch(written, { codec, baseOffset });
          const old = down(batch, { magic, fetchOffset: baseOffset });
          if (!Buffer.isBuffer(old)) throw new Error(`refused: ${old}`);
          expect(readAll(old).map(({ offset }) => offset)).toEqual(written.map((_, index) => baseOffset + index));
          const back = up(old);
          if (!Buffer.isBuffer(back)) throw new Error(`refused: ${back}`);
          expect(readAll(back)).toEqual(
            readAll(buildBatch(written)).map((record) => (magic === 0 ? { ...record, timestamp: -1 } : record)),
          );
        },
      ),
      { numRuns: 300 },
    );
  });
});

test("conversion of arbitrarily corrupted input terminates without throwing", async () => {
  const names = Object.keys(golden).filter((name) => !name.includes("of 700"));
  await fc.assert(
    fc.property(
      fc.constantFrom(...names),
      fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 4 }),
      fc.constantFrom(0 as const, 1 as const),
      (name, noise, magic) => {
        const bytes = stored(name);
        for (const [at, byte] of noise) bytes[at % bytes.length] = byte;
        // Fix the checksum, so that the later checks are reached.
        const size = wholeBatchSize(bytes, 0, bytes.length);
        if (size > 0 && batchMagic(bytes, 0) < 2) sealed(bytes.subarray(0, size));
        else if (size > 0) bytes.writeUInt32BE(crc32c(bytes, 21, size), 17);
        expect(() => upConvert(bytes, LIMITS)).not.toThrow();
        expect(() => downConvert([bytes], { magic, fetchOffset: 20, ...LIMITS })).not.toThrow();
      },
    ),
    { numRuns: 3000 },
  );
});

describe("large batches", () => {
  const KIB = 1024;
  const value = Buffer.alloc(1000, 1);
  const LARGE = { bytesMax: 10_000 * KIB, decompressedBytesMax: 10_000 * KIB };

  test("down-conversion splits a large compressed batch into wrappers, omitting those below the fetch offset", () => {
    const batch = buildBatch(
      Array.from({ length: 1500 }, (_, timestamp): RecordToWrite => ({ key: null, value, timestamp })),
      { codec: Codec.gzip },
    );
    for (const magic of [0, 1] as const) {
      const all = down(batch, { magic, ...LARGE, bytesMax: 1 }) as Buffer;
      expect(offsets(all)).toEqual(Array.from({ length: 1500 }, (_, offset) => offset));
      const ends: number[] = [];
      for (let at = 0; at < all.length; at += wholeBatchSize(all, at, all.length)) ends.push(batchLastOffset(all, at));
      expect(ends).toHaveLength(2);
      const second = (ends[0] ?? 0) + 1;
      expect(offsets(down(batch, { magic, ...LARGE, fetchOffset: second }))).toEqual(
        Array.from({ length: 1500 - second }, (_, index) => second + index),
      );
    }
  });

  test("down-conversion stops when all batches together reach the limit on decompressed bytes", () => {
    const chunks = [0, 1, 2].map((baseOffset) =>
      buildBatch([{ key: null, value, timestamp: 1 }], { codec: Codec.gzip, baseOffset }),
    );
    const within = (decompressedBytesMax: number) =>
      downConvert(chunks, { magic: 1, fetchOffset: 0, ...LARGE, decompressedBytesMax });
    expect(within(500)).toMatchObject({ kind: "refused", overLimit: true });
    expect(within(2500)).toMatchObject({ kind: "messages", nextOffset: 2, overLimit: true });
    expect(within(3500)).toEqual({
      kind: "messages",
      nextOffset: 3,
      converted: 3,
      chunks: expect.anything(),
      bytes: expect.anything(),
    });
  });
});
