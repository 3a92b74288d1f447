import { expect, test } from "vitest";
import { closedByOf, decodeClosed, encodeClosed, withLostRecords } from "./closed.ts";

const RESTORE = { kind: "restore", id: "4600000000000001", variant: "e3b0c442" };

test.each([
  ["0a1b-12", { kind: "standby", backupId: "0a1b", copy: 12 }],
  ["diverged", { kind: "stopped", reason: "diverged" }],
  ["vanished", { kind: "stopped", reason: "vanished" }],
  ["keeps-less", { kind: "stopped", reason: "keeps-less" }],
  ["lost-records", { kind: "stopped", reason: "lost-records" }],
  ["restore-4600000000000001-e3b0c442", RESTORE],
  ["restore-4600000000000001-e3b0c442-lost-records", { ...RESTORE, hasLostRecords: true }],
  ["restore-replaced", { kind: "replacement" }],
  ["restore-replaced:0a1b", { kind: "replacement", owner: "0a1b" }],
  ["restore-replaced:0a1b-lost-records", { kind: "replacement", owner: "0a1b", hasLostRecords: true }],
  ["restore-replaced-lost-records", { kind: "replacement", hasLostRecords: true }],
  ['restore-reserved:{"topic":"a-1"}', { kind: "reservation", note: '{"topic":"a-1"}' }],
  ["by hand", { kind: "other", value: "by hand" }],
])("the stored value %s keeps its meaning", (value, closed) => {
  expect(closedByOf({ "odradek.standby": value })).toEqual(closed);
  expect(encodeClosed(closed)).toBe(value);
});

test("only a take-over's own limits for batches close a topic", () => {
  const kinds = ["7", "78", "1000"].map(
    (bytes) => closedByOf({ "max.message.bytes": bytes, "odradek.standby": "" })?.kind,
  );
  expect(kinds).toEqual(["take-over", "take-over", undefined]);
});

test.each([
  ["0a1b-12", "lost-records"],
  ["restore-replaced", "restore-replaced-lost-records"],
  ["restore-replaced-lost-records", "restore-replaced-lost-records"],
])("a loss of records turns %s into %s", (before, after) => {
  expect(encodeClosed(withLostRecords(decodeClosed(before)))).toBe(after);
});
