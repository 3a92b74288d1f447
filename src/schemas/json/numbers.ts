import { compareDecimals, parseDecimal, wholeNumber, type Decimal } from "../decimal.ts";
import { digitsOf, isObject, plainJson, type Json } from "../exact-json.ts";

/**
 * The validator and the rules compute with doubles, and two numbers of a schema may have the same double. Most keywords
 * only depend on the order of numbers, so for a comparison each number gets a double of its own, in the same order.
 */

export interface Literal {
  readonly digits: string;
  readonly role: "bound" | "value" | "divisor";
}

export type ToDouble = (literal: Literal) => number;

/** A schema as plain JSON, with the numbers that constrain a number converted by `toDouble`. */
export function plainSchema(json: Json, toDouble: ToDouble): unknown {
  if (Array.isArray(json)) return json.map((item) => plainSchema(item, toDouble));
  if (!isObject(json)) return plainJson(json, Number);
  const member = (key: string, value: Json): unknown => {
    if (key === "enum" || key === "const") return plainJson(value, (digits) => toDouble({ digits, role: "value" }));
    const digits = digitsOf(value);
    if (digits === undefined || !/^(m|exclusiveM)(in|ax)imum$|^multipleOf$/.test(key)) return convert(key, value);
    return toDouble({ digits, role: key === "multipleOf" ? "divisor" : "bound" });
  };
  // Under these keywords, the keys are names that the schema's author chose.
  const convert = (key: string, value: Json): unknown =>
    isObject(value) && ["properties", "definitions", "$defs"].includes(key)
      ? Object.fromEntries(Object.entries(value).map(([name, one]) => [name, plainSchema(one, toDouble)]))
      : plainSchema(value, toDouble);
  return Object.fromEntries(Object.entries(json).map(([key, value]) => [key, member(key, value)]));
}

/** Whether computing with the double gives the results of the number itself. */
export function isFaithful(digits: string, double = Number(digits)): boolean {
  const [given, printed] = [parseDecimal(digits), parseDecimal(String(double))];
  if (given === undefined || printed === undefined) return false;
  return Math.abs(double) <= Number.MAX_SAFE_INTEGER && compareDecimals(given, printed) === 0;
}

export interface StandIns {
  readonly toDouble: ToDouble;
  /** Puts the schemas' own numbers back into a message. */
  readonly restore: (text: string) => string;
  /** A number for which the order is not enough, since it matters what divides it. */
  readonly doubtful: string | undefined;
}

export function standInsFor(literals: readonly Literal[]): StandIns {
  const sorted = [...new Set(literals.map(({ digits }) => digits))]
    .flatMap((digits) => {
      const decimal = parseDecimal(digits);
      return decimal === undefined ? [] : [{ digits, decimal }];
    })
    .toSorted((a, b) => compareDecimals(a.decimal, b.decimal));
  const doubles = new Map<string, number>();
  let last: { decimal: Decimal; double: number } | undefined;
  for (const { digits, decimal } of sorted) {
    const nearest = Math.min(Math.max(Number(digits), -Number.MAX_VALUE), Number.MAX_VALUE);
    if (last === undefined) last = { decimal, double: nearest };
    else if (compareDecimals(decimal, last.decimal) > 0)
      last = { decimal, double: Math.max(nearest, nextUp(last.double)) };
    doubles.set(digits, last.double);
  }
  const divides = literals.some(({ role }) => role === "divisor");
  const isDoubtful = ({ digits, role }: Literal): boolean => {
    const double = doubles.get(digits);
    if (double === undefined || !Number.isFinite(double)) return true;
    if (role === "bound" || isFaithful(digits, double)) return false;
    return divides || Number.isInteger(double) !== (wholeNumber(digits) !== undefined);
  };
  const originals = new Map([...doubles].map(([digits, double]) => [String(double), digits]));
  return {
    toDouble: ({ digits }) => doubles.get(digits) ?? Number(digits),
    restore: (text) => text.replace(/-?\d+(\.\d+)?(e[-+]\d+)?/g, (number) => originals.get(number) ?? number),
    doubtful: literals.find(isDoubtful)?.digits,
  };
}

function nextUp(double: number): number {
  if (double === 0) return Number.MIN_VALUE;
  const view = new DataView(new ArrayBuffer(8));
  view.setFloat64(0, double);
  view.setBigInt64(0, view.getBigInt64(0) + (double > 0 ? 1n : -1n));
  return view.getFloat64(0);
}
