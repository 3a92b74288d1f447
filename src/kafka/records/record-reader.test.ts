import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Long } from "../../lib/bytes/long.ts";
import { Codec, isBatchChecksumValid, setBatchOffsetAndEpoch, wholeBatchSize } from "./batch.ts";
import { buildBatch } from "./build.ts";
import { compress } from "./compression.ts";
import { legacyMessage, type LegacyMagic, type LegacyMessage } from "./legacy.ts";
import { RecordReader } from "./record-reader.ts";

/**
 * Base64 of batches written by kafka-clients 2.7.1 (MemoryRecords.builder at offset 20, 700 records at offset 0;
 * MemoryRecords.downConvert), by kafka-python 2.0.2 (LegacyRecordBatchBuilder) and by librdkafka 2.0.2 (what kcat sent
 * to a broker that claimed to be 0.8.2 or 0.10.0).
 */
const golden = JSON.parse(
  readFileSync(new URL("../../../test/golden/legacy-records.json", import.meta.url), "utf8"),
) as Record<string, string>;

interface Seen {
  readonly offset: number;
  readonly timestamp: Long;
  readonly key: string | null;
  readonly value: string | null;
}

/** Every record of all batches, and any problem that ended a batch. */
function readAll(bytes: Buffer, decompressedBytesMax = 1_000_000): (Seen | { readonly problem: string })[] {
  const reader = new RecordReader();
  const seen: (Seen | { readonly problem: string })[] = [];
  for (let at = 0; at < bytes.length;) {
    const size = wholeBatchSize(bytes, at, bytes.length);
    if (size <= 0) return [...seen, { problem: `a batch of ${size} bytes` }];
    reader.open(bytes, at, size, decompressedBytesMax);
    while (reader.next()) {
      seen.push({
        offset: reader.offset,
        timestamp: reader.timestamp,
        key: reader.key()?.toString() ?? null,
        value: reader.value()?.toString() ?? null,
      });
    }
    if (reader.problem !== undefined) seen.push({ problem: reader.problem.kind });
    at += size;
  }
  return seen;
}

const four: readonly Seen[] = [
  { offset: 20, timestamp: 1_600_000_000_000, key: "key", value: "value" },
  { offset: 21, timestamp: 1_600_000_000_123, key: null, value: "second" },
  { offset: 22, timestamp: 1_600_000_000_050, key: "gone", value: null },
  { offset: 23, timestamp: 1_600_000_000_051, key: "", value: "" },
];

/** The expected records of the golden entry `name`. */
function expected(name: string): Seen[] {
  const magic = Number(/v(\d)/.exec(name)?.[1]);
  const down = /down to (\d) from (\d+)/.exec(name);
  const format = down === null ? magic : Number(down[1]);
  if (name.startsWith("librdkafka")) {
    return Array.from({ length: 40 }, (_, i) => ({
      offset: name.startsWith("librdkafka v1 ") ? i : 0,
      timestamp: -2,
      key: `k${i}`,
      value: `value number ${i} of a log that compresses well`,
    }));
  }
  const records = name.includes("of 700")
    ? Array.from({ length: 700 }, (_, i) => ({
        offset: i,
        timestamp: 1_600_000_000_000 + i,
        key: `k${i}`,
        value: `value number ${i} of a log that compresses well`,
      }))
    : four.map((record) => ({
        ...record,
        offset: name.startsWith("kafka-python") ? record.offset - 20 : record.offset,
      }));
  return records
    .filter(({ offset }) => down === null || /v2 none/.exec(name) === null || offset >= Number(down[2]))
    .map((record) => ({
      ...record,
      timestamp: format === 0 ? -1 : name.includes("append time") ? 1_700_000_000_000 : record.timestamp,
    }));
}

describe("batches written by other clients", () => {
  for (const [name, text] of Object.entries(golden)) {
    test(`${name} is read`, () => {
      const bytes = Buffer.from(text, "base64");
      for (let at = 0; at < bytes.length;) {
        const size = wholeBatchSize(bytes, at, bytes.length);
        expect(isBatchChecksumValid(bytes, at, size)).toBe(true);
        at += size;
      }
      // librdkafka stamps messages with the current time, and its format 0 offsets are meaningless.
      if (name.startsWith("librdkafka"))
        expect(readAll(bytes)).toMatchObject(expected(name).map(({ key, value }) => ({ key, value })));
      else expect(readAll(bytes)).toEqual(expected(name));
    });
  }

  test("our uncompressed messages match the Java client's byte for byte", () => {
    for (const magic of [0, 1] as const) {
      for (const appendTime of magic === 0 ? [false] : [false, true]) {
        const written = four.map(({ offset, timestamp, key, value }) =>
          message(magic, {
            offset,
            timestamp: appendTime ? 1_700_000_000_000 : timestamp,
            appendTime,
            key: key === null ? null : Buffer.from(key),
            value: value === null ? null : Buffer.from(value),
          }),
        );
        expect(Buffer.concat(written).toString("base64")).toBe(
          golden[`v${magic} none${appendTime ? " append time" : ""}`],
        );
      }
    }
  });
});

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

