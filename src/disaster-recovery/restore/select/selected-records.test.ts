import { expect, test } from "vitest";
import { filesToVisit } from "../../backup/format/record-files.ts";
import { setBatchOffsetAndEpoch } from "../../../kafka/records/batch.ts";
import { buildBatch } from "../../../kafka/records/build.ts";
import { Prng } from "../../../lib/prng.ts";
import { SelectedRecords } from "./selected-records.ts";

test("passing over the files that the target has changes no position", () => {
  const prng = new Prng(1);
  const record = { key: null, value: null, timestamp: 0 };
  const batch = buildBatch([record, record]);
  let passed = 0;
  for (let round = 0; round < 500; round++) {
    const prunedRecords = prng.pick([0, 5]);
    let next = prunedRecords;
    const files = Array.from({ length: 5 }, () => {
      const offset = next;
      const bases = [0, 1].map(() => (next += 2 + prng.pick([0, 0, 3])) - 2);
      return { offset, bases, records: 4, bytes: 2 * batch.length, crc32c: 0 };
    });
    const last = { offset: next - 1, bytes: batch.length };
    const copy = { files, last, next, complete: true, prunedRecords, sourceStart: prng.below(next + 1) };
    const groups = ["a", "b", "c"].map((group) => ({
      group,
      partition: 0,
      offset: prng.below(next + 2),
      metadata: "",
    }));
    const select = (restoredEnd: number) => {
      const selected = new SelectedRecords(groups, undefined, { ...copy, skipDeleted: round % 2 === 0, restoredEnd });
      for (const file of filesToVisit(copy, selected, () => passed++))
        for (const base of files.find((one) => one === file).bases) {
          setBatchOffsetAndEpoch(batch, 0, base, 0);
          selected.visit(batch, 0, batch.length);
        }
      expect(selected.unreadEnd).toBeLessThanOrEqual(restoredEnd);
      return [selected.first, selected.end, selected.deletedRecords, selected.groups];
    };
    expect(select(prng.below(30))).toEqual(select(0));
  }
  expect(passed).toBeGreaterThan(500);
});
