import { lacksZone, parseTime } from "../lib/text/time.ts";
import { rescale, type Decimal } from "./decimal.ts";
import { digitsOf, isObject, parseDocument, printJson, type Json } from "./exact-json.ts";
import type { DecodeNotes } from "./types.ts";
import { asUuid } from "./uuid.ts";

/** Avro's dates and timestamps, which are stored as numbers, in ISO 8601. */

const DAY_SECONDS = 86_400n;
/** The digits that each logical type has after the seconds. */
const SCALES = new Map<string | undefined, number>([
  ["date", 0],
  ["timestamp-millis", 3],
  ["timestamp-micros", 6],
  ["timestamp-nanos", 9],
  ["local-timestamp-millis", 3],
  ["local-timestamp-micros", 6],
  ["local-timestamp-nanos", 9],
]);
const TIME_LENGTH_MAX = 100;
const FRACTION = /(?<=:\d\d?)[.,](\d+)/;

export function isTimeType(logicalType: string): boolean {
  return SCALES.has(logicalType);
}

/** The seconds since the epoch. Unlike `parseTime`, it keeps fractions of a millisecond. */
export function exactTime(text: string): Decimal | undefined {
  const ms = text.length > TIME_LENGTH_MAX ? undefined : parseTime(text.replace(FRACTION, ""));
  if (ms === undefined) return undefined;
  const fraction = (FRACTION.exec(text)?.[1] ?? "").padEnd(3, "0");
  return { unscaled: BigInt(ms) * 10n ** BigInt(fraction.length - 3) + BigInt(fraction), scale: fraction.length };
}

/** The number that Avro stores. Undefined if the text is no time, if digits would be lost, or if its zone does not fit the type. */
export function storedTime(logicalType: string, text: string): bigint | undefined {
  const time = /^\d{4}-/.test(text) ? exactTime(text) : undefined;
  const needsZone = logicalType.startsWith("timestamp");
  if (time === undefined || needsZone === lacksZone(text)) return undefined;
  const count = rescale(time, SCALES.get(logicalType) ?? 0);
  if (count === undefined || logicalType !== "date") return count;
  return count % DAY_SECONDS === 0n ? count / DAY_SECONDS : undefined;
}

/** Returns the value as it is unless it is a time in the years 0 to 9999. */
export function asDate(value: Json, logicalType: string | undefined): Json {
  const [digits, scale] = [digitsOf(value), SCALES.get(logicalType)];
  if (digits === undefined || scale === undefined || !/^-?\d+$/.test(digits)) return value;
  const count = BigInt(digits) * (logicalType === "date" ? DAY_SECONDS : 1n);
  const perSecond = 10n ** BigInt(scale);
  const fraction = ((count % perSecond) + perSecond) % perSecond;
  const date = new Date(Number((count - fraction) / perSecond) * 1000);
  const hasUsualYear = date.getUTCFullYear() >= 0 && date.getUTCFullYear() <= 9999;
  if (!hasUsualYear) return value;
  if (logicalType === "date") return date.toISOString().slice(0, 10);
  const zone = logicalType?.startsWith("local") === true ? "" : "Z";
  return `${date.toISOString().slice(0, 19)}.${String(fraction).padStart(scale, "0")}${zone}`;
}

export function exampleTime(logicalType: string): string {
  if (logicalType === "date") return "2026-01-31";
  return logicalType.startsWith("local") ? "2026-01-31T12:00:00" : "2026-01-31T12:00:00Z";
}

/** A decoded record's JSON with its times in ISO form, and its UUIDs as text. Undefined if it has neither. */
export function withDates({ json, logicalTypes = {} }: DecodeNotes & { readonly json: string }): string | undefined {
  if (!Object.values(logicalTypes).some((type) => isTimeType(type) || type === "uuid")) return undefined;
  const dated = (value: Json, path: string): Json => {
    if (Array.isArray(value)) return value.map((item, index) => dated(item, `${path}/${index}`));
    if (!isObject(value)) return asUuid(asDate(value, logicalTypes[path]), logicalTypes[path]);
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, dated(item, `${path}/${key}`)]));
  };
  return printJson(dated(parseDocument(json), ""));
}
