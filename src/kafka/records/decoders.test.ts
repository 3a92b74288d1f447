import { gunzipSync } from "node:zlib";
import { Decoder } from "@toondepauw/node-zstd";
import { compressFrameSync, decompressFrameSync } from "lz4-napi";
import { compressSync, uncompressSync } from "snappy";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Prng } from "../../lib/prng.ts";
import { freeBuffer } from "../../lib/bytes/free-buffer.ts";
import { BATCH_HEADER_BYTES, Codec } from "./batch.ts";
import { buildBatch } from "./build.ts";
import { compress, decompress, DECOMPRESSED_BYTES_MAX } from "./compression.ts";
import { walkLz4Frame } from "./compression/lz4-frame.ts";
import { decompressedLength, snappyBlocks } from "./compression/xerial.ts";
import { zstdDecompressedBytesMax } from "./compression/zstd-frame.ts";
import { validateRecords } from "./validate.ts";
import { SEED_OFFSET } from "../../../test/support/harness/seed.ts";

const limits = { magic: 2, bytesMax: DECOMPRESSED_BYTES_MAX };
const rules = {
  origin: "client",
  maxMessageBytes: 1_000_000,
  compacted: false,
  timestampType: "LogAppendTime",
  timestampBeforeMaxMs: 0,
  timestampAfterMaxMs: 0,
};
const SIZES = [0, 1, 100, 4095, 4096, 8192, 16_383, 16_384, 32_768, 32_769, 65_536, 65_537, 140_000];
const canFree = "transfer" in ArrayBuffer.prototype;

/** Each library with its defaults, behind the same checks of the framing. Nothing here frees or reuses memory. */
const PLAIN_DECODERS = {
  gzip: (bytes) => gunzipSync(bytes),
  lz4: (bytes) => walkLz4Frame(bytes) && decompressFrameSync(bytes),
  zstd: (bytes) => (zstdDecompressedBytesMax(bytes) === undefined ? undefined : new Decoder().decodeSync(bytes)),
  snappy: (bytes) => {
    const blocks = snappyBlocks(bytes);
    if (!blocks?.every(({ start, end }) => decompressedLength(bytes, start, end) <= limits.bytesMax)) return undefined;
    return Buffer.concat(blocks.map(({ start, end }) => uncompressSync(bytes.subarray(start, end))));
  },
};

function decodePlainly(name, bytes) {
  try {
    return PLAIN_DECODERS[name](bytes);
  } catch {
    return undefined;
  }
}

function content(prng, size) {
  return Buffer.alloc(size, prng.bytes(prng.pick([1, 7, 300, 5000])));
}

function frame(prng, name) {
  const bytes = content(prng, prng.pick(SIZES));
  if (name === "snappy" && prng.chance(1, 2)) return compressSync(bytes);
  if (name === "lz4")
    return compressFrameSync(bytes, { blockChecksums: prng.chance(1, 4), contentChecksum: prng.chance(1, 4) });
  return compress(Codec[name], bytes, 2);
}

function withFlippedBit(prng, bytes, at) {
  const copy = Buffer.from(bytes);
  copy[at] ^= 1 << prng.below(8);
  return copy;
}

const CHANGES = {
  none: (_prng, bytes) => bytes,
  "a bit anywhere": (prng, bytes) => withFlippedBit(prng, bytes, prng.below(bytes.length)),
  "a bit in the header": (prng, bytes) => withFlippedBit(prng, bytes, prng.below(24)),
  "a bit in the trailer": (prng, bytes) => withFlippedBit(prng, bytes, bytes.length - 1 - prng.below(8)),
  "cut off": (prng, bytes) => bytes.subarray(0, prng.below(bytes.length)),
  "trailing noise": (prng, bytes) => Buffer.concat([bytes, prng.bytes(prng.between(1, 12))]),
  "trailing zeros": (prng, bytes) => Buffer.concat([bytes, Buffer.alloc(prng.between(1, 12))]),
  "a second frame": (prng, bytes, name) => Buffer.concat([bytes, frame(prng, name)]),
};

describe.each(Object.keys(PLAIN_DECODERS))("%s", (name) => {
  test("agrees with its library on valid and damaged frames, while results are freed", () => {
    const outcomes = new Set();
    for (let seed = SEED_OFFSET; seed < SEED_OFFSET + 150; seed++) {
      const prng = new Prng(seed);
      const valid = frame(prng, name);
      for (const [change, apply] of Object.entries(CHANGES)) {
        const bytes = apply(prng, valid, name);
        const expected = decodePlainly(name, bytes);
        const [kept, freed] = [decompress(Codec[name], bytes, limits), decompress(Codec[name], bytes, limits)];
        if (typeof freed !== "string") freeBuffer(freed);
        const agrees = typeof kept === "string" ? expected === undefined : expected?.equals(kept);
        expect(agrees, `seed ${seed}, ${change}`).toBe(true);
        outcomes.add(expected === undefined ? "refused" : "accepted");
        if (change !== "none" || expected.length === 0) continue;
        const within = (bytesMax) => decompress(Codec[name], bytes, { ...limits, bytesMax });
        expect(expected.equals(within(expected.length)), `seed ${seed}, at the limit`).toBe(true);
        expect(within(expected.length - 1), `seed ${seed}, over the limit`).toBe("too large");
      }
    }
    expect(outcomes).toEqual(new Set(["accepted", "refused"]));
  });

  test.runIf(canFree).each([70_000, 900_000])("validation frees a batch of %i bytes, unless that is slower", (size) => {
    const records = [{ key: null, value: content(new Prng(1), size), timestamp: 1 }];
    const batch = buildBatch(records, { codec: Codec[name] });
    const transfer = vi.spyOn(ArrayBuffer.prototype, "transfer");
    onTestFinished(() => transfer.mockRestore());
    expect(validateRecords(batch, rules, 1).kind).toBe("batch");
    const isKept = name === "zstd" && size === 900_000;
    expect(transfer.mock.contexts.map(({ detached }) => detached)).toEqual(isKept ? [] : [true]);
  });
});

test.each([
  ["more than deflate can hold", 100, 1_000_000],
  ["more than a chunk", 100_000, 60_000_000],
])("gzip takes no memory for a stated size that is %s", (_name, size, stated) => {
  // zlib ignores what follows a zero byte after the last member.
  const bytes = Buffer.concat([compress(Codec.gzip, new Prng(1).bytes(size), 2), Buffer.alloc(5)]);
  bytes.writeUInt32LE(stated, bytes.length - 4);
  const result = decompress(Codec.gzip, bytes, limits);
  expect(result.length).toBe(size);
  expect(result.buffer.byteLength).toBeLessThan(stated);
});

test("validation frees neither the produced batch nor the one to store", () => {
  for (const size of SIZES) {
    const records = [{ key: null, value: content(new Prng(size), size), timestamp: 1 }];
    const section = buildBatch(records).subarray(BATCH_HEADER_BYTES);
    for (const produced of Object.values(Codec))
      for (const stored of Object.values(Codec)) {
        const batch = buildBatch(records, { codec: produced });
        const { length } = batch;
        const { kind, rewritten = batch } = validateRecords(batch, { ...rules, codec: stored }, 1);
        expect([kind, batch.length]).toEqual(["batch", length]);
        expect(decompress(stored, rewritten.subarray(BATCH_HEADER_BYTES), limits).equals(section)).toBe(true);
      }
  }
});
