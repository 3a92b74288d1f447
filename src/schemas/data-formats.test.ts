import { buffer } from "node:stream/consumers";
import avsc from "avsc";
import { expect, test } from "vitest";
import { avroContainer } from "../../test/support/schemas/avro-container.ts";
import { inlineSchemaWork } from "../../test/support/registry/schemas.ts";
import { applyFilters, parseFilters } from "../admin/record-filter.ts";
import { formatter } from "../cli/records/output-format.ts";
import { decoderFor, encodeAs } from "./data-formats.ts";
import { parseSchema } from "./parse.ts";
import { framed } from "./record-decoder.ts";
import { openSchemaFile } from "./schema-file.ts";
import { withDates } from "./times.ts";

const open = (name, text, message, imports = {}) =>
  openSchemaFile(
    { name, text, message, readImport: (path) => imports[path], readOthers: () => imports },
    inlineSchemaWork(),
  );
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

const hex = (digits) => Buffer.from(digits.replaceAll(" ", ""), "hex");
const UUID = "123e4567-e89b-12d3-a456-426614174000";

test.each([
  ["gbk", ' "中"\n', "2022d6d0220a", "😀"],
  ["latin1", " é\x80", "20e980", "中"],
  ["uuid16", UUID, UUID.replaceAll("-", ""), "123"],
])("%s is read and written exactly", async (format, text, digits, misfit) => {
  expect(await encodeAs(format, text)).toEqual({ value: hex(digits) });
  expect(await read(format, hex(digits))).toMatchObject({ text });
  expect(await encodeAs(format, misfit)).toHaveProperty("problem");
});

test("a filter finds the fields of JSON in GBK, and half a character is a problem", async () => {
  expect((await written("gbk", { city: "上海" })).matches("value.city=上海")).toBe(true);
  expect(await read("gbk", hex("d6"))).toHaveProperty("problem");
});

test("an Avro UUID of 16 bytes is written, shown and found as text, and stays Base64 for scripts", async () => {
  const id = { type: "fixed", name: "Id", size: 16, logicalType: "uuid" };
  const decoded = await written(await avro(record({ id })), { id: UUID });
  const printed = (readable) =>
    formatter({ template: "%s", readable }, { get: () => decoded })({ value: hex("00") }).join("");
  expect([false, true].map(printed)).toEqual(['{"id":"Ej5FZ+ibEtOkVkJmFBdAAA=="}', `{"id":"${UUID}"}`]);
  expect([`value.id=${UUID}`, "value.id=Ej5FZ+ibEtOkVkJmFBdAAA=="].map(decoded.matches)).toEqual([true, true]);
});

test.each([
  [{ precision: "10" }, 'precision "10" is in quotes'],
  [{ scale: "2" }, 'scale "2" is in quotes'],
  [{ scale: 11 }, "a scale from 0 to the precision"],
])("a decimal with %o says why it is not read as one", async (change, reason) => {
  const format = await avro(record({ n: { ...DECIMAL, ...change } }));
  expect((await read(format, hex("0404ce"))).schemaFlaw).toMatch(new RegExp(`^/n: .*${reason}`));
  expect((await encodeAs(format, '{"n":"12.30"}')).problem).toContain(reason);
});

test.each([
  [{ type: { ...DECIMAL, precision: "10" } }, "is in quotes"],
  [DECIMAL, "is on the field"],
  [{ ...DECIMAL, type: ["null", "bytes"] }, "is on the field"],
])("the field %j takes Base64, but not digits that happen to be Base64", async (field, reason) => {
  const format = await avro({ type: "record", name: "R", fields: [{ name: "n", ...field }] });
  expect((await written(format, { n: "BM4=" })).schemaFlaw).toContain(reason);
  expect((await encodeAs(format, '{"n":"1230"}')).problem).toContain(reason);
});

test("the format uuid reads 16 bytes unless they are text", async () => {
  expect(await read("uuid", hex(UUID.replaceAll("-", "")))).toMatchObject({ text: UUID, framing: "uuid16" });
  for (const text of ["ORDER-0000012345", "订单-000012345"]) {
    expect((await read("uuid", Buffer.from(text))).problem).toContain("the data has 16 bytes");
  }
});

test("text that the format gbk would write differently says so", async () => {
  const framings = await Promise.all(["80d6d0", "a2e3", "9439fc36"].map((digits) => read("gbk", hex(digits))));
  expect(framings.map(({ text, framing }) => [text, framing])).toEqual([
    ["€中", undefined],
    ["€", "gb18030"],
    ["😀", "gb18030"],
  ]);
});

test("a filter on a field looks at each value of a container", async () => {
  const type = record({ n: "int" });
  const { matches } = await read(await avro("null"), avroContainer(type, [[2, hex("02 04")]], "null"));
  expect(["value.n=2", "value.n=3", "value[0].n=1", "value[0].n=2"].map(matches)).toEqual([true, false, true, false]);
});

test("Protobuf keeps the sign of a zero", async () => {
  const format = await open("m.proto", `syntax = "proto3"; message M { double d = 1; float f = 2; int32 n = 3; }`);
  const bytes = hex("09 0000000000000080 15 00000080 1801");
  const { json } = await read(format, bytes);
  expect(json).toBe('{"d":-0.0,"f":-0.0,"n":1}');
  expect(await encodeAs(format, json)).toEqual({ value: bytes });
});