/** A wrapper of `inner` at `offset`. */
function wrapper(magic: LegacyMagic, offset: number, inner: Buffer, fields: Partial<LegacyMessage> = {}): Buffer {
  return message(magic, { offset, codec: Codec.gzip, value: compress(Codec.gzip, inner, magic), ...fields });
}

const inner = (magic: LegacyMagic, ...offsets: readonly number[]): Buffer =>
  Buffer.concat(offsets.map((offset) => message(magic, { offset, timestamp: 1000 + offset })));
const offsets = (bytes: Buffer): unknown[] =>
  readAll(bytes).map((seen) => ("problem" in seen ? seen.problem : seen.offset));

describe("a wrapper", () => {
  test("of format 1 has its last message's offset, to which the others are relative, including gaps", () => {
    expect(offsets(wrapper(1, 107, inner(1, 0, 3, 7)))).toEqual([100, 103, 107]);
    expect(offsets(wrapper(1, 107, inner(1, 3, 7)))).toEqual([103, 107]);
  });

  test("of format 1 at offset 0 uses its inner offsets unchanged", () => {
    expect(offsets(wrapper(1, 0, inner(1, 0, 1, 2)))).toEqual([0, 1, 2]);
  });

  test("of format 1 with an offset below its last inner offset is corrupt", () => {
    expect(offsets(wrapper(1, 1, inner(1, 0, 1, 2)))).toEqual(["corrupt"]);
  });

  test("of format 0 has absolute inner offsets, regardless of its own", () => {
    expect(offsets(wrapper(0, 7, inner(0, 100, 101)))).toEqual([100, 101]);
  });

  test("with LogAppendTime applies its timestamp to every format 1 message", () => {
    const times = readAll(
      wrapper(1, 2, Buffer.concat([inner(1, 0, 1), inner(0, 2)]), { appendTime: true, timestamp: 5555 }),
    );
    expect(times.map((seen) => "timestamp" in seen && seen.timestamp)).toEqual([5555, 5555, -1]);
    expect(
      readAll(wrapper(1, 1, inner(1, 0, 1), { timestamp: 5555 })).map((seen) => "timestamp" in seen && seen.timestamp),
    ).toEqual([1000, 1001]);
  });

  test("may contain messages of the other format, as in some logs", () => {
    expect(offsets(wrapper(1, 11, Buffer.concat([inner(0, 0), inner(1, 1)])))).toEqual([10, 11]);
  });

  test("ends at the last complete message", () => {
    const whole = inner(1, 0, 1, 2);
    expect(offsets(wrapper(1, 11, whole.subarray(0, whole.length - 1)))).toEqual([10, 11]);
    expect(offsets(wrapper(1, 11, Buffer.concat([inner(1, 0, 1), Buffer.alloc(11)])))).toEqual([10, 11]);
  });

  test("is corrupt if it has no value, no messages, a nested wrapper or zstd compression", () => {
    expect(offsets(wrapper(1, 5, inner(1, 0), { value: null }))).toEqual(["corrupt"]);
    expect(offsets(wrapper(1, 5, Buffer.alloc(0)))).toEqual(["corrupt"]);
    expect(offsets(wrapper(1, 5, inner(1, 0).subarray(0, 20)))).toEqual(["corrupt"]);
    expect(offsets(wrapper(1, 5, Buffer.concat([inner(1, 0), wrapper(1, 1, inner(1, 0))])))).toEqual([4, "corrupt"]);
    expect(offsets(message(1, { codec: Codec.zstd, value: compress(Codec.zstd, inner(1, 0), 1) }))).toEqual([
      "corrupt",
    ]);
  });

  test("is corrupt from an inner v2 batch or malformed message on", () => {
    const batch = buildBatch([{ key: null, value: Buffer.from("v"), timestamp: 1 }], { baseOffset: 1 });
    expect(offsets(wrapper(1, 5, Buffer.concat([batch, inner(1, 5)])))).toEqual(["corrupt"]);
    expect(offsets(wrapper(0, 5, Buffer.concat([inner(0, 4), Buffer.alloc(30)])))).toEqual([4, "corrupt"]);
  });

  test("is rejected if it would decompress beyond the limit", () => {
    const large = wrapper(1, 5, message(1, { value: Buffer.alloc(10_000) }));
    expect(readAll(large, 9_999)).toEqual([{ problem: "too large" }]);
    expect(readAll(large, 11_000)).toHaveLength(1);
  });
});

