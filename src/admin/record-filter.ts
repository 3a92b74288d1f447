import type { ConsumedRecord } from "../kafka/client/fetched-batches.ts";
import { ignoreOperational, UsageError } from "../lib/error.ts";
import { compareDecimals, parseDecimal, type Decimal } from "../schemas/decimal.ts";
import { digitsOf, isObject, own, parseJson, printJson, type Json } from "../schemas/exact-json.ts";
import type { RecordDecoder } from "../schemas/record-decoder.ts";

/** Conditions on records, such as `value.items[0].price>=10`. The manual has the rules: reference/cli.md#filters. */

const FILTERS_MAX = 20;
const FILTER_LENGTH_MAX = 1000;

/** Each operator comes before its own prefix. */
const OPERATORS = ["==", "!=", "!~", "<=", ">=", "=", "~", "<", ">"] as const;
type Operator = (typeof OPERATORS)[number];

type Target =
  | { readonly part: "key" | "value"; readonly path: readonly (string | number)[] }
  | { readonly part: "header"; readonly name: string };

export interface RecordFilter {
  readonly target: Target;
  readonly operator: Operator;
  readonly text: string;
  /** The operand as a number, if it is one. */
  readonly number: Decimal | undefined;
  /** Whether the operand is `null`, without quotes. */
  readonly isNull: boolean;
}

type Fail = (problem: string) => UsageError;

const PART = /^(?:key|value|header)(?![\w-])/;
/** `.name`, `."any name"` or `[index]`. */
const STEP = /^(?:\.([^\s."[\]=!~<>]+)|\.("(?:[^"\\]|\\.)*")|\[(\d{1,9})\])/;

/** Throws ERR_USAGE, with a message that names the filter. */
export function parseFilters(texts: readonly string[]): RecordFilter[] {
  if (texts.length > FILTERS_MAX) throw new UsageError(`too many filters: give at most ${FILTERS_MAX}`);
  return texts.map(parseFilter);
}

function parseFilter(source: string): RecordFilter {
  if (source.length > FILTER_LENGTH_MAX)
    throw new UsageError(`a filter is too long: it may have at most ${FILTER_LENGTH_MAX} characters`);
  const fail: Fail = (problem) => new UsageError(`invalid filter '${source}': ${problem}`);
  const { target, rest } = parseTarget(source.trim(), fail);
  const operator = OPERATORS.find((one) => rest.startsWith(one));
  if (operator === undefined) {
    const place = rest === "" ? "at its end" : `at '${rest}'`;
    throw fail(`expected =, !=, ~ (contains), !~, <, <=, > or >= ${place}`);
  }
  const operand = rest.slice(operator.length).trim();
  if (/^[=~<>']/.test(operand))
    throw fail(`unexpected ${operand[0]} after ${operator}; if it is part of the text, put the text in double quotes`);
  const text = operand.startsWith('"') ? unquote(operand, fail) : operand;
  const number = parseDecimal(text);
  const needsNumber = /[<>]/.test(operator);
  if (needsNumber && number === undefined) throw fail(`expected a number after ${operator}`);
  return { target, operator, text, number, isNull: operand === "null" };
}

function parseTarget(source: string, fail: Fail): { target: Target; rest: string } {
  const part = PART.exec(source)?.[0];
  if (part === undefined) throw fail("start it with key, value or header, as in value.status=paid");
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
  if (!isName) throw fail("name the header, as in header.source=web");
  return { target: { part: "header", name: path.join(".") }, rest };
}

function unquote(quoted: string, fail: Fail): string {
  return parseJson(quoted, () => fail(`${quoted} is not a valid JSON string`)) as string;
}

/** What a filter looks at: plain bytes, or a piece of JSON. It is null if it is missing. */
type Found = Buffer | Json;

/** Whether the record meets all the filters. With a decoder, the record must have been through its `decode`. */
export function matchesFilters(
  filters: readonly RecordFilter[],
  record: Pick<ConsumedRecord, "key" | "value" | "headers">,
  decoder?: Pick<RecordDecoder, "get">,
): boolean {
  const documents: { key?: Json; value?: Json } = {};
  const find = (target: Target): Found[] => {
    if (target.part === "header") {
      const values = record.headers.filter(({ key }) => key === target.name).map(({ value }) => value);
      return values.length > 0 ? values : [null];
    }
    const { part, path } = target;
    const bytes = record[part];
    if (bytes === null) return [null];
    const decoded = decoder?.get(bytes);
    const json = decoded !== undefined && "json" in decoded ? decoded.json : undefined;
    if (json === undefined && path.length === 0) return [bytes];
    if (!(part in documents)) documents[part] = documentOf(json ?? containerText(bytes));
    return [path.reduce(child, documents[part] ?? null)];
  };
  return filters.every((filter) => holds(filter, find(filter.target)));
}

/** Only objects and arrays have fields. Other data is not parsed, because a parser that fails is slow. */
function containerText(bytes: Buffer): string {
  const text = bytes.toString();
  return /^\s*[[{]/.test(text) ? text : "null";
}

/** Text that is not JSON has no fields. */
function documentOf(text: string): Json {
  try {
    return parseJson(text, (_place, problem) => new UsageError(problem));
  } catch (error) {
    return ignoreOperational(error) ?? null;
  }
}

function child(parent: Json, step: string | number): Json {
  if (Array.isArray(parent)) return parent[Number(step)] ?? null;
  return isObject(parent) ? (own(parent, String(step)) ?? null) : null;
}

/** There are several candidates for a repeated header. */
function holds(filter: RecordFilter, candidates: readonly Found[]): boolean {
  switch (filter.operator) {
    case "=":
    case "==":
      return candidates.some((found) => equals(found, filter));
    case "!=":
      return !candidates.some((found) => equals(found, filter));
    case "~":
      return candidates.some((found) => contains(found, filter));
    case "!~":
      return !candidates.some((found) => contains(found, filter));
    case "<":
      return candidates.some((found) => compare(found, filter) < 0);
    case "<=":
      return candidates.some((found) => compare(found, filter) <= 0);
    case ">":
      return candidates.some((found) => compare(found, filter) > 0);
    case ">=":
      return candidates.some((found) => compare(found, filter) >= 0);
  }
}

function equals(found: Found, filter: RecordFilter): boolean {
  if (filter.isNull) return found === null;
  if (found === null) return false;
  const isNumber = !Buffer.isBuffer(found) && digitsOf(found) !== undefined;
  return isNumber ? compare(found, filter) === 0 : textOf(found) === filter.text;
}

function contains(found: Found, { text }: RecordFilter): boolean {
  return found !== null && textOf(found).includes(text);
}

/** NaN unless both are numbers. Digits in a string count, since Protobuf's JSON writes 64-bit integers that way. */
function compare(found: Found, { number }: RecordFilter): number {
  const actual = parseDecimal(textOf(found));
  return actual === undefined || number === undefined ? NaN : compareDecimals(actual, number);
}

function textOf(found: Found): string {
  if (typeof found === "string") return found;
  return Buffer.isBuffer(found) ? found.toString() : printJson(found);
}
