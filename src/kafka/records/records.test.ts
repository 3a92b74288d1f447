import { crc32 as nativeCrc32, crc32c as nativeCrc32c } from "@node-rs/crc32";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Long } from "../../lib/bytes/long.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import {
  addToSequence,
  batchBaseOffset,
  batchBaseSequence,
  isBatchChecksumValid,
  batchCodec,
  batchFirstTimestamp,
  batchIsControl,
  batchIsTransactional,
  batchLastOffset,
  batchLastSequence,
  batchLeaderEpoch,
  batchMagic,
  batchMaxTimestamp,
  batchProducerEpoch,
  batchProducerId,
  batchRecordCount,
  batchTimestampType,
  declaredBatchSize,
  setBatchOffsetAndEpoch,
  setBatchTimestamp,
  wholeBatchSize,
} from "./batch.ts";
import { buildBatch, type RecordToWrite } from "./build.ts";
import { buildEndTxnMarker, readEndTxnMarker } from "./control.ts";
import { crc32, crc32c } from "./crc.ts";
import { RecordCursor } from "./record-cursor.ts";
import { checkProduceFormat, validateRecords, type ProduceRules } from "./validate.ts";

/**
 * Written by Apache's kafka-clients 2.7.1 (MemoryRecords.withRecords, withEndTransactionMarker,
 * DefaultRecordBatch.writeEmptyHeader).
 */
const golden = {
  v2:
    "00000000000000000000006100000005029840153e00000000000200000174876e800000000174876e807bffffffffff" +
    "ffffffffffffffffff000000032e000000066b65790a76616c7565040468310278046832011a00f60102010c7365636f" +
    "6e64001200cf0f04046b330100",
  v2gzip:
    "000000000000000a000000750000000502ec4657b600010000000200000174876e800000000174876e807bffffffffff" +
    "ffffffffffffffffff000000031f8b08000000000000ffd363606060cb4eade42a4bcc294d6561c93064aa60c9306294" +
    "62f8c6c8c4c8539c9a9c9f97c220c4709e9f8525db98910100b3cd378830000000",
  v2transactional:
    "0000000000000007000000610000000902ac7b694900100000000200000174876e800000000174876e807b0000000000" +
    "000fa000037ffffffe000000032e000000066b65790a76616c7565040468310278046832011a00f60102010c7365636f" +
    "6e64001200cf0f04046b330100",
  v2appendTime:
    "00000000000003e8000000610000004d0258a25d5a00080000000200000174876e80000000018bcfe56800ffffffffff" +
    "ffffffffffffffffff000000032e000000066b65790a76616c7565040468310278046832011a00f60102010c7365636f" +
    "6e64001200cf0f04046b330100",
  commit:
    "0000000000000064000000420000000902fe1008cd00300000000000000174876e81f400000174876e81f40000000000" +
    "000fa00003ffffffff000000012000000008000000010c00000000001100",
  abort:
    "00000000000000640000004200000009020a2ede8500300000000000000174876e81f400000174876e81f40000000000" +
    "000fa00003ffffffff000000012000000008000000000c00000000001100",
  emptied:
    "0000000000000032000000310000000902e9554279001000000009ffffffffffffffff00000174876e80000000000000000fa000030000000c00000000",
  v1:
    "00000000000000140000001efa8f80f5010000000174876e8000000000036b65790000000576616c7565000000000000" +
    "00150000001c65bde986010000000174876e807bffffffff000000067365636f6e64",
  v1gzip:
    "00000000000000150000005fc50a5ca9010100000174876e807bffffffff000000491f8b08000000000000ff63608003" +
    "b95ffd0d5f19810cc692f6bc06900873766a2590622d4bcc294d85aa02299049ddfbb20daeb2fa3f1000396cc5a9c9f9" +
    "7929009553df3352000000",
  v0:
    "0000000000000014000000162356c1370000000000036b65790000000576616c7565000000000000001500000014a6f2" +
    "489d0000ffffffff000000067365636f6e64",
};
const bytes = (name: keyof typeof golden): Buffer => Buffer.from(golden[name], "hex");

