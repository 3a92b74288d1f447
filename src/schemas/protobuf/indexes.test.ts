// @tier release
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  DescriptorProtoSchema,
  FieldDescriptorProto_Label as Label,
  FieldDescriptorProto_Type as FieldType,
  FileDescriptorProtoSchema,
  type DescriptorProto,
} from "@bufbuild/protobuf/wkt";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { SEED_OFFSET } from "../../../test/support/harness/seed.ts";
import { parseSchema } from "../parse.ts";
import { schemaOf } from "../testing.ts";

type Kind = "message" | "map" | "group";
interface Shape {
  readonly kind: Kind;
  readonly rank: number;
  readonly members: readonly Shape[];
}
interface Declared {
  readonly kind: Kind;
  readonly name: string;
  readonly number: number;
  readonly members: readonly Declared[];
}

function shapes(kinds: readonly Kind[], depth: number): fc.Arbitrary<Shape[]> {
  if (depth === 0) return fc.constant([]);
  const shape = fc.record({ kind: fc.constantFrom(...kinds), rank: fc.nat(9), members: shapes(kinds, depth - 1) });
  return fc.array(shape, { maxLength: 4 });
}

/** Top-level messages. Names are unique, and field numbers are not in the order of declaration. */
function files(...kinds: Kind[]): fc.Arbitrary<Declared[]> {
  return fc.array(shapes(kinds, 2), { minLength: 1, maxLength: 2 }).map((tops) => {
    let count = 0;
    const declare = ({ kind, rank, members }: Shape): Declared => ({
      kind,
      name: `M${++count}`,
      number: 1000 + rank * 100 + count,
      members: kind === "map" ? [] : members.map(declare),
    });
    return tops.map((members) => declare({ kind: "message", rank: 0, members }));
  });
}

/** Java's serializer spells a map out, as a field and a message. */
function textOf(file: readonly Declared[], spellsMaps: boolean): string {
  const print = ({ kind, name, number, members }: Declared): string => {
    const [field, body] = [name.toLowerCase(), `{ optional int32 in_${name} = 1; ${members.map(print).join(" ")} }`];
    if (kind === "message") return `message ${name} ${body}`;
    if (kind === "group") return `optional group ${name} = ${number} ${body}`;
    if (!spellsMaps) return `map<string, int32> ${field} = ${number};`;
    return `repeated ${name}Entry ${field} = ${number};
      message ${name}Entry { option map_entry = true; optional string key = 1; optional int32 value = 2; }`;
  };
  return `syntax = "proto2"; ${file.map(print).join(" ")}`;
}

/** What protoc makes of the file. */
function descriptorOf(file: readonly Declared[], fileName = "a.proto"): string {
  const scalar = (name: string, number: number, type: FieldType) => ({ name, number, type, label: Label.OPTIONAL });
  const describe = ({ kind, name, members }: Declared, scope: string): DescriptorProto => {
    if (kind === "map")
      return create(DescriptorProtoSchema, {
        name: `${name}Entry`,
        field: [scalar("key", 1, FieldType.STRING), scalar("value", 2, FieldType.INT32)],
        options: { mapEntry: true },
      });
    const fields = members
      .filter((one) => one.kind !== "message")
      .map((one) => ({
        ...scalar(one.name.toLowerCase(), one.number, FieldType.GROUP),
        typeName: `${scope}.${name}.${one.name}${one.kind === "map" ? "Entry" : ""}`,
        ...(one.kind === "map" && { type: FieldType.MESSAGE, label: Label.REPEATED }),
      }));
    return create(DescriptorProtoSchema, {
      name,
      field: [scalar(`in_${name}`, 1, FieldType.INT32), ...fields],
      nestedType: members.map((one) => describe(one, `${scope}.${name}`)),
    });
  };
  const proto = create(FileDescriptorProtoSchema, {
    name: fileName,
    messageType: file.map((one) => describe(one, "")),
  });
  return Buffer.from(toBinary(FileDescriptorProtoSchema, proto)).toString("base64");
}

function indexesOf(level: readonly Declared[], countsMaps: boolean, outer: number[] = []): [string, number[]][] {
  return level
    .filter(({ kind }) => countsMaps || kind !== "map")
    .flatMap(({ kind, name, members }, index): [string, number[]][] =>
      kind === "map" ? [] : [[name, [...outer, index]], ...indexesOf(members, countsMaps, [...outer, index])],
    );
}

test.each<[string, (file: Declared[]) => string, boolean, boolean]>([
  ["a .proto file", (file) => textOf(file, false), false, false],
  ["a .proto file with normalization", (file) => textOf(file, false), true, false],
  ["Java's text", (file) => textOf(file, true), false, true],
  ["Java's text with normalization", (file) => textOf(file, true), true, false],
  ["a descriptor", descriptorOf, false, true],
  ["a descriptor with normalization", descriptorOf, true, true],
  ["Java's descriptor", (file) => descriptorOf(file, "default"), false, true],
  ["Java's descriptor with normalization", (file) => descriptorOf(file, "default"), true, false],
])("every served form of %s gives each index the writer's message", async (_, send, skipsMapEntries, countsMaps) => {
  await fc.assert(
    fc.property(fc.oneof(files("message", "map"), files("message", "map", "group")), (file) => {
      const sent = parseSchema({ type: "PROTOBUF", text: send(file), dependencies: [], skipsMapEntries });
      // Java with normalize.schemas=true would skip such a message in the latest version, and readers count it.
      expect(sent.normalized()).not.toContain("map_entry");
      const again = parseSchema({ type: "PROTOBUF", text: sent.normalized(), dependencies: [], skipsMapEntries: true });
      expect(again.normalized()).toBe(sent.normalized());
      for (const text of [sent.canonical(), sent.normalized()]) {
        const stored = schemaOf("PROTOBUF", text);
        const serialized = stored.formatted("serialized");
        const { messageType } = fromBinary(FileDescriptorProtoSchema, Buffer.from(serialized, "base64"));
        const readers = [stored, schemaOf("PROTOBUF", serialized)];
        for (const [name, indexes] of indexesOf(file, countsMaps)) {
          const top = create(DescriptorProtoSchema, { nestedType: messageType });
          expect(indexes.reduce((outer, index) => outer.nestedType[index] ?? top, top).name).toBe(name);
          const record = Buffer.from([indexes.length * 2, ...indexes.map((index) => index * 2), 8, 7]);
          for (const reader of readers) expect(JSON.parse(reader.decode(record))).toHaveProperty(`in_${name}`, 7);
        }
      }
    }),
    { numRuns: 25, seed: SEED_OFFSET + 1 },
  );
});

test("the indexes of a file that only imports another publicly are that file's", () => {
  const schema = schemaOf("PROTOBUF", 'import public "a";', { a: "message A {} message B { optional int32 b = 1; }" });
  expect(schema.decode(Buffer.from("02020807", "hex"))).toBe('{"b":7}');
});
