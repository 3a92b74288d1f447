import { LosslessNumber } from "lossless-json";
import { digitsOf, excerpt, isObject, own, type Json } from "../exact-json.ts";
import { typeName, type AvroField, type AvroType } from "./model.ts";

/** As in Avro's Java library, the default of a float or double may be a number in quotes. */
export function defaultOf({ type, json }: AvroField): Json | undefined {
  const value = json["default"];
  if (typeof value !== "string" || (type.kind !== "float" && type.kind !== "double")) return value;
  const number = Number(/^\s*([-+]?[\d.]+(?:e[-+]?\d+)?)[fd]?\s*$/i.exec(value)?.[1]);
  if (!Number.isFinite(number)) return value;
  return doubleOf(number);
}

function doubleOf(number: number): Json {
  return new LosslessNumber(Object.is(number, -0) ? "-0.0" : String(number).replace(/^-?\d+$/, "$&.0"));
}

/** A default with its numbers as their types hold them, so that 0 and 0.0 are one double. */
export function typedDefault(type: AvroType | undefined, value: Json): Json {
  if (type === undefined) return value;
  if (type.kind === "union")
    return typedDefault(
      type.branches.find((branch) => isDefault(branch, value, [])),
      value,
    );
  if (type.kind === "float" || type.kind === "double") {
    const number = type.kind === "float" ? Math.fround(Number(digitsOf(value))) : Number(digitsOf(value));
    return Number.isFinite(number) ? doubleOf(number) : value;
  }
  const inner = (key: string): AvroType | undefined =>
    "element" in type
      ? type.element
      : "fields" in type
        ? type.fields.find(({ name }) => name === key)?.type
        : undefined;
  if (Array.isArray(value)) return value.map((item) => typedDefault(inner(""), item));
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, typedDefault(inner(key), item)]));
}

/** Why the field's default can't stand in for a value, or undefined if it can. Registries accept such defaults. */
export function defaultProblem(field: AvroField): string | undefined {
  const value = field.json["default"];
  if (value === undefined) return "no default";
  return hasValidDefault(field, [])
    ? undefined
    : `the default ${excerpt(value)}, which is not a valid ${typeName(field.type)}`;
}

/** `outer` are the fields whose defaults need this one. */
function hasValidDefault(field: AvroField, outer: readonly AvroField[]): boolean {
  const value = defaultOf(field);
  return value !== undefined && !outer.includes(field) && isDefault(field.type, value, [...outer, field]);
}

function isDefault(type: AvroType, value: Json, outer: readonly AvroField[]): boolean {
  switch (type.kind) {
    case "null":
      return value === null;
    case "boolean":
      return typeof value === "boolean";
    case "int":
    case "long": {
      const digits = digitsOf(value) ?? "";
      return (
        /^-?\d{1,19}$/.test(digits) && BigInt.asIntN(type.kind === "int" ? 32 : 64, BigInt(digits)) === BigInt(digits)
      );
    }
    case "float":
    case "double":
      return digitsOf(value) !== undefined || value === "NaN" || value === "Infinity" || value === "-Infinity";
    case "string":
    case "bytes":
    case "fixed":
      return typeof value === "string";
    case "enum":
      return typeof value === "string" && type.symbols.includes(value);
    case "array":
      return Array.isArray(value) && value.every((item) => isDefault(type.element, item, outer));
    case "map":
      return isObject(value) && Object.values(value).every((item) => isDefault(type.element, item, outer));
    case "union":
      return type.branches.some((branch) => isDefault(branch, value, outer));
    case "record":
      return (
        isObject(value) &&
        type.fields.every((field) => {
          const item = own(value, field.name);
          return item === undefined ? hasValidDefault(field, outer) : isDefault(field.type, item, outer);
        })
      );
  }
}
