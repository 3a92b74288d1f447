import { expect, test } from "vitest";
import { Codec, setBatchOffsetAndEpoch } from "../../records/batch.ts";
import { buildBatch, type BatchOptions } from "../../records/build.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { readFetched } from "./fetched-batches.ts";

const record = (value: string) => ({ key: null, value: Buffer.from(value), timestamp: 5 });

function batch(baseOffset: number, values: readonly string[], options: BatchOptions = {}): Buffer {
  return buildBatch(values.map(record), { baseOffset, leaderEpoch: 3, ...options });
}

function marker(offset: number, producerId: number, committed: boolean): Buffer {
  const bytes = buildEndTxnMarker(producerId, 0, { committed, coordinatorEpoch: 0, timestamp: 5 });
  setBatchOffsetAndEpoch(bytes, 0, offset, 3);
  return bytes;
}

const read = (bytes: Buffer, from = 0, aborted?: readonly { producerId: number; firstOffset: number }[]) =>
  readFetched({ topic: "t", partition: 2, bytes, from, aborted });
const valuesOf = ({ records }: ReturnType<typeof readFetched>): string[] =>
  records.map(({ offset, value }) => `${offset}${String(value)}`);

test("decodes every record field in every codec", () => {
  for (const codec of Object.values(Codec)) {
    const headers = [
      { key: "h", value: Buffer.from("v") },
      { key: "é", value: null },
      { key: "", value: Buffer.alloc(0) },
    ];
    const bytes = buildBatch(
      [
        { key: Buffer.from("k"), value: null, timestamp: 7, headers },
        { key: null, value: Buffer.alloc(0), timestamp: 9 },
        { key: null, value: Buffer.from("x"), timestamp: 9, headers: [{ key: "z", value: null }] },
      ],
      { codec, baseOffset: 4, leaderEpoch: 3 },
    );
    const common = { topic: "t", partition: 2, leaderEpoch: 3, timestampType: "CreateTime" };
    expect(read(bytes).records).toEqual([
      { ...common, offset: 4, timestamp: 7, key: Buffer.from("k"), value: null, headers },
      { ...common, offset: 5, timestamp: 9, key: null, value: Buffer.alloc(0), headers: [] },
      { ...common, offset: 6, timestamp: 9, key: null, value: Buffer.from("x"), headers: [{ key: "z", value: null }] },
    ]);
  }
});

test("a header key is not taken for the one of the record before, and unwanted headers are left out", () => {
  const lists = [["ab", "c"], ["ab", "d"], ["a"], ["Ã©"], ["é"], ["é", "ab"]].map((keys) =>
    keys.map((key) => ({ key, value: Buffer.from(key) })),
  );
  const bytes = buildBatch(lists.map((headers) => ({ ...record("v"), headers })));
  const headersOf = (isWanted) =>
    readFetched({ topic: "t", partition: 2, bytes, from: 0 }, Infinity, isWanted).records.map(({ headers }) => headers);
  expect(headersOf()).toEqual(lists);
  expect(headersOf((key) => key !== "ab")).toEqual(lists.map((list) => list.filter(({ key }) => key !== "ab")));
});

test("skips records before the fetch offset and leaves a partial batch for the next fetch", () => {
  const bytes = Buffer.concat([batch(4, ["a", "b", "c"]), batch(9, ["d"], { leaderEpoch: 5 })]);
  const whole = read(bytes, 5);
  expect([valuesOf(whole), whole.next, whole.leaderEpoch, whole.problem]).toEqual([
    ["5b", "6c", "9d"],
    10,
    5,
    undefined,
  ]);
  const partial = read(bytes.subarray(0, bytes.length - 1), 5);
  expect([valuesOf(partial), partial.next, partial.leaderEpoch]).toEqual([["5b", "6c"], 7, 3]);
  expect(read(Buffer.alloc(0), 5)).toMatchObject({ records: [], next: 5, leaderEpoch: undefined });
});

test("always hides control batches, and hides aborted transactions under read_committed", () => {
  const transactional = (offset: number, producerId: number, value: string) =>
    batch(offset, [value], { producerId, producerEpoch: 0, baseSequence: 0, transactional: true });
  const bytes = Buffer.concat([
    transactional(0, 1, "a"),
    transactional(1, 2, "b"),
    batch(2, ["plain"]),
    transactional(3, 1, "c"),
    marker(4, 1, false),
    transactional(5, 1, "d"),
    marker(6, 2, true),
    marker(7, 1, true),
    transactional(8, 2, "e"),
    marker(9, 2, false),
  ]);
  const all = read(bytes);
  expect([valuesOf(all), all.next]).toEqual([["0a", "1b", "2plain", "3c", "5d", "8e"], 10]);
  const aborted = [
    { producerId: 2, firstOffset: 8 },
    { producerId: 1, firstOffset: 0 },
  ];
  expect(valuesOf(read(bytes, 0, aborted))).toEqual(["1b", "2plain", "5d"]);
});

test("reports corrupt bytes after returning the records before them", () => {
  const good = batch(0, ["a"]);
  const damaged = Buffer.from(batch(1, ["b"]));
  damaged.writeUInt8(damaged.readUInt8(damaged.length - 1) ^ 1, damaged.length - 1);
  const result = read(Buffer.concat([good, damaged]));
  expect([valuesOf(result), result.next, result.problem]).toEqual([["0a"], 1, "the batch at offset 1 is corrupt"]);
  const nonsense = read(Buffer.concat([good, Buffer.alloc(40)]));
  expect([valuesOf(nonsense), nonsense.problem]).toEqual([["0a"], "invalid batch header at offset 1"]);
});

test("stops decompressing at its budget, and the rest still hides aborted transactions", () => {
  const codec = Codec.gzip;
  const inTransaction = { codec, producerId: 1, producerEpoch: 0, baseSequence: 0, transactional: true };
  const bytes = Buffer.concat([
    batch(0, ["x"], inTransaction),
    batch(1, ["a"], { codec }),
    batch(2, ["x"], inTransaction),
    marker(3, 1, false),
    batch(4, ["b"], inTransaction),
  ]);
  const first = readFetched(
    { topic: "t", partition: 0, bytes, from: 0, aborted: [{ producerId: 1, firstOffset: 0 }] },
    1,
  );
  const second = readFetched(first.rest, 1);
  expect([valuesOf(first), first.next, valuesOf(second), second.rest]).toEqual([["1a"], 2, ["4b"], undefined]);
});
