// @tier release
import process from "node:process";
import { Validator } from "@cfworker/json-schema";
import * as fc from "fast-check";
import protobuf from "protobufjs";
import { expect, test } from "vitest";
import { SEED_OFFSET } from "../../test/support/harness/seed.ts";
import { shortOrFull } from "../../test/support/harness/iterations.ts";
import { choices, picker, related, type Pick } from "../../test/support/schemas/related.ts";
import { schemaOf } from "./testing.ts";

/** Whatever is written under one schema can be read under any that we call compatible. Libraries write and read. */

const numRuns = Number(process.env["SCHEMA_RUNS"] ?? shortOrFull(300, 3000));

function jsonSchema(pick: Pick, depth = 0): unknown {
  if (depth > 2) return pick([true, false, { type: "string" }, { type: "integer" }, { type: "number" }, { const: 1 }]);
  const inner = (): unknown => jsonSchema(pick, depth + pick([2, 1]));
  const member = (): unknown => (pick([false, false, false, true]) ? { $ref: "#" } : inner());
  const keywords = [
    () => ({ type: pick(["object", "string", "integer", "number", "array", ["string", "null"], ["object", "array"]]) }),
    () => ({ properties: { a: member(), ...pick([{}, { b: true }, { b: { type: "string" } }]) } }),
    () => ({
      [pick(["additionalProperties", "unevaluatedProperties", "items", "unevaluatedItems"])]:
        pick([false, true]) && member(),
    }),
    () => ({ required: pick([["a"], ["b"], ["a", "b"]]) }),
    () => ({ [pick(["anyOf", "oneOf", "allOf", "prefixItems"])]: [inner(), inner()] }),
    () => ({ [pick(["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"])]: pick([1, 2, 0.5]) }),
    () => ({ [pick(["min", "max"]) + pick(["Length", "Items", "Properties"])]: pick([1, 2, 0]) }),
    () => ({ enum: pick([[1], [1, "a"], [null, {}, 2]]) }),
    () => ({ [pick(["not", "contains", "propertyNames"])]: inner() }),
    () => ({ patternProperties: { [pick(["^a", "b|c"])]: inner() } }),
    () => pick([{ pattern: "a" }, { pattern: "^b" }, { uniqueItems: true }, { dependentRequired: { a: ["b"] } }]),
    () => ({ dependentSchemas: { a: inner() } }),
    () => ({ if: inner(), [pick(["then", "else"])]: inner() }),
  ];
  return Object.assign({}, ...Array.from({ length: pick(depth === 0 ? [2, 3] : [1, 2]) }, () => pick(keywords)()));
}

const SCALARS = [null, true, 0, 0.5, 1, 1.5, 2, 3, "", "a", "b", "ab", "bcd"];
const MEMBERS = [1, 1.5, "a", null, {}, [], { a: 1 }, { b: "a" }, ["a"]];
const VALUES = [
  ...SCALARS,
  ...MEMBERS,
  ...MEMBERS.flatMap((x) => [
    [x],
    [1, "a", x],
    { a: x },
    { b: x },
    { c: x },
    { ab: x },
    ...MEMBERS.slice(0, 4).flatMap((y) => [[x, y], { a: x, b: y }]),
  ]),
];

test("JSON Schema", async () => {
  let checked = 0;
  const modern = (pick: Pick): object => ({
    $schema: "https://json-schema.org/draft/2020-12/schema",
    ...(jsonSchema(pick) as object),
  });
  await fc.assert(
    fc.property(related(modern), ([writer, reader]) => {
      if (schemaOf("JSON", reader).reasons(schemaOf("JSON", writer)).length > 0) return;
      if (JSON.stringify(writer) === JSON.stringify(reader)) return;
      // The exception: a value may match two branches of the reader's oneOf.
      const relaxed: object = JSON.parse(JSON.stringify(reader), (_, value) =>
        value?.oneOf ? { ...value, oneOf: [{ anyOf: value.oneOf }] } : value,
      );
      const [writes, ...readers] = [writer, reader, relaxed].map(
        (schema) => new Validator(structuredClone(schema), "2020-12"),
      );
      const written = VALUES.filter((value) => writes?.validate(value).valid);
      if (written.length > 0) checked++;
      expect(written.filter((value) => !readers.some((reads) => reads.validate(value).valid))).toEqual([]);
    }),
    { numRuns, seed: SEED_OFFSET + 1 },
  );
  expect(checked).toBeGreaterThan(numRuns / 20);
});