/** The records in the golden v2 batches. */
const three: readonly RecordToWrite[] = [
  {
    key: Buffer.from("key"),
    value: Buffer.from("value"),
    timestamp: 1_600_000_000_000,
    headers: [
      { key: "h1", value: Buffer.from("x") },
      { key: "h2", value: null },
    ],
  },
  { key: null, value: Buffer.from("second"), timestamp: 1_600_000_000_123 },
  { key: Buffer.from("k3"), value: null, timestamp: 1_599_999_999_000 },
];

interface ReadRecord {
  readonly offset: number;
  readonly timestamp: Long;
  readonly sequence: number;
  readonly key: string | null;
  readonly value: string | null;
}

function readAll(batch: Buffer): { records: ReadRecord[]; problem: string | undefined } {
  const cursor = new RecordCursor();
  const records: ReadRecord[] = [];
  cursor.open(batch, 0, batch.length);
  while (cursor.next()) {
    records.push({
      offset: cursor.offset,
      timestamp: cursor.timestamp,
      sequence: cursor.sequence,
      key: cursor.key()?.toString() ?? null,
      value: cursor.value()?.toString() ?? null,
    });
  }
  return { records, problem: cursor.problem };
}

describe("checksums", () => {
  test("CRC-32C returns the specified check value, and 0 for empty input", () => {
    expect(crc32c(Buffer.from("123456789"))).toBe(0xe306_9283);
    expect(crc32c(Buffer.alloc(0))).toBe(0);
    expect(crc32(Buffer.from("123456789"))).toBe(0xcbf4_3926);
  });

  test("the table and the native code agree at every length and alignment", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 700 }), fc.nat(8), (data, start) => {
        const from = Math.min(start, data.length);
        expect(crc32c(Buffer.from(data), from)).toBe(nativeCrc32c(data.subarray(from)));
        expect(crc32(Buffer.from(data), from)).toBe(nativeCrc32(data.subarray(from)));
      }),
    );
  });
});

