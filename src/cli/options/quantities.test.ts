import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseSize } from "../../lib/text/size.ts";
import { parseTimeOrAgo } from "../../lib/text/time.ts";
import { duration, fixedTime, timeOrAgo } from "./quantities.ts";

test.each([
  ["2028-02-29", "2028-02-29T00:00:00.000Z"],
  ["2026-12-31T24:00:00.000", "2027-01-01T00:00:00.000Z"],
  ["2026-11-22 14:05", "2026-11-22T14:05:00.000Z"],
  ["2026-11-22t14:05:06z", "2026-11-22T14:05:06.000Z"],
  ["2026-11-22 14:05:06 UTC", "2026-11-22T14:05:06.000Z"],
  ["2026-11-22 14:05:06 -0330", "2026-11-22T17:35:06.000Z"],
  ["2026-11-22T14:05:06.5+08", "2026-11-22T06:05:06.500Z"],
  ["2026-11-22T14:05:06,123987654+00:00", "2026-11-22T14:05:06.123Z"],
  ["2026-1-2T11:4:5.678+08:00[Asia/Shanghai]", "2026-01-02T03:04:05.678Z"],
])("the time %s is %s", (text, expected) => {
  expect([fixedTime(text), timeOrAgo(text)]).toEqual([Date.parse(expected), Date.parse(expected)]);
});

test("reads every time that Date prints", async () => {
  const dates = fc.date({ min: new Date("0000-01-01"), max: new Date("9999-12-31"), noInvalidDate: true });
  await fc.assert(fc.property(dates, (date) => fixedTime(date.toISOString()) === date.getTime()));
});

test.each([
  "2026-25-01T00:00:00.000",
  "2026-02-29",
  "2026-04-31",
  "2026-00-10",
  "2026-11-22T24:01",
  "2026-11-22T24:00:00.001",
  "2026-02-29T24:00",
  "2026-11-22T14:60",
  "2026-11-22T14:05:60",
  "2026-11-22T14:05+25",
  "2026-11-22T14:05+08:60",
  "2026-11-22 14:05 CST",
  "26-11-22",
  "2026",
  "-PT1H",
  "",
])("%j is not a time", (text) => {
  expect(() => fixedTime(text)).toThrow("expected a date and time");
  expect(() => timeOrAgo(text)).toThrow("expected a date and time");
});

test("a duration means that long ago, unless the time must be fixed", () => {
  expect(parseTimeOrAgo("10m", 1_000_000)).toBe(400_000);
  expect(timeOrAgo("99999d")).toBe(0);
  expect(() => fixedTime("10m")).toThrow("expected a date and time");
});

test.each([
  ["250", 250],
  ["250ms", 250],
  ["1.1s", 1100],
  ["1m5ms", 60_005],
  ["1h30m", 5_400_000],
  ["1w1d", 691_200_000],
  ["PT1H30M", 5_400_000],
  ["9007199254740991", 2_073_600_000],
  ["4w", 2_073_600_000],
])("the duration %s is %i ms", (text, ms) => expect(duration(text)).toBe(ms));

test.each(["", "0", "0s", "-5", "-PT1S", "1.5", "1e3", "1M", "P1M", "P", "1h30", "1s1h", "s", "9007199254740992"])(
  "%j is not a positive duration",
  (text) => expect(() => duration(text)).toThrow("a duration such as 30s"),
);

test("the units of a size are powers of 1024", () => {
  expect(["7", "2k", "1.5MiB", "1 GB"].map(parseSize)).toEqual([7, 2048, 1.5 * 2 ** 20, 2 ** 30]);
  for (const text of ["", "k", "-1", "1x", "1,5M", "9999999T"]) expect(parseSize(text)).toBeUndefined();
});