test("a message whose key or value exceeds its size is corrupt", () => {
  for (const [magic, keyAt] of [
    [0, 18],
    [1, 26],
  ] as const) {
    for (const [at, length] of [
      [keyAt, 3],
      [keyAt, 0x7fff_ffff],
      [keyAt + 4, 2],
      [keyAt + 4, 0x7fff_ffff],
    ] as const) {
      const bytes = message(magic, { key: null });
      bytes.writeInt32BE(length, at);
      expect(offsets(bytes), `${length} at ${at}`).toEqual(["corrupt"]);
    }
  }
});

describe("a v2 batch", () => {
  const golden700 = (codec: string): Buffer => Buffer.from(golden[`v2 ${codec} of 700`] ?? "", "base64");

  test("is read within the decompression limit and rejected beyond it, for each codec", () => {
    for (const codec of ["gzip", "snappy", "lz4", "zstd"]) {
      expect(readAll(golden700(codec), 20_000), `of ${codec}`).toEqual([{ problem: "too large" }]);
      expect(readAll(golden700(codec), 60_000), `of ${codec}`).toHaveLength(700);
    }
  });

  test("with an unknown codec is corrupt", () => {
    const bytes = golden700("gzip");
    bytes.writeUInt16BE(5, 21);
    expect(readAll(bytes)).toEqual([{ problem: "corrupt" }]);
  });

  test("that compaction emptied has no records, compressed or not", () => {
    for (const codec of [Codec.none, Codec.gzip]) {
      const batch = buildBatch([{ key: null, value: null, timestamp: 1 }]).subarray(0, 61);
      batch.writeInt32BE(61 - 12, 8);
      batch.writeUInt16BE(codec, 21);
      batch.writeInt32BE(0, 57);
      expect(readAll(Buffer.from(batch))).toEqual([]);
    }
  });

  test("has record ranges that are contiguous and cover its records section", () => {
    const reader = new RecordReader();
    for (const name of ["v2 none", "v2 zstd", "v1 none", "v1 snappy"]) {
      const bytes = Buffer.from(golden[name] ?? "", "base64");
      const size = wholeBatchSize(bytes, 0, bytes.length);
      reader.open(bytes, 0, size, 10_000);
      let end: number | undefined;
      while (reader.next()) {
        if (end !== undefined) expect(reader.recordAt, `of ${name}`).toBe(end);
        end = reader.recordEnd;
      }
      expect(end, `of ${name}`).toBe(reader.buffer === bytes ? size : reader.buffer.length);
    }
  });
});

test("a reused reader keeps no state from earlier batches", () => {
  const reader = new RecordReader();
  const broken = wrapper(1, 5, Buffer.alloc(0));
  reader.open(broken, 0, broken.length, 1000);
  expect(reader.next()).toBe(false);
  const late = wrapper(1, 105, inner(1, 5), { appendTime: true });
  reader.open(late, 0, late.length, 1000);
  expect([reader.next(), reader.offset, reader.timestamp]).toEqual([true, 105, 1000]);
  const plain = message(1, { offset: 7, timestamp: 3 });
  reader.open(plain, 0, plain.length, 1000);
  expect([reader.next(), reader.offset, reader.timestamp, reader.next(), reader.problem]).toEqual([
    true,
    7,
    3,
    false,
    undefined,
  ]);
  const batch = buildBatch([{ key: null, value: null, timestamp: 9 }]);
  setBatchOffsetAndEpoch(batch, 0, 40, 0);
  reader.open(batch, 0, batch.length, 1000);
  expect([reader.next(), reader.offset, reader.timestamp, reader.next(), reader.problem]).toEqual([
    true,
    40,
    9,
    false,
    undefined,
  ]);
});

test("arbitrarily corrupted input yields records or a problem, without hanging or throwing", async () => {
  const names = Object.keys(golden).filter((name) => !name.includes("of 700"));
  await fc.assert(
    fc.property(
      fc.constantFrom(...names),
      fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 6 }),
      fc.boolean(),
      (name, noise, sealed) => {
        const bytes = Buffer.from(golden[name] ?? "", "base64");
        for (const [at, byte] of noise) bytes[at % bytes.length] = byte;
        // If sealed, restore the outer header so that only the content is corrupt.
        if (sealed) Buffer.from(golden[name] ?? "", "base64").copy(bytes, 0, 0, 18);
        expect(readAll(bytes).length).toBeLessThan(1000);
      },
    ),
    { numRuns: 2000 },
  );
});
