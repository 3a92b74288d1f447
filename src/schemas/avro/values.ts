import { DECIMAL_DIGITS_MAX } from "../decimal.ts";
import { digitsOf } from "../exact-json.ts";
import { isTimeType } from "../times.ts";
import type { AvroOf, AvroType } from "./model.ts";

/** Undefined unless the type is a valid decimal. The specification has an invalid logical type ignored. */
export function decimalOf({ json }: AvroType): { precision: number; scale: number } | undefined {
  if (json["logicalType"] !== "decimal") return undefined;
  const precision = Number(digitsOf(json["precision"]));
  const scale = Number(digitsOf(json["scale"]) ?? 0);
  const isValid = Number.isInteger(precision) && Number.isInteger(scale) && precision > 0 && scale >= 0;
  return isValid && scale <= precision && precision <= DECIMAL_DIGITS_MAX ? { precision, scale } : undefined;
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
