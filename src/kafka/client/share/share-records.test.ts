import { expect, test } from "vitest";
import { buildBatch } from "../../records/build.ts";
import { Codec } from "../../records/batch.ts";
import { acknowledgementBatches, readAcquired } from "./share-records.ts";

function batchAt(baseOffset, count) {
  const records = Array.from({ length: count }, () => ({ key: null, value: Buffer.from("job"), timestamp: 1 }));
  const batch = buildBatch(records, { codec: Codec.gzip });
  batch.writeBigInt64BE(BigInt(baseOffset));
  return batch;
}

const span = (firstOffset, lastOffset) => ({ firstOffset, lastOffset });

/** The log has the offsets 0 to 3, 10 and 11. Offsets 0 and 2 are another member's. */
const fetched = () => ({
  topic: "t",
  partition: 0,
  bytes: Buffer.concat([batchAt(0, 4), batchAt(10, 2)]),
  from: 1,
  aborted: undefined,
  acquired: [
    { ...span(1, 1), deliveryCount: 2 },
    { ...span(3, 13), deliveryCount: 1 },
  ],
});

test.each([
  [Infinity, 1],
  [1, 2],
])("each acquired offset is a record or a gap, with a budget of %d bytes", (budget, partCount) => {
  const parts = [readAcquired(fetched(), budget)];
  while (parts.at(-1).rest !== undefined) parts.push(readAcquired(parts.at(-1).rest, budget));
  const records = parts.flatMap((part) => part.records);
  expect(parts).toHaveLength(partCount);
  expect(records.map(({ offset, deliveryCount }) => `${offset}#${deliveryCount}`)).toEqual([
    "1#2",
    "3#1",
    "10#1",
    "11#1",
  ]);
  expect(parts.flatMap((part) => part.gaps)).toEqual([span(4, 9), span(12, 13)]);
});

test("the records of a corrupt batch are not taken for gaps", () => {
  const damaged = fetched();
  damaged.bytes[damaged.bytes.length - 1] ^= 1;
  expect(readAcquired(damaged, Infinity)).toMatchObject({
    records: [{ offset: 1 }, { offset: 3 }],
    gaps: [],
    problem: expect.stringContaining("corrupt"),
  });
});

test("acknowledgements are sorted, and only neighbours of one type are joined", () => {
  const accepted = [3, 0, 1].map((offset) => ({ offset, type: "accept" }));
  expect(acknowledgementBatches([{ offset: 4, type: "release" }, ...accepted], [span(5, 9)])).toEqual([
    { ...span(0, 1), acknowledgeTypes: [1] },
    { ...span(3, 3), acknowledgeTypes: [1] },
    { ...span(4, 4), acknowledgeTypes: [2] },
    { ...span(5, 9), acknowledgeTypes: [0] },
  ]);
});