describe("headers of batches that Apache wrote", () => {
  test("every batch and message is complete, and its checksum is valid until a byte changes", () => {
    for (const name of Object.keys(golden) as (keyof typeof golden)[]) {
      const data = bytes(name);
      let at = 0;
      while (at < data.length) {
        const size = wholeBatchSize(data, at, data.length);
        expect(size).toBeGreaterThan(0);
        expect(isBatchChecksumValid(data, at, size)).toBe(true);
        data[at + size - 1] = (data[at + size - 1] as number) ^ 1;
        expect(isBatchChecksumValid(data, at, size)).toBe(false);
        at += size;
      }
      expect(at).toBe(data.length);
    }
  });

  test("the accessors read a v2 batch's fields", () => {
    const batch = bytes("v2transactional");
    expect(batchMagic(batch, 0)).toBe(2);
    expect(batchBaseOffset(batch, 0)).toBe(7);
    expect(batchLastOffset(batch, 0)).toBe(9);
    expect(batchLeaderEpoch(batch, 0)).toBe(9);
    expect(batchFirstTimestamp(batch, 0)).toBe(1_600_000_000_000);
    expect(batchMaxTimestamp(batch, 0)).toBe(1_600_000_000_123);
    expect(batchTimestampType(batch, 0)).toBe("CreateTime");
    expect(batchProducerId(batch, 0)).toBe(4000);
    expect(batchProducerEpoch(batch, 0)).toBe(3);
    expect(batchBaseSequence(batch, 0)).toBe(2 ** 31 - 2);
    expect(batchLastSequence(batch, 0)).toBe(0);
    expect(batchRecordCount(batch, 0)).toBe(3);
    expect(batchIsTransactional(batch, 0)).toBe(true);
    expect(batchIsControl(batch, 0)).toBe(false);
    expect(batchCodec(bytes("v2gzip"), 0)).toBe(1);
  });

  test("a batch that compaction emptied keeps its offsets and producer", () => {
    const batch = bytes("emptied");
    expect([batchBaseOffset(batch, 0), batchLastOffset(batch, 0)]).toEqual([50, 59]);
    expect([batchRecordCount(batch, 0), batchBaseSequence(batch, 0), batchLastSequence(batch, 0)]).toEqual([0, 12, 21]);
    expect(readAll(batch)).toEqual({ records: [], problem: undefined });
  });

  test("v0 and v1 messages have an offset, size and timestamp, and defaults for the rest", () => {
    const v1 = bytes("v1");
    const second = wholeBatchSize(v1, 0, v1.length);
    expect([batchLastOffset(v1, 0), batchLastOffset(v1, second)]).toEqual([20, 21]);
    expect(batchMaxTimestamp(v1, second)).toBe(1_600_000_000_123);
    expect(batchMaxTimestamp(bytes("v0"), 0)).toBe(-1);
    expect([batchProducerId(v1, 0), batchLeaderEpoch(v1, 0), batchIsControl(v1, 0)]).toEqual([-1, -1, false]);
    expect([batchCodec(bytes("v1gzip"), 0), batchLastOffset(bytes("v1gzip"), 0)]).toEqual([1, 21]);
  });

  test("a truncated batch is distinguished from an invalid one", () => {
    const batch = bytes("v2");
    expect(wholeBatchSize(batch, 0, 16)).toBe(0);
    expect(wholeBatchSize(batch, 0, batch.length - 1)).toBe(0);
    expect(declaredBatchSize(batch, 0, 17)).toBe(batch.length);
    batch.writeInt8(3, 16);
    expect(wholeBatchSize(batch, 0, batch.length)).toBe(-1);
    batch.writeInt8(-1, 16);
    expect(wholeBatchSize(batch, 0, batch.length)).toBe(-1);
    batch.writeInt8(2, 16);
    batch.writeInt32BE(48, 8);
    expect(wholeBatchSize(batch, 0, batch.length)).toBe(-1);
    expect(wholeBatchSize(Buffer.alloc(100), 0, 100)).toBe(-1);
  });

  test("sequence numbers wrap in both directions", () => {
    expect(addToSequence(2 ** 31 - 1, 1)).toBe(0);
    expect(addToSequence(5, 2 ** 31 - 1)).toBe(4);
    expect(addToSequence(0, -1)).toBe(2 ** 31 - 1);
    expect(addToSequence(3, -5)).toBe(2 ** 31 - 2);
  });
});

describe("in-place changes", () => {
  test("setting base offset, leader epoch and append time matches Apache's setters byte for byte", () => {
    const batch = bytes("v2");
    setBatchOffsetAndEpoch(batch, 0, 1000, 77);
    expect(isBatchChecksumValid(batch, 0, batch.length)).toBe(true);
    setBatchTimestamp(batch, 0, batch.length, "LogAppendTime", 1_700_000_000_000);
    expect(batch.toString("hex")).toBe(golden.v2appendTime);
    expect(readAll(batch).records.map((record) => record.timestamp)).toEqual(Array(3).fill(1_700_000_000_000));
  });

  test("setting an unchanged timestamp does not recompute the checksum", () => {
    const batch = bytes("v2");
    batch.writeUInt32BE(1, 17);
    setBatchTimestamp(batch, 0, batch.length, "CreateTime", 1_600_000_000_123);
    expect(batch.readUInt32BE(17)).toBe(1);
  });
});

