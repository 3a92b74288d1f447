// @tier gate
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import { writeFileSync } from "../../../host/durable-file.ts";
import { World } from "../../../host/sim/world.ts";
import { buildBatch } from "../../../kafka/records/build.ts";
import { extendCrc32c } from "../../../kafka/records/crc.ts";
import { recordFilePath } from "../format/manifest.ts";
import { newKeyMap, Proof } from "./proof.ts";

const anyRecord = fc.record({
  key: fc.constantFrom(null, "", "a", "b", "c", "d"),
  isTombstone: fc.boolean(),
  isInSource: fc.boolean(),
});

test.each([
  ["one key", 48],
  ["all keys", 4096],
])("whatever the source lacks, only records with proof are dropped, by a map that holds %s", async (_, bytesMax) => {
  const property = fc.property(fc.array(anyRecord, { minLength: 1, maxLength: 30 }), fc.nat(3), async (log, start) => {
    const world = new World({ seed: 1 });
    const { host } = world.addNode("operator");
    const records = log.map((one, offset) => ({ ...one, offset, isInSource: one.isInSource && offset >= start }));
    const batch = buildBatch(
      records.map(({ key, isTombstone }) => ({
        key: key === null ? null : Buffer.from(key),
        value: isTombstone ? null : Buffer.alloc(0),
        timestamp: 0,
      })),
    );
    const file = { offset: 0, bytes: batch.length, records: records.length, crc32c: extendCrc32c(0, batch) };
    writeFileSync(host.disk, recordFilePath("", file), batch);
    const proof = new Proof(host, { directory: "", files: [file], start });
    await world.settle(proof.findMissing(() => Promise.resolve(({ offset }) => records[offset].isInSource)));
    await world.settle(proof.settle(newKeyMap(host), undefined, bytesMax));

    const unreplaced = records
      .slice(start)
      .filter((one) => !one.isInSource && (one.key === null || one === records.findLast(({ key }) => key === one.key)));
    const lost = unreplaced.filter(({ key, isTombstone }) => key === null || !isTombstone);
    const hiding = unreplaced.filter(({ key }) =>
      records.some((one) => one.key === key && one.isInSource && !one.isTombstone),
    );
    expect(records.filter(({ offset }) => !proof.dropped.has(offset))).toEqual(
      records.filter((one) => one.isInSource || lost.includes(one) || hiding.includes(one)),
    );
    expect(proof.lost).toEqual(lost[0] && { offsets: lost.length, first: lost[0].offset, last: lost.at(-1)?.offset });
  });
  await fc.assert(property, { numRuns: shortOrFull(200, 5000) });
});
