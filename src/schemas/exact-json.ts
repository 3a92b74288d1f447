import { LosslessNumber, parse } from "lossless-json";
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

export function parseJson(text: string, fail: (place: string, problem: string) => OperationalError): Json {
  let depth = 0;
  let isInString = false;
  for (let at = 0; at < text.length; at++) {
    const char = text[at];
    if (char === '"') isInString = !isInString;
    else if (isInString) at += char === "\\" ? 1 : 0;
    else if (char === "}" || char === "]") depth--;
    else if ((char === "{" || char === "[") && ++depth > SCHEMA_LIMITS.depth)
      throw fail(lineAndColumn(text, at), `nested more than ${SCHEMA_LIMITS.depth} levels deep`);
  }
  try {
    return parse(text) as Json;
  } catch (error) {
    const { message } = toError(error);
    // oxlint-disable-next-line odradek/no-message-matching -- V8 gives the position only in its text
    const [, problem = message, position = "0"] = /^(.*) at position (\d+)$/s.exec(message) ?? [];
    throw fail(lineAndColumn(text, Number(position)), `invalid JSON: ${problem.slice(0, 200)}`);
  }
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
