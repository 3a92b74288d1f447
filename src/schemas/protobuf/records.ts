import {
  fromBinary,
  fromJson,
  toBinary,
  toJson,
  type DescFile,
  type JsonValue,
  type Registry,
} from "@bufbuild/protobuf";
import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import type { DescriptorProto } from "@bufbuild/protobuf/wkt";
import { OperationalError, toError } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";
import { parseJson, plainJson, type Json } from "../exact-json.ts";
import { invalidData, invalidSchema } from "../types.ts";
import { repackUnknown } from "./any.ts";
import { join } from "./descriptors.ts";
import { mapValues, readable, writable } from "./values.ts";

/** A payload starts with the path to its message in the file: a count and that many indexes, or 0 for the first. */
export function decodeProtobuf(schema: DescFile, registry: Registry, payload: Buffer): string {
  const file = indexedFile(schema);
  return asDataError(() => {
    const reader = new BinaryReader(payload);
    const count = reader.sint32();
    if (count < 0 || count > 100) throw invalidData("", "the record does not start with message indexes");
    const indexes = count === 0 ? [0] : Array.from({ length: count }, () => reader.sint32());
    let name = file.proto.package;
    let level = file.proto.messageType;
    for (const index of indexes) {
      name = join(name, level[index]?.name ?? "?");
      level = level[index]?.nestedType ?? [];
    }
    const type = registry.getMessage(name);
    if (type === undefined) throw invalidData("", `the schema has no message at index ${indexes.join(".")}`);
    const message = fromBinary(type, payload.subarray(reader.pos));
    const json = toJson(type, message, {
      registry: repackUnknown(type, message, registry),
      useProtoFieldName: true,
      alwaysEmitImplicit: true,
    });
    return JSON.stringify(mapValues(registry, type, json, readable));
  });
}

export function encodeProtobuf(schema: DescFile, registry: Registry, text: string, name: string | undefined): Buffer {
  const file = indexedFile(schema);
  const paths = messagePaths(file.proto.messageType, file.proto.package, []);
  const found = paths.find((one) => name === undefined || [name, join(file.proto.package, name)].includes(one.name));
  const type = found && registry.getMessage(found.name);
  if (found === undefined || type === undefined)
    throw invalidSchema(
      "",
      `the schema has no message ${name ?? "at all"}. It has: ${someOf(paths.map((one) => one.name)) || "none"}`,
    );
  return asDataError(() => {
    const exact = mapValues(registry, type, parseJson(text, invalidData), writable) as Json;
    // The numbers that are left are where none belongs, and `fromJson` refuses them.
    const json = plainJson(exact, Number);
    const writer = new BinaryWriter();
    for (const number of found.indexes.join() === "0" ? [0] : [found.indexes.length, ...found.indexes])
      writer.sint32(number);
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