const PROTO_TYPES = [
  "int32",
  "int64",
  "uint32",
  "bool",
  "sint32",
  "sint64",
  "fixed32",
  "sfixed32",
  "fixed64",
  "float",
  "double",
  "string",
  "bytes",
  "E",
  "A",
  "B",
];

function protoFile(pick: Pick): string {
  const syntax = pick(["proto3", "proto3", "proto2"]);
  const message = (name: string, count: number): string => {
    const fields = Array.from({ length: count }, (_, index) => {
      const [label, type] = [
        pick(["optional", "optional", "oneof", "oneof", "repeated", "required", "map", "none"]),
        pick(PROTO_TYPES),
      ];
      const tail = `f${index + 1} = ${index + 1};`;
      if (label === "map") return { label, text: `map<string, ${type}> ${tail}` };
      const isPlain = label === "required" && (syntax === "proto3" || type === "A" || type === "B");
      return {
        label,
        text: label === "none" ? "" : `${label === "oneof" ? "" : isPlain ? "optional" : label} ${type} ${tail}`,
      };
    });
    const texts = (isInOneof: boolean): string =>
      fields
        .filter(({ label }) => (label === "oneof") === isInOneof)
        .map(({ text }) => text)
        .join(" ");
    return `message ${name} { ${texts(false)} ${texts(true) && `oneof o { ${texts(true)} }`} }`;
  };
  return `syntax = "${syntax}"; ${message("A", 3)} ${message("B", 1)} enum E { X = 0; Y = 1; }`;
}

/** Every value is 1 or "a", which all types of its family can hold. */
function protoValue(type: protobuf.Type, pick: Pick, depth: number): Record<string, unknown> {
  const chosen = pick(type.oneofs?.["o"]?.oneof ?? [""]);
  return Object.fromEntries(
    type.fieldsArray.flatMap((field) => {
      const { name, resolvedType } = field.resolve();
      const isMessage = resolvedType instanceof protobuf.Type;
      if ((field.partOf?.name === "o" && name !== chosen) || (isMessage && depth > 1)) return [];
      if (!field.required && pick([false, false, false, true])) return [];
      const one = isMessage
        ? protoValue(resolvedType, pick, depth + 1)
        : field.type === "string"
          ? "a"
          : field.type === "bytes"
            ? Buffer.from("a")
            : 1;
      return [[name, field.map ? { k: one } : field.repeated ? [one] : one]];
    }),
  );
}

/** Checks that each field that both sides declare has arrived. */
function expectArrived(written: unknown, read: unknown, type: protobuf.Type | undefined): void {
  if (type === undefined)
    return expect(["a", "1", "true"].indexOf(String(read)) > 0 ? "1" : String(read)).toBe(String(written));
  for (const [name, value] of Object.entries(written as object)) {
    const field = type.fields[name];
    if (field === undefined) continue;
    const single = (of: unknown): unknown => (field.map ? (of as { k: unknown } | undefined)?.k : [of].flat()[0]);
    const arrived = single((read as Record<string, unknown>)[name]);
    expect(arrived).toBeDefined();
    expectArrived(single(value), arrived, field.resolvedType instanceof protobuf.Type ? field.resolvedType : undefined);
  }
}

test("Protobuf", async () => {
  let checked = 0;
  const typeOf = (text: string): protobuf.Type => protobuf.parse(text).root.resolveAll().lookupType("A");
  await fc.assert(
    fc.property(related(protoFile), choices, ([writer, reader], picks) => {
      if (writer === reader || schemaOf("PROTOBUF", reader).reasons(schemaOf("PROTOBUF", writer)).length > 0) return;
      checked++;
      const [writes, reads] = [typeOf(writer), typeOf(reader)];
      const value = protoValue(writes, picker(picks), 0);
      const message = reads.decode(writes.encode(value).finish());
      expectArrived(value, reads.toObject(message, { longs: String }), reads);
    }),
    { numRuns: numRuns / 2, seed: SEED_OFFSET + 1 },
  );
  expect(checked).toBeGreaterThan(numRuns / 40);
});
