import { createHash } from "node:crypto";
import type { ThreadProgram } from "../host/threads.ts";
import { errorCode, OperationalError, toError } from "../lib/error.ts";
import type { Converted, DecodeResult, SchemaJobs } from "./jobs.ts";
import { levelReasons } from "./levels.ts";
import { avroNames, parseSchema, protoImports } from "./parse.ts";
import { SliceBudget } from "./slices.ts";
import type { DecodeNotes, ParsedSchema, SchemaSource } from "./types.ts";

const CACHED_CHARACTERS_MAX = 2 * 1024 ** 2;
/** A schema's defaults can make a short line large, so a job ends once its results have this size. */
const ENCODED_BYTES_MAX = 1024 ** 2;
const cache = new Map<string, ParsedSchema>();
let cachedCharacters = 0;

function cached(source: SchemaSource): ParsedSchema {
  const key = JSON.stringify(source);
  let schema = cache.get(key);
  if (schema !== undefined) return schema;
  if (cachedCharacters > CACHED_CHARACTERS_MAX) {
    cache.clear();
    cachedCharacters = 0;
  }
  schema = parseSchema(source, "stored");
  cache.set(key, schema);
  cachedCharacters += key.length;
  return schema;
}

/** A record's fault is its own, but a schema's ends the whole job. */
function convert<T>(work: () => T): Converted<T> {
  try {
    return { value: work() };
  } catch (error) {
    if (errorCode(error) !== "ERR_SCHEMA_DATA") throw error;
    return { problem: toError(error).message };
  }
}

function attempt<T>(work: () => T): Converted<T> {
  try {
    return { value: work() };
  } catch (error) {
    if (error instanceof OperationalError) return { problem: error.message };
    // Named types and references can form a chain of any length without being nested in the text.
    // oxlint-disable-next-line odradek/no-message-matching -- V8 has no code for a stack overflow
    if (error instanceof RangeError && error.message.includes("call stack"))
      return { problem: "the schema's types or references are nested too deeply, or refer only to each other" };
    throw error;
  }
}

const JOBS: SchemaJobs = {
  parse({ source, strictness }) {
    const schema = strictness === "stored" ? cached(source) : parseSchema(source, strictness);
    return { canonical: schema.canonical(), normalized: schema.normalized() };
  },
  identify({ source, isNormalized }) {
    const schema = cached(source);
    const digest = (isReduced: boolean): string =>
      createHash("sha256").update(schema.identity({ isNormalized, isReduced })).digest("base64");
    return { whole: digest(false), reduced: digest(true) };
  },
  formatted: ({ source, format }) => cached(source).formatted(format),
  fieldNames: ({ source }) => cached(source).fieldNames(),
  check: ({ level, candidate, earlier, policy }) => levelReasons(level, candidate, earlier, policy),
  example: ({ source, message }) => cached(source).example(message),
  imports: ({ text }) => protoImports(text),
  avroNames: ({ text }) => avroNames(text),
  decode({ source, payloads, message, needsTypes, lengthLeft }) {
    const budget = new SliceBudget({ length: lengthLeft });
    const schema = cached(source);
    const results: DecodeResult[] = [];
    for (const payload of payloads) {
      const notes: DecodeNotes = {};
      const converted = convert(() => schema.decode(payload, { message, notes, needsTypes }));
      const hasNotes = "value" in converted && Object.keys(notes).length > 0;
      const result = hasNotes ? { ...converted, notes } : converted;
      results.push(result);
      budget.charge(result);
      if (budget.isSpent) break;
    }
    return results;
  },
  encode({ source, lines, message }) {
    const schema = cached(source);
    const values: Buffer[] = [];
    const ends: number[] = [];
    let length = 0;
    let problem: string | undefined;
    for (const line of lines) {
      const result = convert(() => schema.encode(line, message));
      if ("problem" in result) {
        problem = result.problem;
        break;
      }
      values.push(result.value);
      ends.push((length += result.value.length));
      if (length >= ENCODED_BYTES_MAX) break;
    }
    // Copied, since a small Buffer would take its whole pool along to the other thread.
    return { bytes: new Uint8Array(Buffer.concat(values)), ends, problem };
  },
};

/** The only way into the parsers. `SchemaWorker` runs it. */
export const program: ThreadProgram<{ job: keyof SchemaJobs }, Converted<unknown>> = {
  module: new URL("./schema-jobs.js", import.meta.url),
  run: (input) => attempt(() => JOBS[input.job](input as never)),
};
