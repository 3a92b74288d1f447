import { describe, expect, test } from "vitest";
import { rulesOf, schemaOf } from "../testing.ts";
import type { ParsedSchema } from "../types.ts";

const json = (schema: unknown, references = {}): ParsedSchema => schemaOf("JSON", schema, references);
const [string, integer, number] = [{ type: "string" }, { type: "integer" }, { type: "number" }];
const object = (properties: object, rest = {}): object => ({ type: "object", properties, ...rest });
const closed = (properties: object, rest = {}): object => object(properties, { additionalProperties: false, ...rest });
const array = (rest: object): object => ({ type: "array", ...rest });
const event = (kind: string, rest = {}): object => closed({ kind: { const: kind }, ...rest }, { required: ["kind"] });
const MODERN = { $schema: "https://json-schema.org/draft/2020-12/schema" };
const sealed = (properties: object): object => ({
  ...MODERN,
  allOf: [object(properties)],
  unevaluatedProperties: false,
});

test("the canonical form is compact and exact, and the normalized one is sorted", () => {
  const schema = json('\ufeff{ "type": "integer",\r\n "maximum": 9223372036854775807 }');
  expect(schema.canonical()).toBe('{"type":"integer","maximum":9223372036854775807}');
  expect(schema.normalized()).toBe('{"maximum":9223372036854775807,"type":"integer"}');
});

test.each<[unknown, string]>([
  ['{\n "type": string}', "line 2, column 10: invalid JSON"],
  [object({ a: { type: "text" } }), "#/properties/a/type: expected one or more of"],
  [{ definitions: { a: { minLength: -1 } } }, "#/definitions/a/minLength: expected a count"],
  [{ pattern: "(" }, "#/pattern: expected a regular expression"],
  [{ required: "a" }, "#/required: expected an array of property names"],
  [{ items: { $ref: "other.json" } }, '#/items/$ref: "other.json" is neither in this schema nor in its references'],
  [{ $ref: "#/definitions/a", definitions: { a: { anyOf: [{ $ref: "#" }] } } }, "its references form a cycle"],
  ['{"not":'.repeat(5000), "nested more than 200 levels deep"],
  [{ title: "x".repeat(2 ** 20) }, "the limit is 1 MiB"],
  ["[]", "#: expected a schema"],
])("rejects an invalid schema and names the place (%#)", (schema, message) => {
  expect(() => json(schema)).toThrow(message);
});

test("a reference is found by its name or its $id, also from another reference", () => {
  const references = {
    "id.json": { definitions: { id: integer } },
    "types/user.json": object({ id: { $ref: "id.json#/definitions/id" } }),
    other: { $id: "urn:example:name", ...string },
  };
  const schema = json(object({ user: { $ref: "types/user.json" }, name: { $ref: "urn:example:name" } }), references);
  expect(schema.encode('{"user": {"id": 1}, "name": "a"}').toString()).toBe('{"user":{"id":1},"name":"a"}');
  expect(() => schema.encode('{"user":{"id":"1"}}')).toThrow('/user/id: Instance type "string" is invalid');
  expect(() => schema.encode('{"name":1}')).toThrow("/name: ");
});

test("records keep their digits, and patterns may have needless escapes", () => {
  const schema = json(closed({ id: integer, mail: { pattern: "^[\\w-.]+\\@" } }));
  const line = '{"id":9223372036854775807,"mail":"a-b@c"}';
  expect(schema.decode(schema.encode(line))).toBe(line);
  expect(() => schema.encode('{"mail":"@"}')).toThrow("/mail: ");
  expect(() => schema.encode('{"other":1}')).toThrow('"other"');
  expect(() => schema.decode(Buffer.from("{"))).toThrow("invalid JSON");
});