describe("records", () => {
  test("built batches match Apache's byte for byte", () => {
    expect(buildBatch(three, { leaderEpoch: 5 }).toString("hex")).toBe(golden.v2);
    expect(
      buildBatch(three, {
        baseOffset: 7,
        leaderEpoch: 9,
        producerId: 4000,
        producerEpoch: 3,
        baseSequence: 2 ** 31 - 2,
        transactional: true,
      }).toString("hex"),
    ).toBe(golden.v2transactional);
  });

  test("the cursor reads what Apache wrote", () => {
    expect(readAll(bytes("v2transactional"))).toEqual({
      problem: undefined,
      records: [
        { offset: 7, timestamp: 1_600_000_000_000, sequence: 2 ** 31 - 2, key: "key", value: "value" },
        { offset: 8, timestamp: 1_600_000_000_123, sequence: 2 ** 31 - 1, key: null, value: "second" },
        { offset: 9, timestamp: 1_599_999_999_000, sequence: 0, key: "k3", value: null },
      ],
    });
  });

  test("built records round-trip, including deltas beyond 32 bits", async () => {
    const field = fc.option(fc.uint8Array({ maxLength: 200 }).map((data) => Buffer.from(data)));
    const record = fc.record({
      key: field,
      value: field,
      timestamp: fc.integer({ min: -1, max: 2 ** 45 }),
      headers: fc.array(fc.record({ key: fc.string(), value: field }), { maxLength: 3 }),
    });
    await fc.assert(
      fc.property(fc.array(record, { minLength: 1, maxLength: 20 }), (records) => {
        const batch = buildBatch(records, { baseOffset: 1000, baseSequence: 5 });
        const read = readAll(batch);
        expect(read.problem).toBeUndefined();
        expect(read.records.map((one) => one.timestamp)).toEqual(records.map((one) => one.timestamp));
        expect(read.records.map((one) => one.offset)).toEqual(records.map((_, index) => 1000 + index));
        expect(read.records.map((one) => one.key)).toEqual(records.map((one) => one.key?.toString() ?? null));
        expect(batchMaxTimestamp(batch, 0)).toBe(Math.max(...records.map((one) => one.timestamp)));
      }),
    );
  });

  test("the cursor agrees with a simple reference decoder on arbitrary bytes", async () => {
    const varint = (from: Buffer, at: number, bytesMax: number): { value: number; next: number } | undefined => {
      let value = 0n;
      for (let index = 0; index < bytesMax; index++) {
        const byte = from[at + index];
        if (byte === undefined) return undefined;
        value |= BigInt(byte & 0x7f) << BigInt(7 * index);
        if (byte < 0x80)
          return {
            value: Number(
              bytesMax === 5
                ? BigInt.asIntN(32, (BigInt.asUintN(32, value) >> 1n) ^ -(value & 1n))
                : (value >> 1n) ^ -(value & 1n),
            ),
            next: at + index + 1,
          };
      }
      return undefined;
    };
    /** Returns undefined unless the section is exactly `count` records. */
    const decode = (section: Buffer, count: number): (readonly number[])[] | undefined => {
      const records: (readonly number[])[] = [];
      let at = 0;
      const next = (bytesMax: number): number => {
        const read = varint(section, at, bytesMax);
        at = read?.next ?? NaN;
        return read?.value ?? NaN;
      };
      const skip = (length: number): void => void (at += Math.max(0, length));
      for (let index = 0; index < count; index++) {
        const length = next(5);
        const end = at + length;
        if (!(length >= 0 && end <= section.length)) return undefined;
        at++;
        const fields = [next(10), next(5)];
        for (let field = 0; field < 2; field++) {
          fields.push(next(5));
          skip(fields.at(-1) ?? 0);
        }
        const headers = next(5);
        if (!(headers >= 0)) return undefined;
        for (let header = 0; header < headers; header++) {
          const keyLength = next(5);
          if (!(keyLength >= 0 && at <= end)) return undefined;
          skip(keyLength);
          skip(next(5));
        }
        if (at !== end) return undefined;
        records.push([...fields, headers]);
      }
      return at === section.length ? records : undefined;
    };
    const cursor = new RecordCursor();
    const look = (section: Buffer, count: number): (readonly number[])[] | undefined => {
      const header = bytes("v2").subarray(0, 61);
      header.writeInt32BE(count, 57);
      const records: (readonly number[])[] = [];
      cursor.openSection(header, 0, section, 0, section.length);
      while (cursor.next())
        records.push([
          Number(cursor.timestamp) - 1_600_000_000_000,
          cursor.offsetDelta,
          cursor.keyLength,
          cursor.valueLength,
          cursor.headerCount,
        ]);
      return cursor.problem === undefined ? records : undefined;
    };
    const field = fc.option(fc.uint8Array({ maxLength: 100 }).map((data) => Buffer.from(data)));
    const record = fc.record({
      key: field,
      value: field,
      timestamp: fc.integer({ min: 0, max: 20_000 }),
      headers: fc.array(fc.record({ key: fc.constant("h"), value: field }), { maxLength: 1 }),
    });
    const edit = fc.record({
      at: fc.nat(400),
      byte: fc.oneof(fc.nat(255), fc.constantFrom(0, 1, 2, 0x7f, 0x80, 0x81, 0xff)),
    });
    await fc.assert(
      fc.property(
        fc.array(record, { minLength: 1, maxLength: 6 }),
        fc.array(edit, { maxLength: 3 }),
        fc.integer({ min: -1, max: 1 }),
        (records, edits, more) => {
          const section = buildBatch(records).subarray(61);
          for (const { at, byte } of edits) if (at < section.length) section[at] = byte;
          expect(look(section, records.length + more)).toEqual(decode(section, records.length + more));
        },
      ),
      { numRuns: 3000 },
    );
  });

  test("arbitrary record bytes yield records or a problem, never an exception", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 80 }), fc.integer(), (data, count) => {
        const batch = Buffer.concat([bytes("v2").subarray(0, 61), data]);
        batch.writeInt32BE(count, 57);
        const { records, problem } = readAll(batch);
        expect(
          records.length <= Math.max(0, count) && (problem !== undefined || records.length === Math.max(0, count)),
        ).toBe(true);
      }),
      { numRuns: 2000 },
    );
  });
});

