import * as fc from "fast-check";
import { expect, test } from "vitest";
import { jsonChunks, JsonEntries, type Json } from "./json-stream.ts";

const text = (value: Json): string => [...jsonChunks(value)].join("");

test("writes what JSON.stringify writes, apart from the layout", async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      expect(JSON.parse(text(value as Json))).toEqual(JSON.parse(JSON.stringify(value)));
    }),
  );
});

test("keeps every digit of a 64-bit number, in Jackson's layout", () => {
  expect(text({ ids: new Set([2n ** 63n - 1n, -1n]), none: [], omitted: undefined, inner: { empty: {} } })).toBe(
    '{\n  "ids" : [ 9223372036854775807, -1 ],\n  "none" : [ ],\n  "inner" : {\n    "empty" : { }\n  }\n}',
  );
});

test("reads entries only as far as the chunks that are taken", () => {
  let produced = 0;
  function* endless(): Iterable<readonly [string, Json]> {
    for (;;) yield [`key${produced++}`, "value"];
  }
  const [first] = jsonChunks(new JsonEntries(endless()));
  expect(first?.length).toBeLessThan(17 * 1024);
  expect(produced).toBeLessThan(1000);
});
