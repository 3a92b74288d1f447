import * as fc from "fast-check";
import widthOf from "fast-string-width";
import { expect, test } from "vitest";
import { printable } from "../../lib/text/printable.ts";
import { paintFor } from "./color.ts";
import { groupLayout, totalLagLine } from "./group-tables.ts";
import { groupOffsets } from "./groups.ts";
import { journalTime, mergedByTime } from "./merged-lines.ts";
import { fittedTable, paintedTable } from "./table.ts";

const ROW = {
  group: "billing",
  topic: "orders",
  partition: 0,
  committed: 10,
  end: 6510,
  consumerId: "worker-1-0b5a3a38-5e0c-4a55-9e0e-3f1f0c1d2e3f",
  host: "/10.0.0.7",
  clientId: "worker-1",
};

const offsetLines = (row, width) =>
  printable(groupOffsets([row], groupLayout("offsets", width, 1)))
    .trim()
    .split("\n");

test("a narrow terminal loses the least useful columns, and is told so", () => {
  expect(offsetLines(ROW, 80)).toEqual([
    "GROUP    TOPIC   PARTITION  CURRENT-OFFSET  LOG-END-OFFSET  LAG   CLIENT-ID",
    "billing  orders  0          10              6510            6500  worker-1",
    '(without CONSUMER-ID, HOST; "| cat" shows all)',
  ]);
  expect(offsetLines(ROW, 200).at(-1)).toContain(ROW.consumerId);
});

test("the table of offsets fits any names, and keeps the lag", async () => {
  const name = fc.string({ unit: fc.constantFrom("a", "订", "😀", "\u001B", "\n"), minLength: 1, size: "large" });
  await fc.assert(
    fc.property(name, name, name, fc.integer({ min: 40, max: 200 }), (group, topic, clientId, width) => {
      const lines = offsetLines({ ...ROW, group, topic, clientId }, width);
      expect(Math.max(...lines.map((line) => widthOf(line)))).toBeLessThanOrEqual(width);
      expect(lines[1]).toContain(" 6500");
      expect(lines.join("")).not.toContain("\u001B");
    }),
  );
});

test.each([
  [[10, 6500], "6510 on 2 partitions"],
  [[0, { lagMax: 5000 }, 2], "unknown, up to 5002, because it has no offset in 1 partition with records"],
  [[0, 5, undefined], "5 on 2 partitions, and unknown on 1 more"],
  [[undefined], "unknown"],
])("the total of %j is %s", (lags, text) => {
  const rows = lags.map((lag) => (typeof lag === "object" ? lag : { lag, lagMax: lag }));
  expect(totalLagLine("billing", rows)).toBe(`total lag of billing: ${text}`);
});

test("color changes neither a table's layout nor its escapes", () => {
  const paint = (terminal) =>
    paintedTable(["A", "B"], [[{ text: "down\u001B", tone: "bad" }, "x"]], paintFor(terminal)).map(printable);
  expect(paint({ hasColors: () => true })).toEqual(["A          B", "\u001B[31mdown\\u001b\u001B[39m x"]);
  for (const plain of [undefined, { hasColors: () => false }])
    expect(paint(plain)).toEqual(fittedTable(["A", "B"], [["down\u001B", "x"]]));
});

test("merges journals across zones, and keeps the order within each", () => {
  const lines = [
    [1, "2026-11-22T10:00:00.300000+0000 b"],
    [1, "    at b"],
    [1, "2026-11-22T09:00:00.000000+0000 the clock went back"],
    [1, "2026-11-22T10:00:00.900000+0000 d"],
    [2, "2026-11-22T18:00:00.100000+08:00 a"],
    [2, "2026-11-22T18:00:00.500000+08:00 c"],
  ].map(([source, line]) => ({ source, line }));
  expect(mergedByTime(lines, journalTime)).toEqual([4, 0, 1, 2, 5, 3].map((at) => lines[at]));
});
