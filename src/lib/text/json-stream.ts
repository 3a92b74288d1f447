/** A JSON object whose entries are produced while it is written. */
export class JsonEntries {
  readonly entries: Iterable<readonly [key: string, value: Json]>;

  constructor(entries: Iterable<readonly [key: string, value: Json]>) {
    this.entries = entries;
  }
}

export interface JsonObject {
  readonly [key: string]: Json | undefined;
}

/** Any iterable is an array. A bigint is written with all its digits, and an undefined property is omitted. */
export type Json = string | number | bigint | boolean | null | JsonEntries | JsonObject | Iterable<Json>;

const CHUNK_CHARS = 16 * 1024;

/** Writes JSON in the layout of Jackson's pretty printer, in chunks, so that the caller can yield between them. */
export function* jsonChunks(value: Json): Generator<string, void> {
  let chunk = "";
  for (const token of tokens(value, "\n")) {
    chunk += token;
    if (chunk.length < CHUNK_CHARS) continue;
    yield chunk;
    chunk = "";
  }
  if (chunk !== "") yield chunk;
}

function* tokens(value: Json, newline: string): Generator<string, void> {
  if (typeof value === "bigint") yield String(value);
  else if (value === null || typeof value !== "object") yield JSON.stringify(value);
  else if (value instanceof JsonEntries) yield* objectTokens(value.entries, newline);
  else if (Symbol.iterator in value) yield* arrayTokens(value, newline);
  else yield* objectTokens(Object.entries(value), newline);
}

function* arrayTokens(items: Iterable<Json>, newline: string): Generator<string, void> {
  let before = "[ ";
  for (const item of items) {
    yield before;
    yield* tokens(item, newline);
    before = ", ";
  }
  yield before === "[ " ? "[ ]" : " ]";
}

function* objectTokens(
  entries: Iterable<readonly [string, Json | undefined]>,
  newline: string,
): Generator<string, void> {
  let before = "{";
  for (const [key, value] of entries) {
    if (value === undefined) continue;
    yield `${before}${newline}  ${JSON.stringify(key)} : `;
    yield* tokens(value, `${newline}  `);
    before = ",";
  }
  yield before === "{" ? "{ }" : `${newline}}`;
}
