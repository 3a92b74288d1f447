import { expect, test } from "vitest";
import { TransactionHistory, type Transaction, type Write } from "./transaction-history.ts";

const A = { topic: "a", partition: 0 };
const B = { topic: "b", partition: 0 };

/** `write` adds a transaction, and returns its records as a consumer would get them. */
function setUp() {
  const history = new TransactionHistory();
  let end = 0;
  const write = (outcome: Transaction["outcome"], ...writes: (Partial<Write> & typeof A)[]) => {
    const transaction = history.begin("p");
    transaction.outcome = outcome;
    return writes.map((one) => {
      const [written, { headers }] = history.write(transaction, { valueBytes: 1, ...one });
      written.offset = end++;
      return { offset: written.offset, headers: headers as never, id: written.id };
    });
  };
  return { history, write };
}

test("a record of an open or aborted transaction must not be read", () => {
  const { history, write } = setUp();
  expect(() => history.checkPartition("r", A, write("uncommitted", A))).toThrow(/no aborted record is read/);
});

test("a committed record must be there once, at its offset", () => {
  const { history, write } = setUp();
  const records = write("committed", A, A);
  history.checkPartition("r", A, records);
  expect(() => history.checkPartition("r", A, records.slice(1))).toThrow(/is lost/);
  const again = records.map((one) => ({ ...one, offset: one.offset + 2 }));
  expect(() => history.checkPartition("r", A, [...records, ...again])).toThrow(/is doubled/);
});

test("a transaction with an unknown outcome may be absent, but not in part", () => {
  const { history, write } = setUp();
  const records = write("unknown", A, B);
  history.checkPartition("r", B, []);
  history.checkPartition("r", A, records.slice(0, 1));
  expect(() => history.checkPartition("r", B, [])).toThrow(/all or nothing/);
});

test("compaction must keep the last value, and must not bring back a deleted one", () => {
  const { history, write } = setUp();
  const values = write("committed", { ...A, key: "k" }, { ...A, key: "k" });
  write("uncommitted", { ...A, key: "k" });
  history.checkLastValues("r", A, values.slice(1));
  expect(() => history.checkLastValues("r", A, values.slice(0, 1))).toThrow(/last value survives/);
  expect(() => history.checkLastValues("r", A, [])).toThrow(/last value survives/);
  history.checkLastValues("r", A, write("committed", { ...A, key: "k", valueBytes: null }));
  history.checkLastValues("r", A, []);
  expect(() => history.checkLastValues("r", A, values)).toThrow(/last value survives/);
});

test("each committed record must have exactly one committed copy", () => {
  const { history, write } = setUp();
  const source = write("committed", A)[0]?.id ?? "";
  write("uncommitted", { ...B, source });
  expect(history.uncopied([A], [B])).toMatchObject([{ id: source }]);
  write("committed", { ...B, source });
  expect(history.uncopied([A], [B])).toEqual([]);
  write("committed", { ...B, source });
  expect(() => history.uncopied([A], [B])).toThrow(/exactly once/);
});

test("a group's offset must be that of its last committed transaction", () => {
  const { history, write } = setUp();
  write("committed");
  write("uncommitted");
  for (const [index, { offsets }] of history.transactions.entries()) offsets.push({ ...A, offset: 5 + index });
  history.checkOffset(A, 5);
  for (const offset of [-1, 6]) expect(() => history.checkOffset(A, offset)).toThrow(/offsets commit with/);
});
