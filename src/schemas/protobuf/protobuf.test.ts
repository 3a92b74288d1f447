import { fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  file_google_protobuf_descriptor,
  FileDescriptorProtoSchema,
  type FileDescriptorProto,
} from "@bufbuild/protobuf/wkt";
import { describe, expect, test } from "vitest";
import { rulesOf, schemaOf } from "../testing.ts";
import type { ParsedSchema } from "../types.ts";
import { BUILT_IN, WELL_KNOWN } from "./built-in.ts";

const proto = (text: string, references = {}): ParsedSchema =>
  schemaOf("PROTOBUF", /^(syntax|edition)/.test(text) ? text : `syntax = "proto3"; ${text}`, references);
const descriptorOf = (schema: ParsedSchema): FileDescriptorProto =>
  fromBinary(FileDescriptorProtoSchema, Buffer.from(schema.formatted("serialized"), "base64"));
const base64 = (file: FileDescriptorProto): string =>
  Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString("base64");

const ORDER = `syntax = "proto3";
package shop;

import "confluent/meta.proto";
import "confluent/type/decimal.proto";
import public "google/protobuf/timestamp.proto";

option java_package = "com.example";
option optimize_for = CODE_SIZE;

message Order {
  reserved 20 to max;
  reserved "old";

  int64 id = 1 [(confluent.field_meta) = { doc: "the key" tags: "PII" }];
  optional string note = 3 [json_name = "remark"];
  map<string, Line> lines = 2;
  confluent.type.Decimal total = 4;
  google.protobuf.Timestamp at = 5;
  repeated float weights = 8 [packed = false];

  oneof payment {
    bytes token = 6;
    State state = 7;
  }

  message Line {
    uint64 count = 1;
  }
}
enum State {
  option allow_alias = true;
  NEW = 0;
  FRESH = 0 [deprecated = true];
}

service Shop {
  rpc Place (stream Order) returns (Order.Line);
}
`;

const LEGACY = `syntax = "proto2";

message Old {
  optional int64 big = 1 [default = 9223372036854775807];
  optional string text = 2 [default = "a\\"é\\n"];
  optional bytes raw = 3 [default = "\\000\\377"];
  optional double limit = 4 [default = -inf];
  repeated group Item = 5 {
    required int32 id = 6;
  }

  extensions 100 to 199;
}

extend Old {
  optional int32 extra = 100;
}
`;

describe("forms", () => {
  test("the canonical form keeps everything but layout and comments", () => {
    const messy = `\ufeff${ORDER.replaceAll("\n", " // note\r\n\t").replace('"the key"', '"the key", /* x */')}`;
    expect(schemaOf("PROTOBUF", messy).canonical()).toBe(ORDER);
    expect(proto(LEGACY).canonical()).toBe(LEGACY);
  });

  test("the normalized form qualifies names and sorts fields, imports and options", () => {
    const one = proto(
      'package p; import "google/type/date.proto"; import "google/type/money.proto"; message A { A b = 2; int32 a = 1; }',
    );
    const other = proto(
      'package p; import "google/type/money.proto"; import "google/type/date.proto"; message A { int32 a = 1; p.A b = 2; }',
    );
    expect(one.canonical()).not.toBe(other.canonical());
    expect(one.normalized()).toBe(other.normalized());
    expect(one.normalized()).toContain("  int32 a = 1;\n  .p.A b = 2;");
  });

  test.each([
    ORDER,
    LEGACY,
    'edition = "2023"; option features = { field_presence: IMPLICIT }; message A { reserved b; int32 a = 1; }',
  ])("a descriptor gives the same schema as its text (%#)", (text) =>
    expect(schemaOf("PROTOBUF", proto(text).formatted("serialized")).normalized()).toBe(proto(text).normalized()),
  );

  test("a descriptor keeps the indexes of nested messages", () => {
    const file = descriptorOf(proto(ORDER));
    for (const message of file.messageType) message.nestedType = message.nestedType.toReversed();
    const names = file.messageType[0]?.nestedType.map(({ name }) => name);
    expect(names).toEqual(["LinesEntry", "Line"]);
    const again = schemaOf("PROTOBUF", schemaOf("PROTOBUF", base64(file)).canonical());
    expect(descriptorOf(again).messageType[0]?.nestedType.map(({ name }) => name)).toEqual(names);
    expect(rulesOf(again, proto(ORDER))).toBe("");
  });

  test("descriptor.proto itself can be registered", () => {
    const schema = schemaOf("PROTOBUF", base64(file_google_protobuf_descriptor.proto));
    expect(schema.canonical()).toContain("message FileDescriptorSet {");
  });

  test("the built-in imports need no reference", () => {
    const names = [...WELL_KNOWN.keys(), ...BUILT_IN.keys()];
    expect(descriptorOf(proto(names.map((name) => `import "${name}";`).join(" "))).dependency).toEqual(names);
  });
});

