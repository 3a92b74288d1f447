import {
  fromBinary,
  fromJson,
  ScalarType,
  toBinary,
  toJson,
  type DescField,
  type DescFile,
  type DescMessage,
  type JsonValue,
  type Registry,
} from "@bufbuild/protobuf";
import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import type { DescriptorProto } from "@bufbuild/protobuf/wkt";
import { OperationalError, toError } from "../../lib/error.ts";
import { someOf } from "../../lib/wording.ts";
import { DECIMAL_DIGITS_MAX, decimalText, parseDecimal, shortestFloat, twosComplement } from "../decimal.ts";
import { digitsOf, excerpt, isObject, parseJson, plainJson, type Json } from "../exact-json.ts";
import { invalidData, invalidSchema } from "../types.ts";
import { join } from "./descriptors.ts";

const DECIMAL = "confluent.type.Decimal";

/** A payload starts with the path to its message in the file: a count and that many indexes, or 0 for the first. */
export function decodeProtobuf(file: DescFile, registry: Registry, payload: Buffer): string {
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
    const json = toJson(type, message, { registry, useProtoFieldName: true, alwaysEmitImplicit: true });
    return JSON.stringify(mapValues(type, json, readable));
  });
}

export function encodeProtobuf(file: DescFile, registry: Registry, text: string, name: string | undefined): Buffer {
  const paths = messagePaths(file.proto.messageType, file.proto.package, []);
  const found = paths.find((one) => name === undefined || [name, join(file.proto.package, name)].includes(one.name));
  const type = found && registry.getMessage(found.name);
  if (found === undefined || type === undefined)
    throw invalidSchema(
      "",
      `the schema has no message ${name ?? "at all"}. It has: ${someOf(paths.map((one) => one.name)) || "none"}`,
    );
  return asDataError(() => {
    const exact = mapValues(type, parseJson(text, invalidData), writable) as Json;
    // Protobuf's JSON takes a string for any number.
    const json = plainJson(exact, (digits) => (/^-?\d{16,}$/.test(digits) ? digits : Number(digits)));
    const writer = new BinaryWriter();
    for (const number of found.indexes.join() === "0" ? [0] : [found.indexes.length, ...found.indexes])
      writer.sint32(number);
    return Buffer.from(writer.raw(toBinary(type, fromJson(type, json as JsonValue, { registry }))).finish());
  });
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

/** Changes each scalar and each decimal in a message's JSON. */
function mapValues(type: DescMessage, json: unknown, change: (field: DescField, value: unknown) => unknown): unknown {
  const mapObject = (object: unknown, each: (value: unknown, key: string) => unknown): unknown =>
    isObject(object as Json)
      ? Object.fromEntries(Object.entries(object as object).map(([key, value]) => [key, each(value, key)]))
      : object;
  if (type.typeName.startsWith("google.protobuf.")) return json;
  return mapObject(json, (value, key) => {
    const field = type.fields.find(({ name, jsonName }) => name === key || jsonName === key);
    if (field === undefined) return value;
    const one = (item: unknown): unknown =>
      field.message === undefined || field.message.typeName === DECIMAL
        ? change(field, item)
        : mapValues(field.message, item, change);
    if (field.fieldKind === "map") return mapObject(value, one);
    return field.fieldKind === "list" && Array.isArray(value) ? value.map(one) : one(value);
  });
}

function readable(field: DescField, value: unknown): unknown {
  if (field.scalar === ScalarType.FLOAT && typeof value === "number") return shortestFloat(value);
  if (field.message === undefined) return value;
  const { value: base64 = "", scale = 0 } = value as { value?: string; scale?: number };
  if (Math.max(base64.length, Math.abs(scale)) > DECIMAL_DIGITS_MAX) return value;
  return decimalText(Buffer.from(base64, "base64"), scale);
}

function writable(field: DescField, value: unknown): unknown {
  const text = typeof value === "string" ? value : digitsOf(value as Json);
  if (field.message === undefined || text === undefined) return value;
  const decimal = parseDecimal(text);
  if (decimal === undefined) throw invalidData(field.name, `expected a decimal, not ${excerpt(text)}`);
  const { unscaled, scale } = decimal;
  const precision = String(unscaled).replace("-", "").length;
  return { value: twosComplement(unscaled).toString("base64"), precision: String(precision), scale: String(scale) };
}
