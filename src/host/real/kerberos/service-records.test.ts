import { expect, test } from "vitest";
import { parseServiceRecords } from "./service-records.ts";

const question = "015f 0161 0474657374 00 0021 0001";
const record = (priority, name) =>
  `c00c 0021 0001 00000000 ${name === "00" ? "0007" : "000a"} ${priority} 0000 0058 ${name}`;
const response = (...records) =>
  Buffer.from(
    `0000 8580 0001 000${records.length} 0000 0000 ${question} ${records.join("")}`.replaceAll(" ", ""),
    "hex",
  );

test("orders the servers by priority, follows pointers, and skips a record without a host", () => {
  expect(
    parseServiceRecords(response(record("0002", "0162c00e"), record("0000", "00"), record("0001", "0163c010"))),
  ).toEqual([
    { host: "c.test", port: 88 },
    { host: "b.a.test", port: 88 },
  ]);
});

test("a truncated response, or a name that points to itself, gives no server", () => {
  const whole = response(record("0001", "0162c00e"));
  for (let length = 0; length < whole.length; length++)
    expect(parseServiceRecords(whole.subarray(0, length))).toEqual([]);
  expect(parseServiceRecords(response(record("0001", "0162c02c")))).toEqual([]);
});