test.each<[string, string, Record<string, string>?]>([
  ["message A {\n  int32 a = ;\n}", "line 2: illegal id ';'"],
  ["message A {\n  int32 a = 1;", "line 1, column 30: { is not closed"],
  ["option a = 1\nmessage A {}", "line 1, column 27: expected an option as name = value;"],
  ["message A { B b = 1; }", "field A.b: unknown type B"],
  ["message A { int32 a = 1; int32 b = 1; }", "duplicate id 1 in Type A"],
  ["message A { int32 a = 0; }", "field A.a: the number must be"],
  ["message A { int32 a = 1; reserved 1; }", "field A.a: its name or number is reserved"],
  ["message A { int32 a = 1 [packed = 7]; }", "option packed of A.a"],
  ["enum E { A = 1; }", "enum E: the first value must be 0"],
  ['syntax = "proto4";', "syntax: expected proto2"],
  ['import "missing.proto";', 'import "missing.proto": no reference has this name'],
  ['import "a";', "the imports form a cycle: a -> b -> a", { a: 'import "b";', b: 'import "a";' }],
  ['import "a"; message A { B b = 1; }', "unknown type B", { a: 'import "b";', b: "message B {}" }],
  ["message A { int32 __proto__ = 1; }", "column 38: the name __proto__ is not supported"],
  [`message A { ${"int32 a = 1;".repeat(3001)} }`, "more than 3000 fields"],
  ["message A {".repeat(5000), "nested more than 200 levels deep"],
])("rejects an invalid schema and names the place (%#)", (text, message, references) => {
  expect(() => proto(text, references)).toThrow(message);
});

describe("compatibility", () => {
  const TYPES = "message B {} message C {} enum E { X = 0; }";
  const fields = (body: string): ParsedSchema =>
    proto(`${/required|group/.test(body) ? 'syntax = "proto2";' : ""}message A { ${body} } ${TYPES}`);

  test.each([
    ["", "int32 a = 1;", "int32 a = 1; string b = 2;"],
    ["", "int32 a = 1; string b = 2;", "int32 a = 1;"],
    ["", "int32 a = 1;", "int32 renamed = 1;"],
    ["", "int32 a = 1; uint64 b = 2; E c = 3;", "int64 a = 1; bool b = 2; uint32 c = 3;"],
    ["", "sint32 a = 1; fixed32 b = 2; fixed64 c = 3;", "sint64 a = 1; sfixed32 b = 2; sfixed64 c = 3;"],
    ["", "string a = 1;", "bytes a = 1;"],
    ["", "repeated string a = 1; repeated B b = 2; int32 c = 3;", "string a = 1; B b = 2; repeated int32 c = 3;"],
    ["", "int32 a = 1;", "oneof o { int32 a = 1; string b = 2; }"],
    ["", "oneof o { int32 a = 1; string b = 2; }", "int32 a = 1; string b = 2;"],
    ["", "oneof o { int32 a = 1; }", ""],
    ["", "enum F { Y = 0; Z = 1; } F f = 1;", "enum G { W = 0; } G f = 1;"],
    ["FIELD_SCALAR_KIND_CHANGED", "int32 a = 1;", "sint32 a = 1;"],
    ["FIELD_SCALAR_KIND_CHANGED", "float a = 1;", "double a = 1;"],
    ["FIELD_SCALAR_KIND_CHANGED", "map<string, B> a = 1;", "map<int32, B> a = 1;"],
    ["FIELD_KIND_CHANGED", "B a = 1;", "bytes a = 1;"],
    ["FIELD_KIND_CHANGED", "map<string, B> a = 1;", "repeated B a = 1;"],
    ["FIELD_KIND_CHANGED", "optional group G = 1 {}", "message G {} G g = 1;"],
    ["FIELD_NAMED_TYPE_CHANGED", "B a = 1;", "C a = 1;"],
    ["FIELD_NUMERIC_LABEL_CHANGED", "repeated int32 a = 1;", "int32 a = 1;"],
    ["REQUIRED_FIELD_ADDED", "", "required int32 a = 1;"],
    ["REQUIRED_FIELD_ADDED", "optional string a = 1;", "required string a = 1;"],
    ["REQUIRED_FIELD_REMOVED", "required int32 a = 1;", ""],
    ["ENUM_CONST_REMOVED", "enum F { Y = 0; Z = 1; } required F f = 1;", "enum F { Y = 0; } required F f = 1;"],
    ["ONEOF_FIELD_REMOVED", "oneof o { int32 a = 1; B b = 2; }", "oneof o { int32 a = 1; }"],
    ["MULTIPLE_FIELDS_MOVED_TO_ONEOF", "int32 a = 1; B b = 2;", "oneof o { int32 a = 1; B b = 2; }"],
    ["FIELD_MOVED_TO_EXISTING_ONEOF", "oneof o { int32 a = 1; } B b = 2;", "oneof o { int32 a = 1; B b = 2; }"],
    ["MESSAGE_REMOVED", "message Inner {}", ""],
  ])("%s: from `%s` to `%s`", (rule, writer, reader) => {
    expect(rulesOf(fields(reader), fields(writer))).toBe(rule);
  });

  test("messages may be added and moved, but the package stays", () => {
    expect(rulesOf(proto("message B {} message A {}"), proto("message A {}"))).toBe("");
    expect(rulesOf(proto("package b; message A {}"), proto("package a; message A {}"))).toBe("PACKAGE_CHANGED");
  });

  test("a change inside a reference counts", () => {
    const using = (type: string): ParsedSchema =>
      proto('import "b"; message A { B b = 1; }', { b: `syntax = "proto3"; message B { ${type} x = 1; B next = 2; }` });
    expect(using("string").reasons(using("int32"))).toEqual([
      { rule: "FIELD_SCALAR_KIND_CHANGED", path: "B.x", detail: "field 1 is written as int32 and read as string" },
    ]);
  });
});

