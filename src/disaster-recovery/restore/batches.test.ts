import * as fc from "fast-check";
import { expect, test } from "vitest";
import { contentOf } from "../../../test/support/simulated/backup-clusters.ts";
import { readFetched } from "../../kafka/client/fetch/fetched-batches.ts";
import { BatchBuilder } from "../../kafka/records/batch-builder.ts";
import {
  BATCH_HEADER_BYTES,
  batchBaseSequence,
  batchRecordCount,
  Codec,
  wholeBatchSize,
} from "../../kafka/records/batch.ts";
import { buildBatch } from "../../kafka/records/build.ts";
import { compress } from "../../kafka/records/compression.ts";
import { legacyMessage } from "../../kafka/records/legacy.ts";
import { validateRecords } from "../../kafka/records/validate.ts";
import { longMax } from "../../lib/config/key.ts";
import { SelectedRecords } from "./select/selected-records.ts";
import { Rebatcher } from "./execute/rebatcher.ts";
import { committedBatches } from "../backup/save/committed-batches.ts";

const read = (bytes: Buffer, from = 0) => readFetched({ topic: "t", partition: 0, bytes, from, aborted: [] }).records;
const bytesOrNull = fc.option(fc.string({ maxLength: 4 }).map((text) => Buffer.from(text)));
const anyBatch = fc.record({
  magic: fc.constantFrom(0, 1, 2, 2),
  codec: fc.constantFrom(Codec.none, Codec.gzip, Codec.snappy, Codec.lz4),
  appendTime: fc.boolean(),
  records: fc.array(
    fc.record({ gap: fc.constantFrom(0, 0, 0, 3), time: fc.nat(100), key: bytesOrNull, value: bytesOrNull }),
    {
      minLength: 1,
      maxLength: 5,
    },
  ),
});

/** A log in any mix of formats and codecs, with gaps. */
const anyLog = fc.array(anyBatch, { minLength: 1, maxLength: 6 }).map((batches) => {
  let next = 0;
  const chunks = batches.map(({ magic, codec, appendTime, records }) => {
    const base = next;
    const placed = records.map((record) => ({
      ...record,
      offset: (next += record.gap + 1) - 1,
      timestamp: record.time,
    }));
    if (magic === 2) {
      const builder = new BatchBuilder(codec);
      for (const { offset, timestamp, key, value } of placed)
        builder.add(offset - base, timestamp, key, value, [{ key: "h", value: key }]);
      return builder.finish({ baseOffset: base, timestampType: appendTime ? "LogAppendTime" : "CreateTime" });
    }
    const shift = magic === 1 && codec !== Codec.none ? base : 0;
    const inner = Buffer.concat(
      placed.map((record) =>
        legacyMessage({ ...record, offset: record.offset - shift, magic, codec: 0, appendTime: false }),
      ),
    );
    if (codec === Codec.none) return inner;
    const value = compress(codec, inner, magic);
    return legacyMessage({ magic, offset: next - 1, codec, timestamp: 100, appendTime, key: null, value });
  });
  return { bytes: Buffer.concat(chunks), end: next };
});

const RULES = {
  origin: "client",
  maxMessageBytes: 1e6,
  compacted: false,
  timestampType: "CreateTime",
  timestampBeforeMaxMs: longMax,
  timestampAfterMaxMs: longMax,
} as const;

test("any log is restored from any position up to any time, and a group goes on at the same record", async () => {
  const cuts = fc.record({ start: fc.nat(6), group: fc.nat(40), untilMs: fc.nat(160), resumeAt: fc.nat(4) });
  const property = fc.property(anyLog, cuts, fc.nat(10), ({ bytes, end }, chosen, sourceStart) => {
    const { start, group, untilMs, resumeAt } = chosen;
    const original = read(bytes, start);
    const kept = committedBatches(bytes, [], { from: start, end });
    const stored = Buffer.concat(kept.chunks);
    expect(kept).toMatchObject({ records: original.length, bytes: stored.length, problem: undefined });
    expect(read(stored).map(({ offset }) => offset)).toEqual(original.map(({ offset }) => offset));

    const plan = new SelectedRecords([{ group: "g", partition: 0, offset: group, metadata: "" }], untilMs, {
      sourceStart,
      copiedEnd: end,
    });
    for (let at = 0, size = 0; at < stored.length; at += size)
      plan.visit(stored, at, (size = wholeBatchSize(stored, at, stored.length)));
    const cut = original.findIndex(({ timestamp }) => timestamp > untilMs);
    const wanted = cut < 0 ? original : original.slice(0, cut);
    expect(plan.records).toBe(wanted.length);
    expect(plan.deletedRecords).toBe(wanted.filter(({ offset }) => offset < sourceStart).length);
    expect(plan.cutOffset).toBe(original[cut]?.offset);
    expect(plan.groups.map(({ offset }) => offset)).toEqual([wanted.filter(({ offset }) => offset < group).length]);

    const options = { producerId: 7, position: 0, from: resumeAt, to: plan.records, mergedBytesMax: 60 };
    const rebatcher = new Rebatcher(options);
    const batches = [...rebatcher.push(stored), ...rebatcher.flush()];
    let offset = resumeAt;
    for (const batch of batches) {
      expect(validateRecords(batch, RULES, 0)).toMatchObject({ kind: "batch" });
      expect(batchBaseSequence(batch, 0)).toBe(offset);
      offset += batchRecordCount(batch, 0);
    }
    expect(contentOf(batches.flatMap((batch) => read(batch)))).toEqual(contentOf(wanted.slice(resumeAt)));
  });
  await fc.assert(property, { numRuns: 100 });
});

test("a large batch keeps its compressed bytes, and its sequence number wraps", () => {
  const records = Array.from({ length: 3000 }, (_, n) => ({
    key: null,
    value: Buffer.from(`${n ** 3}`),
    timestamp: n,
  }));
  const batch = buildBatch(records, {
    codec: Codec.zstd,
    producerId: 1,
    producerEpoch: 3,
    baseSequence: 9,
    transactional: true,
  });
  const payload = Buffer.from(batch.subarray(BATCH_HEADER_BYTES));
  const [stored] = committedBatches(batch, [], { from: 0, end: 3000 }).chunks;
  const position = 2 ** 31 + 5;
  const [sent] = new Rebatcher({ producerId: 7, position, from: position, to: Infinity, mergedBytesMax: 60 }).push(
    stored,
  );
  expect(sent.buffer).toBe(batch.buffer);
  expect(sent.subarray(BATCH_HEADER_BYTES).equals(payload)).toBe(true);
  expect(batchBaseSequence(sent, 0)).toBe(5);
  expect(validateRecords(sent, RULES, 0)).toMatchObject({ kind: "batch", recordCount: 3000 });
});

test("a corrupt batch from a broker ends the copy before it", () => {
  const [good, bad] = [0, 1].map((baseOffset) =>
    buildBatch([{ key: null, value: Buffer.from("v"), timestamp: 1 }], { baseOffset }),
  );
  bad[bad.length - 2] ^= 1;
  expect(committedBatches(Buffer.concat([good, bad]), [], { from: 0, end: 2 })).toMatchObject({
    chunks: [good],
    next: 1,
    problem: "its checksum does not match",
  });
});
