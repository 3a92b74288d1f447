import type { UsageError } from "../lib/error.ts";
import { isObject, own, parseDocument, parseJson, type Json } from "../schemas/exact-json.ts";
import type { DecodeNotes } from "../schemas/types.ts";

/** How filters and the console's columns name a part of a record, such as `value.items[0].price` or `header.source`. */

export type Path = readonly (string | number)[];

export interface DataTarget {
  readonly part: "key" | "value";
  readonly path: Path;
}

export type Target = DataTarget | { readonly part: "header"; readonly name: string };

export type Fail = (problem: string) => UsageError;

const PART = /^(?:key|value|header)(?![\w-])/;
/** `.name`, `."any name"` or `[index]`. */
const STEP = /^(?:\.([^\s."[\]=!~<>]+)|\.("(?:[^"\\]|\\.)*")|\[(\d{1,9})\])/;
const JSON_START = /^\s*[[{]/;
const ENVELOPE_START = /^\s*\{\s*"(?:schema|payload)"/;

/** Reads the start of `source`. The examples are for its errors. */
export function parseTarget(
  source: string,
  fail: Fail,
  examples: { readonly field: string; readonly header: string },
): { target: Target; rest: string } {
  const part = PART.exec(source)?.[0];
  if (part === undefined) throw fail(`start it with key, value or header, as in ${examples.field}`);
  const path: (string | number)[] = [];
  let rest = source.slice(part.length);
  for (let step = STEP.exec(rest); step !== null; step = STEP.exec(rest)) {
    const [whole, name, quoted, index] = step;
    path.push(quoted === undefined ? (name ?? Number(index)) : unquote(quoted, fail));
    rest = rest.slice(whole.length);
  }
  rest = rest.trimStart();
  if (part === "key" || part === "value") return { target: { part, path }, rest };
  const isName = path.length > 0 && path.every((step) => typeof step === "string");
  if (!isName) throw fail(`name the header, as in ${examples.header}`);
  return { target: { part: "header", name: path.join(".") }, rest };
}

export function unquote(quoted: string, fail: Fail): string {
  return parseJson(quoted, () => fail(`${quoted} is not a valid JSON string`)) as string;
}

/** One step of a path, as `parseTarget` reads it. */
export function stepText(name: string): string {
  return STEP.exec(`.${name}`)?.[1] === name ? `.${name}` : `.${JSON.stringify(name)}`;
}

/** Null unless the text is a JSON object or array that can be parsed. */
export function documentIn(text: string): Json {
  if (!JSON_START.test(text)) return null;
  try {
    return parseDocument(text.trimStart());
  } catch {
    return null;
  }
}

/** A quick test, which saves parsing other data. */
export function mayBeEnvelope(text: string): boolean {
  return ENVELOPE_START.test(text);
}

/** Undefined unless the document has exactly the two fields that Kafka Connect's JsonConverter writes with schemas.enable. */
export function envelopePayload(document: Json): Json | undefined {
  if (!isObject(document)) return undefined;
  const schema = own(document, "schema");
  const isConnectSchema = schema === null || (isObject(schema) && typeof own(schema, "type") === "string");
  return isConnectSchema && Object.keys(document).length === 2 ? own(document, "payload") : undefined;
}

/**
 * The places that a path stands for. In an Avro container, a field's name stands for that field of each value. A path
 * may also start at the payload of Connect's envelope. If it fits both ways, the full path is first.
 */
export function pathsIn(document: Json, path: Path, { framing }: DecodeNotes): Path[] {
  const namesField = path.length > 0 && !Number.isInteger(Number(path[0]));
  const isInEachValue = framing === "container" && Array.isArray(document) && namesField;
  if (isInEachValue) return document.map((_, index) => [index, ...path]);
  if (envelopePayload(document) === undefined) return [path];
  const inPayload = ["payload", ...path];
  const fitsEnvelope = path.length === 0 || path[0] === "payload" || path[0] === "schema";
  if (!fitsEnvelope) return [inPayload];
  return fieldAt(document, inPayload) === null ? [path] : [path, inPayload];
}

/** Null if it is missing. */
export function fieldAt(document: Json, path: Path): Json {
  return path.reduce(child, document);
}

function child(parent: Json, step: string | number): Json {
  if (Array.isArray(parent)) return parent[Number(step)] ?? null;
  return isObject(parent) ? (own(parent, String(step)) ?? null) : null;
}
