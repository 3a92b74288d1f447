import { expect, test } from "vitest";
import { inlineSchemaWork } from "../../test/support/registry/schemas.ts";
import { applyFilters, parseFilters } from "../admin/record-filter.ts";
import { decoderFor, encodeAs } from "./data-formats.ts";
import { parseSchema } from "./parse.ts";
import { framed } from "./record-decoder.ts";
import { openSchemaFile } from "./schema-file.ts";
import { withDates } from "./times.ts";

const open = (name, text, message, imports = {}) =>
  openSchemaFile({ name, text, message, readImport: (path) => imports[path] }, inlineSchemaWork());
const avro = (type) => open("a.avsc", JSON.stringify(type));
const time = (logicalType) => ({ type: logicalType === "date" ? "int" : "long", logicalType });
const record = (fields) => ({
  type: "record",
  name: "R",
  fields: Object.entries(fields).map(([name, type]) => ({ name, type })),
});
const DECIMAL = { type: "bytes", logicalType: "decimal", precision: 10, scale: 2 };

async function read(format, value) {
  const [decoder, stored] = [decoderFor({ value: format }), { key: null, value, headers: [] }];
  await decoder.decode([stored]);
  return { ...decoder.get(value), matches: (filter) => applyFilters(parseFilters([filter]), stored, decoder) };
}

const written = async (format, value) => read(format, (await encodeAs(format, JSON.stringify(value))).value);

test.each([
  ["date", "1969-12-31", "-1"],
  ["timestamp-millis", "2026-12-31T13:30:05.120Z", "1798723805120"],
  ["timestamp-micros", "1969-12-31T23:59:59.999999Z", "-1"],
  ["timestamp-nanos", "2026-12-31T13:30:05.000000001Z", "1798723805000000001"],
  ["local-timestamp-millis", "2026-12-31T13:30:05.000", "1798723805000"],
])("a %s is written, shown and found as %s", async (type, text, number) => {
  const decoded = await written(await avro(record({ at: ["null", time(type)] })), { at: text });
  expect([decoded.json, withDates(decoded)]).toEqual([`{"at":${number}}`, `{"at":"${text}"}`]);
  expect([`value.at=${text}`, `value.at=${number}`, `value.at>${text}`].map(decoded.matches)).toEqual([
    true,
    true,
    false,
  ]);
});

test.each([
  ["date", "2026-02-30"],
  ["date", "2026-02-03T04:00"],
  ["timestamp-millis", "2026-12-31T13:30:05.0001Z"],
  ["timestamp-micros", "1798723805120"],
  ["timestamp-micros", "2026-12-31 21:30"],
  ["local-timestamp-millis", "2026-12-31T13:30:05+08:00"],
])("a %s refuses %s", async (type, text) => {
  expect((await encodeAs(await avro(time(type)), `"${text}"`)).problem).toContain(`or a ${type} such as`);
});

test("a union keeps a string as a string, and a time beyond the calendar stays a number", async () => {
  const format = await avro({ type: "array", items: [time("date"), "string"] });
  expect(withDates(await written(format, ["2026-01-31", 1, 2147483647]))).toBe(
    '[{"string":"2026-01-31"},{"int":"1970-01-02"},{"int":2147483647}]',
  );
});

test("a filter takes epoch milliseconds as an instant, whatever the field's unit", async () => {
  const { matches } = await written(await avro(record({ at: time("timestamp-micros") })), { at: 1769860800000000 });
  const filters = ["value.at=1769860800000", "value.at=1769860800000000", "value.at>=1800000000000"];
  expect(filters.map(matches)).toEqual([true, true, false]);
});

test("a filter compares a decimal by value, and a string as text", async () => {
  const proto =
    'syntax = "proto3"; import "confluent/type/decimal.proto"; message M { confluent.type.Decimal n = 1; string s = 2; }';
  for (const format of [await avro(record({ n: DECIMAL, s: "string" })), await open("m.proto", proto)]) {
    const { matches } = await written(format, { n: "100.00", s: "100.00" });
    expect(["value.n=100", "value.n!=100", "value.n~.00", "value.s=100"].map(matches)).toEqual([
      true,
      false,
      true,
      false,
    ]);
  }
});

test("a schema id is not mistaken for the first fields", async () => {
  const format = await avro(record({ a: "int", b: "int", c: "int", d: "int", e: "string" }));
  const json = '{"a":1,"b":2,"c":3,"d":4,"e":"x"}';
  // As a length, this id is that of the data.
  expect(await read(format, framed(12, (await encodeAs(format, json)).value))).toMatchObject({ json });
});

test("a schema file writes no prefix, and reads data with or without one", async () => {
  const text = 'syntax = "proto3"; import "x/n.proto"; message A {} message B { N n = 1; }';
  const imports = { "x/n.proto": 'syntax = "proto3"; message N { int32 i = 1; }' };
  for (const [format, json, bytes, indexes] of [
    [await open("b.proto", text, "B", imports), '{"n":{"i":1}}', [10, 2, 8, 1], [2, 2]],
    [await avro(record({ a: "int", b: "string" })), '{"a":0,"b":"AAAA"}', [0, 8, 65, 65, 65, 65], []],
  ]) {
    expect(await encodeAs(format, json)).toEqual({ value: Buffer.from(bytes) });
    for (const value of [Buffer.from(bytes), framed(7, Buffer.concat([Buffer.from(indexes), Buffer.from(bytes)]))])
      expect(await read(format, value)).toMatchObject({ json });
    for (const value of [Buffer.of(0xff), Buffer.of(0)]) expect(await read(format, value)).toHaveProperty("problem");
  }
  await expect(open("b.proto", text)).rejects.toThrow("b.proto: the imported file x/n.proto is missing");
  await expect(open("b.proto", text, "C", imports)).rejects.toThrow("no message C. It has: A, B");
});

test.each([
  [
    "AVRO",
    record({
      at: time("date"),
      n: DECIMAL,
      u: ["int", "string"],
      next: ["null", "R"],
      all: { type: "array", items: "R" },
    }),
    { at: "2026-01-31", n: "0.00", u: { int: 0 }, next: null, all: [] },
  ],
  [
    "PROTOBUF",
    `syntax = "proto3"; import "google/protobuf/timestamp.proto"; enum E { X = 0; }
     message M { google.protobuf.Timestamp at = 1; repeated E e = 2; M next = 3; oneof o { bool a = 4; bool b = 5; } }`,
    { at: "2026-01-31T12:00:00Z", e: ["X"], a: false },
  ],
  [
    "JSON",
    { type: "object", properties: { n: { type: "integer", minimum: 3 }, e: { enum: ["x"] }, next: { $ref: "#" } } },
    { n: 3, e: "x" },
  ],
])("the example of a recursive %s schema fits it", (type, source, example) => {
  const schema = parseSchema({
    type,
    text: typeof source === "string" ? source : JSON.stringify(source),
    dependencies: [],
  });
  expect(JSON.parse(schema.decode(schema.encode(schema.example())))).toBeTypeOf("object");
  expect(JSON.parse(schema.example())).toEqual(example);
});