describe("control batches", () => {
  test("markers match Apache's and round-trip", () => {
    for (const committed of [true, false]) {
      const marker = { committed, coordinatorEpoch: 17, timestamp: 1_600_000_000_500 };
      const batch = buildEndTxnMarker(4000, 3, marker);
      setBatchOffsetAndEpoch(batch, 0, 100, 9);
      expect(batch.toString("hex")).toBe(committed ? golden.commit : golden.abort);
      expect(readEndTxnMarker(batch, 0, batch.length)).toEqual(marker);
    }
  });

  test("unknown control types and emptied batches are not markers", () => {
    const batch = bytes("commit");
    batch.writeInt16BE(3, batch.indexOf(Buffer.from([0, 0, 0, 1, 12])) + 2);
    expect(readEndTxnMarker(batch, 0, batch.length)).toBeUndefined();
    expect(readEndTxnMarker(bytes("emptied"), 0, 61)).toBeUndefined();
  });
});

describe("produce validation", () => {
  const now = 1_600_000_001_000;
  const lax: ProduceRules = {
    origin: "client",
    maxMessageBytes: 1000,
    compacted: false,
    timestampType: "CreateTime",
    timestampBeforeMaxMs: 2 ** 63,
    timestampAfterMaxMs: 2 ** 63,
  };
  const validate = (records: Buffer, rules: Partial<ProduceRules> = {}) =>
    validateRecords(records, { ...lax, ...rules }, now);
  const error = (records: Buffer, rules: Partial<ProduceRules> = {}): number | string => {
    const result = validate(records, rules);
    return result.kind === "refused" ? result.error : result.kind;
  };
  /** The golden batch with some bytes changed and the checksum recomputed. */
  const changed = (change: (batch: Buffer) => void): Buffer => {
    const batch = bytes("v2");
    change(batch);
    batch.writeUInt32BE(crc32c(batch, 21), 17);
    return batch;
  };

  test("accepts a valid batch and ignores a truncated second one", () => {
    const good = bytes("v2");
    expect(validate(Buffer.concat([good, good.subarray(0, 50)]))).toEqual({
      kind: "batch",
      size: good.length,
      recordCount: 3,
      maxTimestamp: 1_600_000_000_123,
    });
    expect(error(good.subarray(0, 60))).toBe("empty");
    expect(error(Buffer.alloc(0))).toBe("empty");
  });

  test("takes the max timestamp from the records if the header is wrong", () => {
    const lying = changed((batch) => batch.writeUInt32BE(1, 39));
    expect(validate(lying)).toMatchObject({ kind: "batch", maxTimestamp: 1_600_000_000_123 });
  });

  test("rejects corrupt data with CORRUPT_MESSAGE", () => {
    const flipped = bytes("v2");
    flipped[70] = 0xff;
    expect(error(flipped)).toBe(ErrorCode.CORRUPT_MESSAGE);
    expect(error(Buffer.alloc(100))).toBe(ErrorCode.CORRUPT_MESSAGE);
    expect(error(Buffer.concat([bytes("v2"), Buffer.alloc(100)]))).toBe(ErrorCode.CORRUPT_MESSAGE);
  });

  test("size, number of batches and base offset are checked", () => {
    expect(error(bytes("v2"), { maxMessageBytes: 108 })).toBe(ErrorCode.MESSAGE_TOO_LARGE);
    expect(error(bytes("v2"), { maxMessageBytes: 109 })).toBe("batch");
    expect(error(Buffer.concat([bytes("v2"), bytes("v2")]))).toBe(ErrorCode.INVALID_RECORD);
    expect(error(bytes("v2gzip"))).toBe(ErrorCode.INVALID_RECORD);
    const placed = bytes("v2gzip");
    setBatchOffsetAndEpoch(placed, 0, 0, -1);
    expect(validate(placed)).toEqual({
      kind: "batch",
      size: placed.length,
      recordCount: 3,
      maxTimestamp: 1_600_000_000_123,
    });
  });

  test("decompresses a batch whose header lacks the max timestamp, as old Sarama versions write it", () => {
    const placed = bytes("v2gzip");
    setBatchOffsetAndEpoch(placed, 0, 0, -1);
    setBatchTimestamp(placed, 0, placed.length, "CreateTime", -1);
    expect(validate(placed)).toMatchObject({ kind: "batch", maxTimestamp: 1_600_000_000_123 });
  });

  test("counts, offset deltas and the records' own structure must agree", () => {
    expect(error(changed((batch) => batch.writeInt32BE(4, 57)))).toBe(ErrorCode.INVALID_RECORD);
    expect(error(changed((batch) => batch.writeInt32BE(-1, 57)))).toBe(ErrorCode.INVALID_RECORD);
    expect(error(changed((batch) => batch.writeInt32BE(3, 23)))).toBe(ErrorCode.INVALID_RECORD);
    expect(
      error(
        changed((batch) => {
          batch.writeInt32BE(2, 57);
          batch.writeInt32BE(1, 23);
        }),
      ),
    ).toBe(ErrorCode.INVALID_RECORD);
    expect(error(changed((batch) => batch.writeUInt8(2, 64)))).toBe(ErrorCode.INVALID_RECORD);
    expect(error(changed((batch) => batch.writeUInt8(0x30, 61)))).toBe(ErrorCode.INVALID_RECORD);
    expect(error(changed((batch) => batch.writeUInt8(7, 22)))).toBe(ErrorCode.INVALID_RECORD);
  });

  test("only coordinators may write control batches or omit sequence numbers", () => {
    const marker = buildEndTxnMarker(1, 0, { committed: true, coordinatorEpoch: 0, timestamp: now });
    expect(error(marker)).toBe(ErrorCode.INVALID_RECORD);
    expect(error(marker, { origin: "coordinator" })).toBe("batch");
    const unnumbered = buildBatch(three, { producerId: 1, producerEpoch: 0 });
    expect(error(unnumbered)).toBe(ErrorCode.INVALID_RECORD);
    expect(error(unnumbered, { origin: "coordinator" })).toBe("batch");
  });

  test("a compacted topic lists the records without a key", () => {
    expect(validate(bytes("v2"), { compacted: true })).toMatchObject({
      error: ErrorCode.INVALID_RECORD,
      recordErrors: [{ batchIndex: 1 }],
    });
  });

  test("a compacted topic lists the records without a key inside a compressed batch", () => {
    const placed = bytes("v2gzip");
    setBatchOffsetAndEpoch(placed, 0, 0, -1);
    expect(validate(placed, { compacted: true })).toMatchObject({
      error: ErrorCode.INVALID_RECORD,
      recordErrors: [{ batchIndex: 1 }],
    });
  });

  test("lists out-of-range timestamps, allows -1, and accepts any on a LogAppendTime topic", () => {
    expect(validate(bytes("v2"), { timestampBeforeMaxMs: 900, timestampAfterMaxMs: 900 })).toMatchObject({
      error: ErrorCode.INVALID_TIMESTAMP,
      recordErrors: [{ batchIndex: 0 }, { batchIndex: 2 }],
    });
    expect(
      error(bytes("v2"), { timestampBeforeMaxMs: 900, timestampAfterMaxMs: 900, timestampType: "LogAppendTime" }),
    ).toBe("batch");
    expect(
      error(buildBatch([{ key: null, value: null, timestamp: -1 }]), {
        timestampBeforeMaxMs: 0,
        timestampAfterMaxMs: 0,
      }),
    ).toBe("batch");
    const placed = bytes("v2gzip");
    setBatchOffsetAndEpoch(placed, 0, 0, -1);
    expect(error(placed, { timestampBeforeMaxMs: 900, timestampAfterMaxMs: 900 })).toBe(ErrorCode.INVALID_TIMESTAMP);
  });

  test("judges each record, whether or not it shares its timestamp with its neighbours", async () => {
    // The deltas and lengths lie on both sides of the limits of varints with one and two bytes.
    const sizes = [0, 63, 64, 65, 8191, 8192, 8193];
    const field = fc.constantFrom(null, ...sizes.map((size) => Buffer.alloc(size, 0xff)));
    const timestamp = fc.constantFrom(...sizes.map((ms) => 1_000_000 + ms));
    const batches = fc.array(fc.record({ key: field, value: field, timestamp }), { minLength: 1 });
    await fc.assert(
      fc.property(batches, fc.boolean(), (records, compacted) => {
        const limits = { ...lax, compacted, maxMessageBytes: Infinity, timestampAfterMaxMs: 8192 };
        const recordErrors = records.flatMap((record, batchIndex) =>
          (compacted && record.key === null) || record.timestamp > 1_008_192 ? [{ batchIndex }] : [],
        );
        const maxTimestamp = Math.max(...records.map((record) => record.timestamp));
        expect(validateRecords(buildBatch(records), limits, 1_000_000)).toMatchObject(
          recordErrors.length > 0 ? { recordErrors } : { recordCount: records.length, maxTimestamp },
        );
      }),
    );
  });

  test("producers may not set LogAppendTime", () => {
    const claims = bytes("v2appendTime");
    setBatchOffsetAndEpoch(claims, 0, 0, -1);
    expect(validate(claims)).toMatchObject({
      error: ErrorCode.INVALID_TIMESTAMP,
      recordErrors: [{ batchIndex: 0 }, { batchIndex: 1 }, { batchIndex: 2 }],
    });
  });

  test("rejects old formats as unsupported, or as corrupt if their checksum is wrong", () => {
    expect(error(bytes("v1"))).toBe(ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT);
    expect(error(bytes("v0"))).toBe(ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT);
    const damaged = bytes("v1");
    damaged[30] = 0xff;
    expect(error(damaged)).toBe(ErrorCode.CORRUPT_MESSAGE);
  });

  test("arbitrary bytes never throw", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (data) => void validate(Buffer.from(data))),
      { numRuns: 2000 },
    );
  });

  test("Produce v3 and later requires exactly one v2 batch, and zstd requires v7", () => {
    const check = (records: Buffer, version: number) => checkProduceFormat(records, version)?.error;
    expect(check(bytes("v1"), 2)).toBeUndefined();
    expect(check(bytes("v1"), 3)).toBe(ErrorCode.INVALID_RECORD);
    expect(check(bytes("v2"), 3)).toBeUndefined();
    expect(check(Buffer.concat([bytes("v2"), bytes("v2")]), 3)).toBe(ErrorCode.INVALID_RECORD);
    expect(check(bytes("v2").subarray(0, 80), 9)).toBe(ErrorCode.INVALID_RECORD);
    expect(check(Buffer.alloc(64), 9)).toBe(ErrorCode.CORRUPT_MESSAGE);
    const zstd = changed((batch) => batch.writeUInt8(4, 22));
    expect(check(zstd, 6)).toBe(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE);
    expect(check(zstd, 7)).toBeUndefined();
  });
});
