import { expect, test } from "vitest";
import {
  closedMark,
  configsGroupOf,
  encodeMark,
  markInConfig,
  markInOffset,
  markInProducerId,
  unfinishedBy,
} from "./marks.ts";

const restoreId = 4_600_000_000_000_000;
const backup = { id: "0".repeat(32) };
const inGroup = (group: string) => (text: string) => markInOffset(group, text);

test.each([
  ["4600000000000000", { kind: "unfinished", restoreId, topic: "created" }, markInConfig],
  ["4600000000000001", { kind: "unfinished", restoreId, topic: "existing" }, markInConfig],
  ["8300000000000005", { kind: "suspended", former: 5 }, markInConfig],
  ["8299999999999999", { kind: "suspended", former: "unset" }, markInConfig],
  ["8400000000000000", { kind: "suspended", former: "unset-maximum" }, markInConfig],
  ["8299999999999998", { kind: "lost-configs" }, markInConfig],
  [
    "4600000000000007",
    { kind: "numbering", restoreId, skipped: 3, skipsDeleted: true },
    (text) => markInProducerId(Number(text), restoreId, 3),
  ],
  [
    "4599999999999992",
    { kind: "numbering", restoreId, skipped: 3, skipsDeleted: true, fromSnapshot: true },
    (text) => markInProducerId(Number(text), restoreId, 3),
  ],
  ['{"a":"1"}', { kind: "saved-configs", configs: { a: "1" } }, inGroup(configsGroupOf(backup))],
  ["odradek-refill-4600000000000000-12", { kind: "translated", restoreId, original: 12 }, inGroup("g")],
])("%s is the stored form of %j", (text, mark, read) => {
  expect([encodeMark(mark), read(text)]).toEqual([text, mark]);
});

test("ordinary values are no marks", () => {
  for (const text of [undefined, "", "-1", "1000", "9223372036854775807", "{"])
    expect([markInConfig(text), markInOffset("g", text)]).toEqual([undefined, undefined]);
});

test("a closed topic's mark names its restore, and other values of that config do not", () => {
  const mark = closedMark(restoreId, "existing", "");
  expect(mark).toBe("restore-4600000000000001-e3b0c442");
  const ownerOf = (value: string) => unfinishedBy(restoreId, { "odradek.standby": value });
  expect([mark, `${mark}-lost-records`].map(ownerOf)).toEqual(["existing", "existing"]);
  for (const other of ["restore-replaced", "x-4600000000000001", "diverged"]) expect(ownerOf(other)).toBeUndefined();
});