describe("compatibility", () => {
  /** The rule that refuses the change from the looser schema to the stricter one. The other way is compatible. */
  test.each<[string, unknown, unknown]>([
    ["TYPE_NARROWED", number, integer],
    ["TYPE_NARROWED", { type: ["string", "null"] }, string],
    ["TYPE_NARROWED", { oneOf: [{ type: "null" }, string] }, string],
    ["ENUM_ARRAY_NARROWED", { enum: ["a", "b"] }, { const: "a" }],
    ["ENUM_ADDED", string, { enum: ["a"] }],
    ["MAX_LENGTH_ADDED", string, { ...string, maxLength: 3 }],
    ["MAX_LENGTH_DECREASED", { maxLength: 4 }, { maxLength: 3 }],
    ["MIN_LENGTH_INCREASED", { minLength: 1 }, { minLength: 2 }],
    ["PATTERN_ADDED", string, { ...string, pattern: "a" }],
    ["MAXIMUM_DECREASED", { maximum: 4 }, { maximum: 3 }],
    ["MINIMUM_ADDED", number, { ...number, minimum: 0 }],
    ["EXCLUSIVE_MAXIMUM_ADDED", { maximum: 4 }, { maximum: 4, exclusiveMaximum: true }],
    ["EXCLUSIVE_MINIMUM_INCREASED", { exclusiveMinimum: 1 }, { exclusiveMinimum: 2 }],
    ["MULTIPLE_OF_CHANGED", { multipleOf: 0.01 }, { multipleOf: 0.1 }],
    ["MIN_ITEMS_ADDED", array({}), array({ minItems: 1 })],
    ["MAX_ITEMS_DECREASED", { maxItems: 2 }, { maxItems: 1 }],
    ["UNIQUE_ITEMS_ADDED", array({}), array({ uniqueItems: true })],
    ["CONTAINS_NARROWED", { contains: number }, { contains: integer }],
    ["TYPE_NARROWED", array({ items: number }), array({ items: integer })],
    ["ITEM_ADDED_TO_OPEN_CONTENT_MODEL", { items: [string] }, { items: [string, string] }],
    [
      "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL",
      { prefixItems: [string, string], items: false },
      { items: [string], additionalItems: false },
    ],
    [
      "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
      { items: number },
      { prefixItems: [integer], items: number },
    ],
    [
      "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
      { prefixItems: [number], items: integer },
      { items: integer },
    ],
    ["ADDITIONAL_ITEMS_REMOVED", { items: [string] }, { items: [string], additionalItems: false }],
    ["ADDITIONAL_ITEMS_NARROWED", { items: [string] }, { items: [string], additionalItems: string }],
    ["PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", object({}), object({ a: string })],
    ["PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", closed({ a: string }), closed({})],
    ["PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", sealed({ a: string, b: string }), sealed({ a: string })],
    [
      "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
      { additionalProperties: number },
      { properties: { a: integer }, additionalProperties: number },
    ],
    [
      "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
      { properties: { a: number }, additionalProperties: integer },
      { additionalProperties: integer },
    ],
    ["PATTERN_PROPERTY_ADDED", object({}), object({}, { patternProperties: { "^a": string } })],
    ["ADDITIONAL_PROPERTIES_REMOVED", object({}), closed({})],
    ["ADDITIONAL_PROPERTIES_NARROWED", { additionalProperties: number }, { additionalProperties: integer }],
    ["PROPERTY_NAMES_NARROWED", object({}), object({}, { propertyNames: { maxLength: 3 } })],
    ["REQUIRED_ATTRIBUTE_ADDED", closed({ a: string }), closed({ a: string }, { required: ["a"] })],
    ["MAX_PROPERTIES_ADDED", {}, { maxProperties: 1 }],
    ["MIN_PROPERTIES_INCREASED", { minProperties: 1 }, { minProperties: 2 }],
    ["DEPENDENCY_ARRAY_ADDED", {}, { dependencies: { a: ["b"] } }],
    ["DEPENDENCY_ARRAY_EXTENDED", { dependentRequired: { a: ["b"] } }, { dependencies: { a: ["b", "c"] } }],
    ["DEPENDENCY_SCHEMA_ADDED", {}, { dependencies: { a: { required: ["b"] } } }],
    ["SUM_TYPE_NARROWED", { anyOf: [string, number, array({})] }, { anyOf: [string, number] }],
    ["SUM_TYPE_NARROWED", { oneOf: [event("a"), event("b"), event("c")] }, { oneOf: [event("a"), event("b")] }],
    [
      "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
      { oneOf: [event("a", { x: string }), event("b")] },
      { oneOf: [event("a"), event("b")] },
    ],
    ["MIN_LENGTH_ADDED", { allOf: [string] }, { allOf: [string, { minLength: 1 }] }],
    ["NOT_TYPE_EXTENDED", { not: { ...string, minLength: 2 } }, { not: string }],
    ["MAXIMUM_DECREASED", { if: integer, else: { maximum: 2 } }, { if: integer, else: { maximum: 1 } }],
  ])("%s: from %j to %j", (rule, looser, stricter) => {
    expect(rulesOf(json(stricter), json(looser))).toBe(rule);
    expect(rulesOf(json(looser), json(stricter))).toBe("");
  });

  test.each<[string, unknown, unknown]>([
    ["TYPE_CHANGED", string, number],
    ["PATTERN_CHANGED", { pattern: "a" }, { pattern: "b" }],
    [
      "ONE_OF_OVERLAPS",
      { anyOf: [object({ a: string }), object({ b: string })] },
      { oneOf: [object({ a: string }), object({ b: string })] },
    ],
    [
      "",
      { oneOf: [{ type: "null" }, { enum: ["a"] }] },
      { oneOf: [{ type: "null" }, { enum: ["a"] }, { required: ["b"] }] },
    ],
    ["", { oneOf: [object({ a: string })] }, { oneOf: [object({ a: string }), object({ b: string })] }],
    [
      "",
      { oneOf: [closed({ a: string }), closed({ b: string })] },
      { oneOf: [closed({ a: string, c: string }), closed({ b: string }), closed({ d: string })] },
    ],
    ["", closed({}), closed({ a: { ...string, default: "" } }, { required: ["a"] })],
    ["", object({}), object({ a: { description: "anything" } })],
    ["", { ...string, title: "a" }, { ...string, title: "b", format: "email" }],
  ])("%s: from %j to %j", (rule, writer, reader) => {
    expect(rulesOf(json(reader), json(writer))).toBe(rule);
  });

  test.each([
    ["ENUM_ARRAY_NARROWED", '{"enum":[9007199254740993]}', '{"enum":[9007199254740992]}'],
    ["ENUM_ARRAY_NARROWED", '{"const":{"a":9007199254740993}}', '{"const":{"a":9007199254740992}}'],
    ["ENUM_ARRAY_NARROWED", '{"const":9007199254740993}', '{"maximum":9007199254740992}'],
    ["MAXIMUM_DECREASED", '{"maximum":9223372036854775807}', '{"maximum":9223372036854775806}'],
    ["MINIMUM_INCREASED", '{"minimum":-9223372036854775808}', '{"minimum":-9223372036854775807}'],
    ["MINIMUM_INCREASED", '{"minimum":0.1}', '{"minimum":0.10000000000000000001}'],
    ["", '{"maximum":9223372036854775806}', '{"maximum":9223372036854775807}'],
    ["", '{"enum":[9007199254740993]}', '{"enum":[9007199254740992,9007199254740993.0]}'],
    ["", '{"maximum":99999999999999999999.99,"multipleOf":0.01}', '{"maximum":1e20,"multipleOf":0.01}'],
    ["NUMBER_NOT_COMPARABLE", '{"const":9007199254740993}', '{"multipleOf":2}'],
    ["NUMBER_NOT_COMPARABLE", '{"const":9007199254740992.5}', '{"type":"integer"}'],
  ])("%s: exactly from %s to %s", (rule, writer, reader) => {
    expect(rulesOf(json(reader), json(writer))).toBe(rule);
  });

  test("a reason has the numbers as they are written", () => {
    expect(json('{"maximum":9223372036854775806}').reasons(json('{"maximum":9223372036854775807}'))).toMatchObject([
      { detail: "the reader's maximum is 9223372036854775806, and the writer's is 9223372036854775807" },
    ]);
  });

  test("a recursive schema is compared through its references", () => {
    const tree = (value: object): ParsedSchema =>
      json(closed({ children: array({ items: { $ref: "#" } }), value: { $ref: "value" } }), { value });
    expect(rulesOf(tree(number), tree(integer))).toBe("");
    expect(tree(integer).reasons(tree(number))).toEqual([
      { rule: "TYPE_NARROWED", path: "#/value", detail: "the writer allows number, and the reader only integer" },
    ]);
  });
});

test("a oneOf may get an event type, also among many and where it may be null", () => {
  const events = (count: number): object => ({
    oneOf: Array.from({ length: count }, (_, at) =>
      object({ id: string, [`f${at}`]: string }, { required: ["id", `f${at}`] }),
    ),
  });
  expect(rulesOf(json(events(151)), json(events(150)))).toBe("");
  const nullable = (count: number): ParsedSchema => json(object({ e: { anyOf: [{ type: "null" }, events(count)] } }));
  expect(rulesOf(nullable(3), nullable(2))).toBe("");
  expect(rulesOf(nullable(2), nullable(3))).toBe("SUM_TYPE_NARROWED");
});

test("names every field that does not fit", () => {
  const schema = json(object({ id: integer, user: object({ name: string }) }, { required: ["status"] }));
  expect(() => schema.encode('{"id":"x","user":{"name":1}}')).toThrow(
    /^\/user\/name: [^;]*; \/id: [^;]*; [^;]*"status"\.$/,
  );
});