describe("records", () => {
  const order = proto(ORDER);

  test("64-bit numbers, decimals and bytes stay exact", () => {
    const line =
      '{"id":-9223372036854775807,"lines":{"a":{"count":18446744073709551615}},' +
      '"total":12345678901234567890.10,"weights":[0.1],"token":"AP8="}';
    expect(JSON.parse(order.decode(order.encode(line)))).toEqual({
      id: "-9223372036854775807",
      lines: { a: { count: "18446744073709551615" } },
      total: "12345678901234567890.10",
      weights: [0.1],
      token: "AP8=",
    });
  });

  const values = proto(`syntax = "proto3";
    import "google/protobuf/any.proto"; import "google/protobuf/struct.proto";
    import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
    message V {
      optional int64 a = 1; optional int32 i = 2; optional bytes y = 3; optional string t = 4; optional double x = 5;
      google.protobuf.Struct s = 6; google.protobuf.Int64Value w = 7; google.protobuf.BytesValue b = 8;
      google.protobuf.Any any = 9; map<int64, uint64> m = 10; google.protobuf.Timestamp at = 11;
    }`);

  test.each<[string, object]>([
    ['{"a":9007199254740993.0}', { a: "9007199254740993" }],
    ['{"w":9.007199254740993e15}', { w: "9007199254740993" }],
    ['{"m":{"1":9007199254740993.0}}', { m: { 1: "9007199254740993" } }],
    ['{"s":{"n":[1700000000000000]}}', { s: { n: [1_700_000_000_000_000] } }],
    ['{"any":{"@type":"x/V","a":9007199254740993.0}}', { any: { a: "9007199254740993" } }],
    [
      '{"any":{"@type":"x/google.protobuf.Int64Value","value":9007199254740993.0}}',
      { any: { value: "9007199254740993" } },
    ],
    ['{"y":"_w","x":"NaN","at":"2024-02-29T00:00:00Z"}', { y: "/w==", x: "NaN", at: "2024-02-29T00:00:00Z" }],
  ])("%s keeps its value", (line, expected) => {
    expect(JSON.parse(values.decode(values.encode(line)))).toMatchObject(expected);
  });

  test.each([
    ['{"a":1.0000000000000000001}', "/a: expected a whole number"],
    ['{"i":"1.0000000000000000001"}', "/i: expected a whole number"],
    ['{"y":"hello world"}', "/y: expected bytes in base64"],
    ['{"any":{"@type":"x/V","b":"hello world"}}', "/any/b: expected bytes in base64"],
    ['{"s":{"n":9007199254740993}}', "/s/n: expected a number that a double can hold"],
    ['{"x":9007199254740993}', "/x: expected a number that a double can hold"],
    ['{"m":{"":1}}', "/m: expected a whole number as the key"],
    ['{"at":"2023-02-30T00:00:00Z"}', "/at: expected a time"],
    ['{"t":1234567890123456}', "V.t"],
  ])("%s is refused with its place", (line, message) => {
    expect(() => values.encode(line)).toThrow(message);
  });

  test("a record starts with the indexes of its message", () => {
    expect(order.encode('{"id":1}').toString("hex")).toBe("000801");
    expect(order.encode('{"count":1}', "Order.Line").toString("hex")).toBe("0400000801");
    expect(order.decode(Buffer.from("0400000801", "hex"))).toBe('{"count":"1"}');
    expect(() => order.decode(Buffer.from("0208", "hex"))).toThrow("no message at index 4");
    expect(() => order.encode("{}", "Nothing")).toThrow("It has: shop.Order, shop.Order.Line");
  });

  test("data that does not fit is rejected", () => {
    expect(() => order.encode('{"idd":1}')).toThrow('"idd" is unknown');
    expect(() => order.encode('{"id":9223372036854775808}')).toThrow("shop.Order.id");
    expect(() => order.decode(Buffer.from("001a7f", "hex"))).toThrow(
      expect.objectContaining({ code: "ERR_SCHEMA_DATA" }),
    );
  });
});