test("Avro files may use each other's types, and must agree on them", async () => {
  const file = (name, fields) => ({
    name: `${name}.avsc`,
    text: JSON.stringify({ ...record(fields), name, namespace: "shop" }),
  });
  const openWith = (...others) => open("A.avsc", file("A", { b: "shop.B" }).text, undefined, others);
  const [b, c, broken] = [file("B", { c: "C" }), file("C", { a: ["null", "A"] }), { name: "x.avsc", text: "{" }];
  const value = { b: { c: { a: null } } };
  expect((await written(await openWith(broken, c, b, c), value)).json).toBe(JSON.stringify(value));
  await expect(openWith(b, broken)).rejects.toThrow(/unknown type "shop.C".* beside this one. x.avsc cannot be read/);
  await expect(openWith(b, c, file("C", {}))).rejects.toThrow(/C.avsc.* already defined/);
});

test("a single object is read only with its own schema, and bare data may start like one", async () => {
  const single = hex("c301 c70345637248018f 0241");
  expect(await read(await avro("string"), single)).toMatchObject({ json: '"A"', framing: "single-object" });
  expect((await read(await avro("int"), single)).problem).toContain("single object of another schema");
  const bare = await written(await avro(record({ n: "int", s: "string" })), { n: -98, s: "long enough" });
  expect(bare.json).toBe('{"n":-98,"s":"long enough"}');
});

const LONG_NAME = "n".repeat(20_000);

test.each([
  ["field names", record({ [LONG_NAME]: "boolean" })],
  ["symbols", { type: "enum", name: "E", symbols: [LONG_NAME] }],
  ["type names", [{ ...record({}), name: LONG_NAME }, record({})]],
])("a small container cannot fill the memory with %s", async (_, schema) => {
  const container = avroContainer(schema, [[400_000, Buffer.alloc(400_000)]], "deflate");
  expect((await read(await avro("int"), container)).problem).toContain("names in the record's JSON exceed 64 MiB");
});

test("a container that avsc wrote is read with its own schema", async () => {
  const encoder = new avsc.streams.BlockEncoder(record({ n: "int" }), { codec: "deflate", blockSize: 8 });
  const values = Array.from({ length: 20 }, (_, n) => ({ n }));
  for (const value of values) encoder.write(value);
  expect((await read(await avro("int"), await buffer(encoder.end()))).json).toBe(JSON.stringify(values));
});

test.each(["null", "deflate", "snappy", "zstandard"])("a %s container is read within its limit", async (codec) => {
  const format = await avro("int");
  const whole = avroContainer("bytes", [[1, hex("0241")]], codec);
  expect(await read(format, whole)).toMatchObject({ json: '"QQ=="', framing: "container" });
  const large = [1, Buffer.alloc(3 << 20)];
  expect((await read(format, avroContainer("int", [large, large], codec))).problem).toContain("exceeds 4 MiB");
  for (let end = 4; end < whole.length; end++) {
    const { problem, json } = await read(format, whole.subarray(0, end));
    expect(problem ?? json).toMatch(/^Avro container: |^\[\]$/);
  }
});

test.each([
  ["a string for a number", "0a06 383030383031", {}, "M #1"],
  ["a nested field", "1204 0801 7801", { m: { n: 1, es: [], by: {} } }, "M #15"],
  ["a closed enum's value in a list", "1a03 010901", { es: ["B", "B"] }, "M #3"],
  ["a closed enum's value in a map", "2204 0801 1009", {}, "M #4"],
  ["a field in an Any", "2a09 0a022f4e 1203 0a0141", { any: { "@type": "/N" } }, "N #1"],
  ["a field in a group", "33 0a0141 0802 34", { g: { n: 2 } }, "M.G #1"],
  ["an extension", "4a0141", {}, "M #9"],
])("Protobuf leaves out and names %s that does not fit", async (_, digits, known, field) => {
  const format = await open(
    "m.proto",
    `syntax = "proto2"; import "google/protobuf/any.proto"; enum E { A = 0; B = 1; }
     message M { optional int32 n = 1; optional M m = 2; repeated E es = 3; map<int32, E> by = 4;
       optional google.protobuf.Any any = 5; optional group G = 6 { optional int32 n = 1; } extensions 9; }
     message N { optional int32 n = 1; } extend M { optional int32 x = 9; }`,
  );
  const { json, unknownFields } = await read(format, hex(digits));
  expect([JSON.parse(json), unknownFields]).toEqual([{ es: [], by: {}, ...known }, [field]]);
});

test("Protobuf names the proto2 strings that are not UTF-8, and proto3 refuses them", async () => {
  const proto2 = await open(
    "m.proto",
    `syntax = "proto2"; message M { optional string s = 1; repeated string list = 2; optional bytes b = 3; }`,
  );
  const { json, nonUtf8Fields } = await read(proto2, hex("0a02 41ff 1201 42 1201 fe 1a01 ff"));
  expect(JSON.parse(json)).toEqual({ s: "A\ufffd", list: ["B", "\ufffd"], b: "/w==" });
  expect(nonUtf8Fields).toEqual(["M #1", "M #2"]);
  expect((await read(proto2, hex("0a03 efbfbd 1a01 ff"))).nonUtf8Fields).toBeUndefined();
  const proto3 = await open("m.proto", `syntax = "proto3"; message M { string s = 1; }`);
  expect((await read(proto3, hex("0a02 41ff"))).problem).toBeDefined();
});
