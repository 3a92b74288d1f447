import {
  fromBinary,
  fromJson,
  ScalarType,
  toBinary,
  toJson,
  type DescFile,
  type DescMessage,
  type JsonValue,
  type Registry,
} from "@bufbuild/protobuf";
import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import type { DescriptorProto } from "@bufbuild/protobuf/wkt";
import { OperationalError, toError } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";
import { jsonNumber, parseJson, plainJson, printJson, type Json } from "../exact-json.ts";
import { HEADER_BYTES, invalidData, invalidSchema, type DecodeOptions } from "../types.ts";
import { repackUnknown } from "./any.ts";
import { join } from "./descriptors.ts";
import { KnownFields } from "./known-fields.ts";
import { mapValues, readable, writable } from "./values.ts";

type Options = DecodeOptions & { readonly isLocal: boolean };

/** The numbers that Protobuf's JSON writes as strings. */
const QUOTED_NUMBERS = new Set<unknown>([
  "decimal",
  ScalarType.INT64,
  ScalarType.UINT64,
  ScalarType.SINT64,
  ScalarType.FIXED64,
  ScalarType.SFIXED64,
]);

export function decodeProtobuf(schema: DescFile, registry: Registry, payload: Buffer, options: Options): string {
  const { isLocal, notes = {}, needsTypes = true } = options;
  return asDataError(() => {
    const reader = new BinaryReader(payload);
    // No message starts with a zero byte.
    const hasPrefix = isLocal && payload[0] === 0;
    if (hasPrefix) reader.pos = HEADER_BYTES;
    const indexes = hasPrefix || !isLocal ? readIndexes(reader) : [0];
    const type =
      options.message === undefined
        ? messageAt(schema, registry, indexes)
        : messageNamed(schema, registry, options.message).type;
    if (indexes.join() !== "0") notes.message = type.typeName;
    const known = new KnownFields(registry);
    const message = fromBinary(type, known.of(type, payload.subarray(reader.pos)));
    const json = toJson(type, message, {
      registry: repackUnknown(type, message, registry, known),
      useProtoFieldName: true,
      alwaysEmitImplicit: true,
    });
    if (known.unknown.size > 0) notes.unknownFields = [...known.unknown];
    if (known.nonUtf8.size > 0) notes.nonUtf8Fields = [...known.nonUtf8];
    let hasNegativeZero = false;
    const shown = mapValues(registry, type, json, (kind, value, path) => {
      if (needsTypes && QUOTED_NUMBERS.has(kind)) (notes.logicalTypes ??= {})[path] = "decimal";
      if (!Object.is(value, -0)) return readable(kind, value);
      hasNegativeZero = true;
      return jsonNumber(-0);
    });
    // JSON.stringify is faster, but drops the sign.
    return hasNegativeZero ? printJson(shown as Json) : JSON.stringify(shown);
  });
}

/** The path to a message in its file: a count and that many indexes, or 0 for the first. */
function readIndexes(reader: BinaryReader): number[] {
  const count = reader.sint32();
  if (count < 0 || count > 100) throw invalidData("", "the record does not start with message indexes");
  return count === 0 ? [0] : Array.from({ length: count }, () => reader.sint32());
}

function messageAt(schema: DescFile, registry: Registry, indexes: readonly number[]): DescMessage {
  let { package: name, messageType: level } = indexedFile(schema).proto;
  for (const index of indexes) {
    name = join(name, level[index]?.name ?? "?");
    level = level[index]?.nestedType ?? [];
  }
  const type = registry.getMessage(name);
  if (type === undefined) throw invalidData("", `the schema has no message at index ${indexes.join(".")}`);
  return type;
}

/** Without a name, the file's first message. */
export function messageNamed(
  schema: DescFile,
  registry: Registry,
  name: string | undefined,
): { type: DescMessage; indexes: number[] } {
  const file = indexedFile(schema);
  const paths = messagePaths(file.proto.messageType, file.proto.package, []);
  const found = paths.find((one) => name === undefined || [name, join(file.proto.package, name)].includes(one.name));
  const type = found && registry.getMessage(found.name);
  if (found === undefined || type === undefined)
    throw invalidSchema(
      "",
      `the schema has no message ${name ?? "at all"}. It has: ${someOf(paths.map((one) => one.name)) || "none"}`,
    );
  return { type, indexes: found.indexes };
}

export function encodeProtobuf(schema: DescFile, registry: Registry, text: string, options: Options): Buffer {
  const { type, indexes } = messageNamed(schema, registry, options.message);
  return asDataError(() => {
    const exact = mapValues(registry, type, parseJson(text, invalidData), writable) as Json;
    // The numbers that are left are where none belongs, and `fromJson` refuses them.
    const json = plainJson(exact, Number);
    const writer = new BinaryWriter();
    const prefix = indexes.join() === "0" ? [0] : [indexes.length, ...indexes];
    if (!options.isLocal) for (const number of prefix) writer.sint32(number);
    return Buffer.from(writer.raw(toBinary(type, fromJson(type, json as JsonValue, { registry }))).finish());
  });
}

/** A file that only imports another one publicly stands for it, as in Confluent's serializers. */
function indexedFile(file: DescFile): DescFile {
  const { messageType, dependency, publicDependency } = file.proto;
  const isWrapper = messageType.length === 0 && dependency.length === 1 && publicDependency.length === 1;
  return (isWrapper ? file.dependencies[0] : undefined) ?? file;
}

function messagePaths(
  level: readonly DescriptorProto[],
  scope: string,
  outer: number[],
): { name: string; indexes: number[] }[] {
  return level.flatMap(({ name, nestedType, options }, index) => {
    const path = { name: join(scope, name), indexes: [...outer, index] };
    return options?.mapEntry === true ? [] : [path, ...messagePaths(nestedType, path.name, path.indexes)];
  });
}

function asDataError<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw error instanceof OperationalError ? error : invalidData("", toError(error).message.slice(0, 300));
  }
}
