import { LosslessNumber, parse, type ParseOptions } from "lossless-json";
import { toError, type OperationalError } from "../lib/error.ts";
import { SCHEMA_LIMITS } from "./types.ts";

/** JSON whose numbers keep all their digits. */
export type Json = null | boolean | string | LosslessNumber | Json[] | JsonObject;
export interface JsonObject {
  [key: string]: Json;
}

export function isObject(value: Json | undefined): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof LosslessNumber);
}

/** A property of the object itself, also if it is called `constructor`. */
export function own(object: JsonObject, key: string): Json | undefined {
  return Object.hasOwn(object, key) ? object[key] : undefined;
}

export function digitsOf(value: Json | undefined): string | undefined {
  return value instanceof LosslessNumber ? value.value : undefined;
}

export function jsonNumber(value: number | bigint): Json {
  return new LosslessNumber(Object.is(value, -0) ? "-0.0" : String(value));
}

export function lineAndColumn(text: string, position: number): string {
  const lines = text.slice(0, position).split("\n");
  const column = `column ${(lines.at(-1) ?? "").length + 1}`;
  return text.includes("\n") ? `line ${lines.length}, ${column}` : column;
}

/** Refuses deep nesting, and a key that is repeated with another value. */
export function parseJson(text: string, fail: (place: string, problem: string) => OperationalError): Json {
  const outline = outlineOf(text);
  if ("tooDeepAt" in outline)
    throw fail(lineAndColumn(text, outline.tooDeepAt), `nested more than ${SCHEMA_LIMITS.depth} levels deep`);
  try {
    return parseOutlined(text, outline);
  } catch (error) {
    const { message } = toError(error);
    // oxlint-disable-next-line odradek/no-message-matching -- V8 gives the position only in its text
    const [, problem = message, position = "0"] = /^(.*) at position (\d+)$/s.exec(message) ?? [];
    throw fail(lineAndColumn(text, Number(position)), `invalid JSON: ${problem.slice(0, 200)}`);
  }
}

/** As in JSON.parse, the last of a repeated key counts. Throws a RangeError if the JSON is nested too deeply. */
export function parseDocument(text: string): Json {
  const outline = outlineOf(text);
  return "tooDeepAt" in outline
    ? (parse(text, null, LAST_KEY_COUNTS) as Json)
    : parseOutlined(text, outline, LAST_KEY_COUNTS);
}

const LAST_KEY_COUNTS: ParseOptions = { onDuplicateKey: ({ newValue }) => newValue };

/** What JSON.parse would lose: it rounds numbers, and drops repeated keys. */
interface Outline {
  /** The text, with each number replaced by its index in `numbers`. */
  readonly indexed: string;
  readonly numbers: readonly string[];
  readonly keyCount: number;
}

const [QUOTE, BACKSLASH, COLON, MINUS, PLUS, POINT] = [0x22, 0x5c, 0x3a, 0x2d, 0x2b, 0x2e];
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d];
const [ZERO, NINE, UPPER_E, LOWER_E] = [0x30, 0x39, 0x45, 0x65];

/** Does not check the syntax. */
function outlineOf(text: string): Outline | { readonly tooDeepAt: number } {
  const numbers: string[] = [];
  let indexed = "";
  let copiedTo = 0;
  let keyCount = 0;
  let depth = 0;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) at = closingQuote(text, at);
    else if (code === COLON) keyCount++;
    else if (code === CLOSE_OBJECT || code === CLOSE_ARRAY) depth--;
    else if (code === OPEN_OBJECT || code === OPEN_ARRAY) {
      if (++depth > SCHEMA_LIMITS.depth) return { tooDeepAt: at };
    } else if (startsNumber(code)) {
      const start = at;
      while (at + 1 < text.length && continuesNumber(text.charCodeAt(at + 1))) at++;
      indexed += text.slice(copiedTo, start) + numbers.length;
      copiedTo = at + 1;
      numbers.push(text.slice(start, copiedTo));
    }
  }
  return { indexed: indexed + text.slice(copiedTo), numbers, keyCount };
}

function closingQuote(text: string, opening: number): number {
  let at = opening + 1;
  for (; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) break;
    if (code === BACKSLASH) at++;
  }
  return at;
}

function startsNumber(code: number): boolean {
  return (code >= ZERO && code <= NINE) || code === MINUS;
}

function continuesNumber(code: number): boolean {
  return startsNumber(code) || code === POINT || code === LOWER_E || code === UPPER_E || code === PLUS;
}

/** The library is several times slower than JSON.parse, so it only explains errors and decides on repeated keys. */
function parseOutlined(text: string, { indexed, numbers, keyCount }: Outline, options?: ParseOptions): Json {
  let keysFound = 0;
  const restore = (value: unknown): Json => {
    if (typeof value === "number") return new LosslessNumber(numbers[value] as string);
    if (typeof value !== "object" || value === null) return value as Json;
    if (Array.isArray(value)) return value.map(restore);
    const object = value as JsonObject;
    for (const key in object) {
      keysFound++;
      const item = object[key];
      if (typeof item !== "string") object[key] = restore(item);
    }
    return object;
  };
  try {
    const value = restore(JSON.parse(indexed));
    if (keysFound === keyCount) return value;
  } catch {
    // The library throws too.
  }
  return parse(text, null, options) as Json;
}

export function printJson(value: Json, isSorted = false, number?: (digits: string) => string): string {
  if (value instanceof LosslessNumber) return number?.(value.value) ?? value.value;
  if (Array.isArray(value)) return `[${value.map((item) => printJson(item, isSorted, number)).join(",")}]`;
  if (!isObject(value)) return JSON.stringify(value);
  const entries = isSorted ? sortedEntries(value) : Object.entries(value);
  return `{${entries.map(([key, item]) => `${JSON.stringify(key)}:${printJson(item, isSorted, number)}`).join(",")}}`;
}

export function plainJson(value: Json, number: (digits: string) => unknown): unknown {
  if (value instanceof LosslessNumber) return number(value.value);
  if (Array.isArray(value)) return value.map((item) => plainJson(item, number));
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, plainJson(item, number)]));
}

export function sortedEntries(object: JsonObject): [string, Json][] {
  return Object.entries(object).toSorted(([a], [b]) => (a < b ? -1 : 1));
}

/** The start of a value, for a message. */
export function excerpt(value: Json | undefined): string {
  const text = value === undefined ? "nothing" : printJson(value);
  return text.length > 60 ? `${text.slice(0, 60)}...` : text;
}
