import { describe, expect, test } from "vitest";
import { levelReasons } from "../levels.ts";
import { parseSchema } from "../parse.ts";
import { rulesOf, schemaOf } from "../testing.ts";
import { COMPATIBILITY_LEVELS, type ParsedSchema, type SchemaSource } from "../types.ts";

const avro = (schema: unknown, references = {}): ParsedSchema => schemaOf("AVRO", JSON.stringify(schema), references);
const record = (...fields: object[]): object => ({ type: "record", name: "R", fields });
const sourceOf = (schema: object): SchemaSource => ({ type: "AVRO", text: JSON.stringify(schema), dependencies: [] });
const decimal = { logicalType: "decimal", precision: 30, scale: 2 };

test("the canonical form is Java's, and names a reference's types without defining them", () => {
  const text = `{ "fields": [{ "default": 9223372036854775807, "type": { "type": "long" }, "name": "id" },
    { "name": "user", "type": "shop.User", "z": 1, "a": 2 }], "name": "shop.Order", "doc": "An order", "type": "record" }`;
  const schema = schemaOf("AVRO", text, { "shop.User": { type: "record", name: "shop.User", fields: [] } });
  expect(schema.canonical()).toBe(
    '{"type":"record","name":"Order","namespace":"shop","doc":"An order","fields":[' +
      '{"name":"id","type":"long","default":9223372036854775807},{"name":"user","type":"User","z":1,"a":2}]}',
  );
  expect(schema.normalized()).toContain('{"name":"user","type":"shop.User","a":2,"z":1}');
});

test.each<[unknown, string]>([
  [record({ name: "a", type: "strng" }), '/fields/0/type: unknown type "strng"'],
  [record({ name: "a", type: "int" }, { name: "a", type: "int" }), '/fields/1: R already has a field "a"'],
  [record({ name: "a-b", type: "int" }), "record R: invalid field name: a-b"],
  [
    record({ name: "a", type: "string", default: null }),
    "field R.a: it has the default null, which is not a valid string",
  ],
  [record({ name: "a", type: ["int", "int"] }), "field R.a: the union has int twice"],
  [{ type: "enum", name: "E", symbols: ["A"], default: "B" }, "enum E: invalid"],
  [{ type: "fixed", name: "F", size: -1 }, "/size: expected a number of bytes"],
  [{ type: "array" }, "/items: expected a type's name"],
])("rejects an invalid schema and names the place (%#)", (schema, message) => {
  expect(() => avro(schema)).toThrow(message);
});

test("a schema that another registry accepted can be used although it is not valid", () => {
  const source = sourceOf({ ...record({ name: "a", type: "int", default: null }), namespace: "my-server.db" });
  expect(parseSchema(source, "stored").decode(Buffer.from([2]))).toBe('{"a":1}');
});

test("an invalid default stands in for no value", () => {
  const loose = (...fields: object[]): ParsedSchema => parseSchema(sourceOf(record(...fields)), "new");
  const a = { name: "a", type: "string", default: null };
  expect(rulesOf(loose(a, { name: "b", type: "int", default: 0 }), loose(a))).toBe("");
  expect(rulesOf(loose(a), loose())).toBe("READER_FIELD_MISSING_DEFAULT_VALUE");
  expect(rulesOf(loose({ name: "a", type: "R", default: {} }), loose())).toBe("READER_FIELD_MISSING_DEFAULT_VALUE");
  expect(loose(a).encode('{"a":"x"}').toString("hex")).toBe("0278");
  expect(() => loose(a).encode("{}")).toThrow("/a: the field is missing, and has the default null, which is not");
});

test("a schema may have comments, and an error after one has its place", () => {
  const text = '/* "[ */ {"type": "string", // x\r\n "url": "a://b/*c*/"} // end';
  expect(schemaOf("AVRO", text).canonical()).toBe('{"type":"string","url":"a://b/*c*/"}');
  expect(() => schemaOf("AVRO", "/* a\n b */ x")).toThrow("line 2, column 7");
  expect(() => schemaOf("AVRO", '"int" /* a')).toThrow("invalid JSON");
});

describe("compatibility", () => {
  const symbols = (...list: string[]): object => ({ type: "enum", name: "E", symbols: list });
  const [a, b] = [
    { name: "a", type: "int" },
    { name: "b", type: "int" },
  ];

  test.each<[string, unknown, unknown]>([
    ["", "int", ["null", "double"]],
    ["", record(a), record({ ...b, aliases: ["a"] })],
    ["", symbols("A", "B"), { ...symbols("A"), default: "A" }],
    ["TYPE_MISMATCH", "long", "int"],
    ["NAME_MISMATCH", record(), { ...record(), name: "S" }],
    ["FIXED_SIZE_MISMATCH", { type: "fixed", name: "F", size: 1 }, { type: "fixed", name: "F", size: 2 }],
    ["MISSING_ENUM_SYMBOLS", symbols("A", "B"), symbols("A")],
    ["MISSING_UNION_BRANCH", ["null", "string"], ["null", "int"]],
    ["READER_FIELD_MISSING_DEFAULT_VALUE", record(a), record(a, b)],
    ["AMBIGUOUS_ALIAS", record(a, b), record({ ...b, aliases: ["a"] })],
  ])("%s: from %j to %j", (rule, writer, reader) => {
    expect(rulesOf(avro(reader), avro(writer))).toBe(rule);
  });

  test("each level checks its directions and its versions", () => {
    const passing = (...versions: object[]): string[] => {
      const earlier = versions.slice(0, -1).map((schema, index) => ({ version: index + 1, source: sourceOf(schema) }));
      return COMPATIBILITY_LEVELS.filter(
        (level) => levelReasons(level, sourceOf(versions.at(-1) ?? {}), earlier).length === 0,
      );
    };
    const optional = { ...b, default: 0 };
    expect(passing(record(a), record(a, b))).toEqual(["NONE", "FORWARD", "FORWARD_TRANSITIVE"]);
    expect(passing(record(a, b), record(a))).toEqual(["NONE", "BACKWARD", "BACKWARD_TRANSITIVE"]);
    expect(passing(record(a), record(a, optional), record(a, b))).toEqual([
      "NONE",
      "BACKWARD",
      "FORWARD",
      "FORWARD_TRANSITIVE",
      "FULL",
    ]);
    expect(
      levelReasons("BACKWARD", { type: "JSON", text: "{}", dependencies: [] }, [
        { version: 3, source: sourceOf(record()) },
      ]),
    ).toEqual(["SCHEMA_TYPE_CHANGED: version 3 is AVRO, and the new schema is JSON"]);
  });
});

