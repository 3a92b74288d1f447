import { ScalarType, type DescExtension, type DescField, type DescMessage, type Registry } from "@bufbuild/protobuf";
import { isWrapperDesc } from "@bufbuild/protobuf/wkt";
import {
  DECIMAL_DIGITS_MAX,
  decimalText,
  nearestFloat,
  parseDecimal,
  shortestFloat,
  twosComplement,
  wholeNumber,
} from "../decimal.ts";
import { digitsOf, excerpt, isObject, type Json } from "../exact-json.ts";
import { invalidData } from "../types.ts";
import { unknownAny } from "./any.ts";

/** The values in a message's JSON that the library would round, or accept although they are not valid. */

type Kind = ScalarType | "enum" | "decimal" | "timestamp" | "integer key";
type Change = (kind: Kind, value: unknown, path: string) => unknown;

const UNTYPED = new Set(["google.protobuf.Struct", "google.protobuf.Value", "google.protobuf.ListValue"]);

/** Changes each single value, also in wrappers, extensions, Struct and Any. */
export function mapValues(registry: Registry, root: DescMessage, rootJson: unknown, change: Change): unknown {
  function message(type: DescMessage, json: unknown, path: string): unknown {
    if (isWrapperDesc(type)) return change(type.fields[0].scalar, json, path);
    if (UNTYPED.has(type.typeName)) return untyped(json, path);
    if (type.typeName === "google.protobuf.Timestamp") return change("timestamp", json, path);
    if (type.typeName === "google.protobuf.Any") return any(json, path);
    return mapObject(json, (value, key) => {
      const found = key.startsWith("[")
        ? registry.getExtension(key.slice(1, -1))
        : type.fields.find(({ name, jsonName }) => name === key || jsonName === key);
      return found === undefined ? value : field(found, value, `${path}/${key}`);
    });
  }

  function field(declared: DescField | DescExtension, json: unknown, path: string): unknown {
    const one = (item: unknown, at: string): unknown => {
      if (declared.message === undefined) return change(declared.scalar ?? "enum", item, at);
      const inner = message(declared.message, item, at);
      return declared.message.typeName === "confluent.type.Decimal" ? change("decimal", inner, at) : inner;
    };
    if (declared.fieldKind === "map")
      return mapObject(json, (item, key) => {
        if (declared.mapKey !== ScalarType.STRING && declared.mapKey !== ScalarType.BOOL)
          change("integer key", key, path);
        return one(item, `${path}/${key}`);
      });
    if (declared.fieldKind !== "list") return one(json, path);
    return Array.isArray(json) ? json.map((item, index) => one(item, `${path}/${index}`)) : json;
  }

  function untyped(json: unknown, path: string): unknown {
    if (digitsOf(json as Json) !== undefined) return change(ScalarType.DOUBLE, json, path);
    if (Array.isArray(json)) return json.map((item, index) => untyped(item, `${path}/${index}`));
    return mapObject(json, (item, key) => untyped(item, `${path}/${key}`));
  }

  function any(json: unknown, path: string): unknown {
    const url = (json as Record<string, unknown> | null)?.["@type"];
    if (typeof url !== "string") return json;
    const unknown = unknownAny(url, json as object);
    const type = registry.getMessage(url.slice(url.lastIndexOf("/") + 1));
    if (unknown !== undefined || type === undefined) return unknown ?? json;
    // A well-known type with a JSON form of its own is under "value".
    if (!type.typeName.startsWith("google.protobuf.") || !Object.hasOwn(json as object, "value"))
      return message(type, json, path);
    return mapObject(json, (item, key) => (key === "value" ? message(type, item, `${path}/value`) : item));
  }

  return message(root, rootJson, "");
}

function mapObject(object: unknown, each: (value: unknown, key: string) => unknown): unknown {
  if (!isObject(object as Json)) return object;
  return Object.fromEntries(Object.entries(object as object).map(([key, value]) => [key, each(value, key)]));
}

export function readable(kind: Kind, value: unknown): unknown {
  if (kind === ScalarType.FLOAT && typeof value === "number") return shortestFloat(value);
  if (kind !== "decimal") return value;
  const { value: base64 = "", scale = 0 } = value as { value?: string; scale?: number };
  if (Math.max(base64.length, Math.abs(scale)) > DECIMAL_DIGITS_MAX) return value;
  return decimalText(Buffer.from(base64, "base64"), scale);
}

/** Protobuf's JSON takes a string for any number. */
export function writable(kind: Kind, value: unknown, path: string): unknown {
  const isString = typeof value === "string";
  const text = isString ? value : digitsOf(value as Json);
  if (text === undefined || kind === ScalarType.STRING || kind === ScalarType.BOOL) return value;
  const refuse = (expected: string): never => {
    throw invalidData(path, `expected ${expected}, not ${excerpt(value as Json)}`);
  };
  if (kind === ScalarType.BYTES) return isString && isBase64(text) ? text : refuse("bytes in base64");
  if (kind === ScalarType.FLOAT || kind === ScalarType.DOUBLE) {
    if (["NaN", "Infinity", "-Infinity"].includes(text)) return text;
    const name = kind === ScalarType.FLOAT ? "float" : "double";
    return nearestFloat(text, name)?.value ?? refuse(`a number that a ${name} can hold`);
  }
  if (kind === "decimal") {
    const { unscaled, scale } = parseDecimal(text) ?? refuse("a decimal");
    const precision = String(unscaled).replace("-", "").length;
    return { value: twosComplement(unscaled).toString("base64"), precision: String(precision), scale: String(scale) };
  }
  if (kind === "timestamp") {
    // JavaScript takes February 30 for a day in March.
    const day = text.slice(0, 10);
    return new Date(day).toJSON()?.startsWith(day) ? value : refuse("a time such as 2030-01-31T12:00:00Z");
  }
  if (kind === "integer key") return /^-?\d+$/.test(text) ? text : refuse("a whole number as the key");
  if (kind === "enum" && isString) return value;
  const whole = wholeNumber(text) ?? refuse("a whole number");
  return kind === "enum" ? Number(whole) : String(whole);
}

/** Either alphabet, with or without padding. */
function isBase64(text: string): boolean {
  const bytes = Buffer.from(text, "base64");
  const standard = text.replaceAll("-", "+").replaceAll("_", "/");
  return bytes.toString("base64") === standard || bytes.toString("base64").replace(/=+$/, "") === standard;
}
