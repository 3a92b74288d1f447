import { DECIMAL_DIGITS_MAX } from "../decimal.ts";
import { digitsOf, excerpt } from "../exact-json.ts";
import { isTimeType } from "../times.ts";
import { UUID_BYTES } from "../uuid.ts";
import type { AvroField, AvroOf, AvroType } from "./model.ts";

/** Undefined unless the type is a valid decimal. The specification has an invalid logical type ignored. */
export function decimalOf({ json }: AvroType): { precision: number; scale: number } | undefined {
  if (json["logicalType"] !== "decimal") return undefined;
  const precision = Number(digitsOf(json["precision"]));
  const scale = Number(digitsOf(json["scale"]) ?? 0);
  const isValid = Number.isInteger(precision) && Number.isInteger(scale) && precision > 0 && scale >= 0;
  return isValid && scale <= precision && precision <= DECIMAL_DIGITS_MAX ? { precision, scale } : undefined;
}

/** Why a type that is declared as a decimal is not read as its author meant. */
export function decimalFlaw(type: AvroType): string | undefined {
  const { logicalType, precision, scale } = type.json;
  if (logicalType !== "decimal") return undefined;
  if (typeof precision === "string")
    return `the decimal is Base64, because its precision ${excerpt(precision)} is in quotes. Remove them from the schema`;
  if (decimalOf(type) === undefined)
    return `the decimal is Base64, because it needs a precision from 1 to ${DECIMAL_DIGITS_MAX}, and a scale from 0 to the precision`;
  if (typeof scale === "string")
    return `the decimal has no point, because its scale ${excerpt(scale)} is in quotes. Remove them from the schema`;
  return undefined;
}

/** The same for a field that declares the decimal itself, where Avro ignores it. */
export function fieldFlaw({ json, type }: AvroField): string | undefined {
  if (json["logicalType"] !== "decimal") return undefined;
  const isPlainBytes = (one: AvroType): boolean =>
    (one.kind === "bytes" || one.kind === "fixed") && one.json["logicalType"] === undefined;
  if (!(type.kind === "union" ? type.branches : [type]).some(isPlainBytes)) return undefined;
  return `the decimal is Base64, because its logicalType is on the field. Move it, with the precision and scale, into the field's type`;
}

export function isBinaryUuid(type: AvroType): boolean {
  return type.kind === "fixed" && type.size === UUID_BYTES && type.json["logicalType"] === "uuid";
}

/** The logical type, if it is a valid date or timestamp. */
export function timeTypeOf({ kind, json }: AvroType): string | undefined {
  const name = json["logicalType"];
  if (typeof name !== "string" || !isTimeType(name)) return undefined;
  return kind === (name === "date" ? "int" : "long") ? name : undefined;
}

/** Whether a union's JSON names the branch, as in `{"int": 1}`. A union of one type and null needs no name. */
export function isTagged({ branches }: AvroOf<"union">): boolean {
  return branches.filter((branch) => branch.kind !== "null").length > 1;
}
