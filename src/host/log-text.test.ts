import { expect, test } from "vitest";
import { readableLines } from "./log-text.ts";

test("formats a JSON log line", () => {
  expect(readableLines('{"level":40,"time":0,"component":"broker","topic":"t","n":1,"e":"","msg":"hears"}')).toEqual([
    '1970-01-01T00:00:00.000Z WARN  broker: hears topic=t n=1 e=""',
  ]);
});

test("shortens long lists", () => {
  const line = JSON.stringify({ level: 30, time: 0, msg: "m", ids: Array.from({ length: 50 }, (_, id) => id) });
  expect(readableLines(line)[0]).toMatch(/ m ids=\[0, 1, .*, 9, and 40 more\]$/);
});

test.each(["Segmentation fault", '{"a":1}', '{"msg":"m","time":1e99}'])("leaves %s unchanged", (line) => {
  expect(readableLines(line)).toEqual([line]);
});
