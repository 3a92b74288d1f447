import { create, toBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { describe, expect, test } from "vitest";
import { parseSchema } from "./parse.ts";
import { resolveReferences } from "./references.ts";
import { rulesOf, schemaOf } from "./testing.ts";
import type { SchemaType } from "./types.ts";

const record = (name: string, ...types: string[]): string =>
  `{"type":"record","name":"${name}","fields":[${types.map((type, at) => `{"name":"f${at}","type":${type}}`).join()}]}`;
const OPTIONS = `package p; import "google/protobuf/descriptor.proto";
  message Range { optional int32 min = 1; optional int32 max = 2; }
  extend google.protobuf.FieldOptions { optional Range range = 50001; optional string tag = 50002; }`;
const TEXTS: Record<SchemaType, (part: string) => string> = {
  AVRO: (part) => record("R", part),
  JSON: (part) => `{${part}}`,
  PROTOBUF: (part) => `${OPTIONS} message A { optional float a = 1 [${part}]; }`,
};

test.each<[SchemaType, string, string, boolean]>([
  ["AVRO", '"double","default":0.00', '"double","default":0.0', true],
  ["AVRO", '"double","default":0.0001', '"double","default":1.0E-4', true],
  ["AVRO", '"double","default":"1.5"', '"double","default":1.5', true],
  ["AVRO", '"int","a":{"x":1,"y":1.10},"b":2', '"int","b":2,"a":{"y":1.1,"x":1}', true],
  ["AVRO", '"int","aliases":["x","y"]', '"int","aliases":["y","x"]', true],
  ["AVRO", '"long","default":9007199254740993', '"long","default":9007199254740992', false],
  ["AVRO", '"int","doc":"a"', '"int"', false],
  ["JSON", '"minimum":1e2', '"minimum":1E+2', true],
  ["JSON", '"minimum":0.0000001', '"minimum":1E-7', true],
  ["JSON", '"minimum":9007199254740993', '"minimum":9007199254740992', false],
  ["PROTOBUF", "(range).min = 1, (range).max = 2", "(p.range) = { max: 2, min: 1 }", true],
  ["PROTOBUF", "(tag) = 'x', deprecated = true", 'deprecated = true, (.p.tag) = "x"', true],
  ["PROTOBUF", `(undeclared) = 'a"b'`, String.raw`(undeclared) = "a\"b"`, true],
  ["PROTOBUF", "default = 1.0", "default = 1", true],
  ["PROTOBUF", '(tag) = "x"', '(tag) = "y"', false],
  ["PROTOBUF", "(undeclared) = 1", "(undeclared) = 2", false],
])("%s: %s and %s are the same: %s", (type, a, b, isSame) => {
  for (const isNormalized of [false, true]) {
    const [first, second] = [a, b].map((part) =>
      schemaOf(type, TEXTS[type](part)).identity({ isNormalized, isReduced: true }),
    );
    expect(first === second).toBe(isSame);
  }
});

test.each<[SchemaType, string, string]>([
  ["AVRO", record("R", '"double","default":0'), record("R", '"double","default":0.0')],
  [
    "AVRO",
    record("R", '{"type":"array","items":["float","null"]},"default":[0.1]'),
    record("R", '{"type":"array","items":["float","null"]},"default":[0.10000000149011612]'),
  ],
  ["PROTOBUF", "enum E { B = 1; A = 0; }", "enum E { A = 0; B = 1; }"],
])("%s: %s and %s are the same only with normalization", (type, a, b) => {
  const identities = (isNormalized: boolean): number =>
    new Set([a, b].map((text) => schemaOf(type, text).identity({ isNormalized, isReduced: false }))).size;
  expect([identities(false), identities(true)]).toEqual([2, 1]);
});

test("a Protobuf import finds its reference by another spelling of the path", () => {
  const schema = schemaOf("PROTOBUF", 'import "./b.proto"; message A { optional B b = 1; }', {
    "b.proto": "message B {}",
  });
  expect(schema.canonical()).toContain('import "b.proto";');
});

describe("Avro references", () => {
  const address = record("Address", '"string"');

  test("a type may be reached along several ways, and before its definition", () => {
    const references = { Address: address, "address.avsc": address, Home: record("Home", address) };
    const schema = schemaOf("AVRO", record("R", '"Home"', '"Late"', address, record("Late")), references);
    expect(schema.canonical()).toBe(record("R", '"Home"', record("Late"), '"Address"', '"Late"'));
    expect(schema.formatted("resolved")).toBe(record("R", references.Home, record("Late"), '"Address"', '"Late"'));
  });

  test("a name can't have two meanings", () => {
    expect(() => schemaOf("AVRO", record("R", record("Address", '"int"')), { address })).toThrow(
      "Address is already defined",
    );
  });
});

describe("JSON Schema references", () => {
  const string = { type: "string" };
  const target = {
    $id: "https://example.com/s/t.json",
    ...string,
    definitions: { "a b": string, "A<B/C>": string, n: { $anchor: "top", ...string } },
  };

  test.each([
    ["./t.json", "t.json"],
    ["t.json", "./t.json"],
    ["t.json#", "t.json#"],
    ["t.json#/definitions/a%20b", "t.json"],
    ["t.json#/definitions/a b", "t.json#/definitions/a b"],
    ["t.json#/definitions/A%3CB~1C%3E", "t.json"],
    ["t.json#top", "t.json"],
    ["https://example.com/s/t.json", "other"],
    ["t.json", "other", "https://example.com/s/main.json"],
    ["t.json", "t.json", "urn:example:main"],
    ["urn:example:t", "urn:example:t"],
  ])("%s finds the reference %s", ($ref, name, $id = "main.json") => {
    const schema = schemaOf("JSON", { $id, items: { $ref } }, { [name]: target });
    expect(schema.encode('["a"]').toString()).toBe('["a"]');
    expect(() => schema.encode("[1]")).toThrow("string");
  });

  test("a subschema with an $id may be written out twice", () => {
    expect(() => schemaOf("JSON", { properties: { a: target, b: target } }).encode('{"b":1}')).toThrow("string");
  });

  test("a name is relative to the schema that uses it", async () => {
    const to = (name: string, subject: string) => ({ name, subject, version: 1 });
    const uses = (subject: string) => ({ text: '{"$ref":"id.json"}', references: [to("id.json", subject)] });
    const dependencies = await resolveReferences("JSON", [to("a/x.json", "a"), to("b/x.json", "b")], ({ subject }) =>
      subject.length > 1
        ? { text: `{"type":"${subject}"}`, references: [] }
        : uses(subject === "a" ? "string" : "integer"),
    );
    const text = '{"items":[{"$ref":"a/x.json"},{"$ref":"b/x.json"}]}';
    const schema = parseSchema({ type: "JSON", text, dependencies });
    expect(schema.encode('["a",1]').toString()).toBe('["a",1]');
    expect(() => schema.encode('["a","b"]')).toThrow("integer");
  });
});

test.each([
  ["(?i)^[a-c_-]x\\d$", "BX1", "DX1"],
  ["^a(?i:b)c$", "aBc", "aBC"],
  ["\\A\\p{Alpha}++[\\p{Digit}]\\z", "ab1", "a11"],
  ["(?s)^\\Qa.\\E.$", "a.\n", "ab\n"],
])("Java's pattern %s", (pattern, good, bad) => {
  const schema = schemaOf("JSON", { pattern });
  expect(schema.encode(JSON.stringify(good)).toString()).toBe(JSON.stringify(good));
  expect(() => schema.encode(JSON.stringify(bad))).toThrow("pattern");
});

test("a float's default may be in quotes", () => {
  const schema = schemaOf("AVRO", record("R", '"float","default":"1.5"'));
  expect(rulesOf(schema, schemaOf("AVRO", record("R")))).toBe("");
  expect(schema.decode(schema.encode("{}"))).toBe('{"f0":1.5}');
});

describe("files", () => {
  test.each(["\r", "\r\n"])("a comment ends at %j", (end) => {
    expect(schemaOf("PROTOBUF", `\ufeff// note${end}message A {}${end}\x1a`).canonical()).toContain("message A {}");
    expect(schemaOf("AVRO", `// note${end}"int"`).canonical()).toBe('"int"');
  });

  test.each([
    ["// to do", "the schema is empty"],
    ['syntax = "proto3"; package a;', "the schema is empty"],
    ['syntax = "proto3"; option java_package = "a"; // An order. message Order { int32 id = 1; }', "inside a comment"],
  ])("%s is not an empty schema", (text, message) => {
    expect(() => schemaOf("PROTOBUF", text)).toThrow(message);
  });

  test.each([
    'option java_package = "a"; /* message Old { } */',
    'import "google/protobuf/any.proto"; // message Old {}\n',
  ])("%j may have its messages commented out", (text) =>
    expect(schemaOf("PROTOBUF", text).canonical()).not.toContain("Old"),
  );
});

test("a descriptor may have relative type names, as Java's has", () => {
  const field = [{ name: "b", number: 1, typeName: "B" }];
  const file = create(FileDescriptorProtoSchema, {
    package: "p",
    syntax: "proto3",
    messageType: [{ name: "A", field }, { name: "B" }],
  });
  const base64 = Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString("base64");
  const text = 'syntax = "proto3"; package p; message A { B b = 1; } message B {}';
  expect(schemaOf("PROTOBUF", base64).canonical()).toBe(schemaOf("PROTOBUF", text).canonical());
});

test.each(["optional", "repeated"])("an unknown Any in an %s extension hides only itself", (label) => {
  const schema = schemaOf(
    "PROTOBUF",
    `import "google/protobuf/any.proto"; message A { optional int32 a = 1; ` +
      `extensions 5; } extend A { ${label} google.protobuf.Any x = 5; }`,
  );
  const any = { "@type": "t/U", base64: "CAE=" };
  expect(JSON.parse(schema.decode(Buffer.from("0008072a090a03742f5512020801", "hex")))).toEqual({
    a: 7,
    "[x]": label === "repeated" ? [any] : any,
  });
});

test("an Any that can't be unpacked hides only itself", () => {
  const text = (any: string): string => `syntax = "proto3"; import "google/protobuf/any.proto";
    message Raw { string url = 1; bytes value = 2; }
    message Event { string id = 1; repeated ${any} list = 2; map<string, ${any}> named = 3; }`;
  const [raw, schema] = [schemaOf("PROTOBUF", text("Raw")), schemaOf("PROTOBUF", text("google.protobuf.Any"))];
  const encoded = (event: object): Buffer => raw.encode(JSON.stringify(event), "Event");
  const unknown = { url: "x/shop.Order", value: "CAE=" };
  const inner = encoded({ id: "in", named: { a: unknown } }).subarray(2);
  const list = [{ url: "x/Event", value: inner.toString("base64") }, { url: "x/Event", value: "Cn8=" }, {}];
  expect(JSON.parse(schema.decode(encoded({ id: "out", list })))).toEqual({
    id: "out",
    named: {},
    list: [
      { "@type": "x/Event", id: "in", list: [], named: { a: { "@type": "x/shop.Order", base64: "CAE=" } } },
      { "@type": "x/Event", base64: "Cn8=" },
      {},
    ],
  });
});
