import { expect, test } from "vitest";
import { readFetched } from "../../kafka/client/fetch/fetched-batches.ts";
import { setBatchOffsetAndEpoch } from "../../kafka/records/batch.ts";
import { buildBatch } from "../../kafka/records/build.ts";
import { batchesIn } from "../backup/format/record-files.ts";
import { mergeTiny } from "./merged-source.ts";

function batchAt(offset: number, valueBytes: number, timestamp = 5000 - (offset % 7)): Buffer {
  const headers = [{ key: "h", value: Buffer.from("v") }];
  const batch = buildBatch([{ key: Buffer.from(String(offset)), value: Buffer.alloc(valueBytes), timestamp, headers }]);
  setBatchOffsetAndEpoch(batch, 0, offset, 0);
  return batch;
}

const recordsOf = (bytes: Buffer) =>
  readFetched({ topic: "t", partition: 0, bytes, from: 0, aborted: undefined }).records.map(
    ({ offset, timestamp, key, value, headers }) => ({ offset, timestamp, key, value, headers }),
  );

test("merged batches have the same records at the same offsets, also across gaps that no batch can span", () => {
  const tiny = (from: number) => Array.from({ length: 20 }, (_, index) => batchAt(from + 3 * index, 50));
  const stored = Buffer.concat([
    ...tiny(0),
    batchAt(100, 2000),
    ...tiny(200),
    batchAt(300, 5, -1),
    ...tiny(400),
    ...tiny(2 ** 32),
  ]);
  const merged = mergeTiny(stored);
  expect(recordsOf(merged)).toEqual(recordsOf(stored));
  expect([...batchesIn(merged)]).toHaveLength(6);
});

test("large batches are not copied for the sake of a few tiny ones", () => {
  expect(mergeTiny(Buffer.concat([batchAt(0, 5), batchAt(1, 5), batchAt(2, 2000)]))).toBeUndefined();
});