describe("records", () => {
  test.each<[unknown, string, string]>([
    ["long", "-9223372036854775808", "ffffffffffffffffff01"],
    [{ type: "enum", name: "E", symbols: ["toString"] }, '"toString"', "00"],
    ["float", "0.1", "cdcccc3d"],
    ["double", '"NaN"', "000000000000f87f"],
    ["bytes", '"AP8="', "00ff"],
    [{ type: "bytes", ...decimal }, '"-1.28"', "0280"],
    [{ type: "bytes", ...decimal }, '"1.28"', "040080"],
    [{ type: "fixed", name: "F", size: 4, ...decimal }, '"-0.01"', "ffffffff"],
    [["null", "string"], '"é"', "0204c3a9"],
    [["int", "long"], '{"long":1}', "0202"],
    [{ type: "map", values: "bytes" }, '{"__proto__":"AA=="}', "02125f5f70726f746f5f5f020000"],
  ])("%j: %s", (type, json, hex) => {
    expect(avro(type).encode(json).toString("hex")).toBe(hex);
    expect(avro(type).decode(Buffer.from(hex, "hex"))).toBe(json);
  });

  test.each<[unknown, string, string]>([
    [["null", "double", "long"], "9007199254740993", '{"long":9007199254740993}'],
    [["double", "long"], "1152921504606847000", '{"long":1152921504606847000}'],
    [["float", "double"], "0.1234567890123", '{"double":0.1234567890123}'],
    [["float", "double"], "0.12345678901234567890123", '{"double":0.12345678901234568}'],
    [["float", "double"], "0.1", '{"float":0.1}'],
    [["float", "double"], '{"float":0.1234567890123}', '{"float":0.12345679}'],
    [["double", { type: "bytes", ...decimal }], "12345678901234567.89", '{"bytes":"12345678901234567.89"}'],
    [
      [record({ name: "a", type: "float" }), { type: "map", values: "double" }],
      '{"a":0.1234567890123}',
      '{"map":{"a":0.1234567890123}}',
    ],
    ["double", "1152921504606847000", "1152921504606847000"],
  ])("%j rounds %s as little as it can", (type, json, printed) => {
    expect(avro(type).decode(avro(type).encode(json))).toBe(printed);
  });

  test("input may leave out defaults, and name a union's branch or not", () => {
    const schema = avro(
      record(
        { name: "a", type: ["null", "int"] },
        { name: "b", type: ["int", "string"] },
        { name: "c", type: "bytes", default: "\u00ff" },
      ),
    );
    expect(schema.decode(schema.encode('{"a":{"int":1},"b":"x"}'))).toBe('{"a":1,"b":{"string":"x"},"c":"/w=="}');
  });

  test.each<[unknown, string, string]>([
    [record({ name: "a", type: ["null", "int"] }), '{"a":2147483648}', "/a: expected a whole number of 32 bits"],
    [record({ name: "a", type: "int" }), "{}", "/a: the field is missing"],
    [record(), '{"b":1}', 'R has no field "b"'],
    [{ type: "bytes", ...decimal }, "1.234", "28 digits before the point and 2 after it"],
    [
      record({ name: "a", type: ["null", "double"] }),
      '{"a":9007199254740993}',
      "/a: expected a number that a double can",
    ],
    ["float", "1e-60", "expected a number that a float can hold"],
    [{ type: "map", values: "int" }, '{"\\ud800":1}', "expected a string"],
    ["bytes", '"not base64"', "expected bytes in base64"],
  ])("rejects input that would lose something (%#)", (type, json, message) => {
    expect(() => avro(type).encode(json)).toThrow(message);
  });

  test.each<[unknown, string, string]>([
    [record({ name: "a", type: "string" }), "1061", "/a: the record ends early"],
    ["int", "0200", "followed by 1 byte"],
    [["null"], "04", "no union branch number 2"],
    [{ type: "array", items: "null" }, "feffffffff0f", "more than 1000000 values"],
    [record({ name: "a", type: "R" }), "", "nested more than 100 levels"],
  ])("rejects bytes that do not fit (%#)", (type, hex, message) => {
    expect(() => avro(type).decode(Buffer.from(hex, "hex"))).toThrow(message);
  });
});

test("names every field that does not fit", () => {
  const user = { type: "record", name: "User", fields: [{ name: "name", type: "string" }] };
  const schema = avro(record({ name: "id", type: "int" }, { name: "user", type: ["null", user] }));
  expect(() => schema.encode('{"id":"x","user":{"nam":1}}')).toThrow(/^\/id: .*; \/user: .*"nam"; \/user\/name: /);
});
