import { expect, test } from "vitest";
import { buildBatch } from "../../records/build.ts";
import { TransactionLoad } from "./transaction-load.ts";
import { decodeTransaction, encodeTransaction } from "./transaction-records.ts";
import type { StoredTransaction } from "./types.ts";

const ongoing: StoredTransaction = {
  producerId: 7,
  producerEpoch: 2,
  timeoutMs: 60_000,
  state: "Ongoing",
  partitions: new Map([["t", new Set([0, 3])]]),
  updateWallMs: 17,
  startWallMs: 16,
};
const empty: StoredTransaction = { ...ongoing, state: "Empty", partitions: new Map(), startWallMs: -1 };

test.each([
  [
    ongoing,
    "0000 0000000000000007 0002 0000ea60 01 00000001 000174 00000002 00000000 00000003 0000000000000011 0000000000000010",
  ],
  [empty, "0000 0000000000000007 0002 0000ea60 00 ffffffff 0000000000000011 ffffffffffffffff"],
])("writes and reads the layout of TransactionLog.scala (%#)", (value, hex) => {
  const encoded = encodeTransaction({ transactionalId: "x", value });
  expect([encoded.key.toString("hex"), encoded.value?.toString("hex")]).toEqual([
    "0000000178",
    hex.replaceAll(" ", ""),
  ]);
  expect(decodeTransaction(encoded.key, encoded.value)).toEqual({ transactionalId: "x", value });
});

test("a load keeps each id's last record, applies tombstones and skips what it cannot read", () => {
  const records = [
    encodeTransaction({ transactionalId: "x", value: empty }),
    encodeTransaction({ transactionalId: "y", value: empty }),
    { key: Buffer.from("0009", "hex"), value: null },
    encodeTransaction({ transactionalId: "x", value: ongoing }),
    encodeTransaction({ transactionalId: "y", value: null }),
  ];
  const batch = buildBatch(records.map((record) => ({ ...record, timestamp: 1 })));
  const load = new TransactionLoad();
  load.batch(batch, 0, batch.length);
  expect([...load.transactions]).toEqual([["x", { ...ongoing, isAbortFree: false }]]);
  expect([load.problems, load.firstProblem]).toEqual([1, "at offset 2: key is of unknown version 9"]);
});
