import { isNumber, LosslessNumber } from "lossless-json";
import type { ConsumedRecord } from "../kafka/client/fetch/fetched-batches.ts";
import { toError, UsageError } from "../lib/error.ts";
import { isFoundInEitherForm } from "../lib/text/json-escapes.ts";
import { compareDecimals, parseDecimal, type Decimal } from "../schemas/decimal.ts";
import { digitsOf, parseDocument, printJson, type Json } from "../schemas/exact-json.ts";
import { chosenText, namesSchema, type Decoder } from "../schemas/record-decoder.ts";
import { asDate, exactTime, withDates } from "../schemas/times.ts";
import type { DecodeNotes } from "../schemas/types.ts";
import { asUuid, isUuid } from "../schemas/uuid.ts";
import { binaryNumberIn } from "./dead-letters/frameworks.ts";
import {
  documentIn,
  envelopePayload,
  fieldAt,
  mayBeEnvelope,
  parseTarget,
  pathsIn,
  unquote,
  type DataTarget,
  type Fail,
  type Path,
  type Target,
} from "./field-paths.ts";

/** Conditions on records, such as `value.items[0].price>=10`. The manual has the rules: reference/records.md#filters. */

const FILTERS_MAX = 20;
const FILTER_LENGTH_MAX = 1000;
const FILTER_EXAMPLES = { field: "value.status=paid", header: "header.source=web" };

/** Each operator comes before its own prefix. */
const OPERATORS = ["==", "!=", "!~", "<=", ">=", "=", "~", "<", ">"] as const;
type Operator = (typeof OPERATORS)[number];

export interface RecordFilter {
  readonly target: Target;
  readonly operator: Operator;
  readonly text: string;
  /** The operand as a number, if it is one. */
  readonly number: Decimal | undefined;
  /** The operand in seconds since the epoch, if it is a time. */
  readonly time: Decimal | undefined;
  /** Whether the operand is `null`, without quotes. */
  readonly isNull: boolean;
}

/** As in `1 && value.b=2`, which other tools accept. */
const SECOND_CONDITION = /^[^"]*(?:&&|\|\||\sand\s|\sor\s)\s*(?:key|value|header)\b\S*\s*[=!~<>]/i;

/** Throws ERR_USAGE, with a message that names the filter. */
export function parseFilters(texts: readonly string[]): RecordFilter[] {
  if (texts.length > FILTERS_MAX) throw new UsageError(`too many filters: give at most ${FILTERS_MAX}`);
  return texts.map(parseFilter);
}

function parseFilter(source: string): RecordFilter {
  if (source.length > FILTER_LENGTH_MAX)
    throw new UsageError(`a filter is too long: it may have at most ${FILTER_LENGTH_MAX} characters`);
  const fail: Fail = (problem) => new UsageError(`invalid filter '${source}': ${problem}`);
  const { target, rest } = parseTarget(source.trim(), fail, FILTER_EXAMPLES);
  const operator = OPERATORS.find((one) => rest.startsWith(one));
  if (operator === undefined) {
    const place = rest === "" ? "at its end" : `at '${rest}'`;
    throw fail(`expected =, !=, ~ (contains), !~, <, <=, > or >= ${place}`);
  }
  const operand = rest.slice(operator.length).trim();
  if (/^[=~<>']/.test(operand))
    throw fail(`unexpected ${operand[0]} after ${operator}; if it is part of the text, put the text in double quotes`);
  if (SECOND_CONDITION.test(operand))
    throw fail(
      "give each condition as a filter of its own, and all must match; if this is one text, put it in double quotes",
    );
  const text = operand.startsWith('"') ? unquote(operand, fail) : operand;
  const number = parseDecimal(text);
  const isOrdering = /[<>]/.test(operator);
  const isLiteral = operator.endsWith("~") || (operand.startsWith('"') && !isOrdering);
  const time = isLiteral ? undefined : exactTime(text);
  if (isOrdering && (number ?? time) === undefined)
    throw fail(`expected a number after ${operator}, or a time such as 2026-11-22T14:05Z`);
  return { target, operator, text, number, time, isNull: operand === "null" };
}

/** What a filter looks at: plain bytes, or a piece of JSON. It is null if it is missing. */
type Found = Buffer | Json;

/** Whether a record matches, or why that cannot be told. A caller must report the problem. */
type Verdict = boolean | { readonly problem: string };

type FilteredRecord = Pick<ConsumedRecord, "key" | "value" | "headers">;
type Results = Pick<Decoder, "get"> | undefined;

/** One filter that does not match settles the verdict. With a decoder, the record must be in its current slice. */
export function applyFilters(filters: readonly RecordFilter[], record: FilteredRecord, decoder?: Results): Verdict {
  const judge = new RecordJudge(record, decoder);
  let verdict: Verdict = true;
  for (const filter of filters) {
    const next = judge.apply(filter);
    if (next === false) return false;
    if (verdict === true) verdict = next;
  }
  return verdict;
}

/** Applies filters to one record, and parses its key and value only once. */
class RecordJudge {
  readonly #record: FilteredRecord;
  readonly #decoder: Results;
  readonly #documents: { key?: Json; value?: Json } = {};

  constructor(record: FilteredRecord, decoder: Results) {
    this.#record = record;
    this.#decoder = decoder;
  }

  apply(filter: RecordFilter): Verdict {
    const { target } = filter;
    if (target.part !== "header") return this.#applyToData(filter, target);
    const values = this.#record.headers
      .filter(({ key }) => key === target.name)
      .map((header) => binaryNumberIn(header) ?? header.value);
    return holds(filter, values.length > 0 ? values : [null]);
  }

  #applyToData(filter: RecordFilter, target: DataTarget): Verdict {
    const { part, path } = target;
    const bytes = this.#record[part];
    if (bytes === null) return holds(filter, [null]);
    const decoded = this.#decoder?.get(bytes);
    const utf8 = chosenText(bytes, decoded);
    const isText = utf8 !== undefined;
    if (!isText && decoded !== undefined && "json" in decoded)
      return this.#applyToJson(filter, target, decoded.json, decoded);

    const isWhole = path.length === 0;
    const isUndecoded = !isText && (decoded !== undefined || namesSchema(this.#record, part));
    if (isUndecoded) {
      if (isWhole && isSettledByBytes(filter, bytes)) return holds(filter, [bytes]);
      if (decoded !== undefined && "problem" in decoded) return { problem: decoded.problem };
      return {
        problem: `the ${part} seems to have a schema. Name the registry with --registry, or choose its format`,
      };
    }
    if (isWhole) return this.#applyToWhole(filter, utf8 ?? bytes);
    // This also removes a byte order mark.
    const text = (utf8 ?? bytes).toString().trimStart();
    return mayHaveField(text, target) ? this.#applyToJson(filter, target, text) : holds(filter, [null]);
  }

  #applyToWhole(filter: RecordFilter, bytes: Buffer): Verdict {
    try {
      return holds(filter, [bytes, ...connectPayload(bytes, filter)]);
    } catch (error) {
      // A payload that is nested too deeply to be printed has no text to compare.
      if (error instanceof RangeError) return holds(filter, [bytes]);
      throw error;
    }
  }

  #applyToJson(filter: RecordFilter, { part, path }: DataTarget, text: string, notes: DecodeNotes = {}): Verdict {
    try {
      const document = (this.#documents[part] ??= parseDocument(text));
      const valueAt = (steps: Path): Json =>
        comparable(fieldAt(document, steps), notes.logicalTypes?.[["", ...steps].join("/")], filter);
      const paths = pathsIn(document, path, notes);
      const dated = isContains(filter) ? withDates({ ...notes, json: text }) : undefined;
      if (dated === undefined) return holds(filter, paths.map(valueAt));
      const shown = parseDocument(dated);
      return holds(filter, [...paths.map(valueAt), ...paths.map((steps) => fieldAt(shown, steps))]);
    } catch (error) {
      if (error instanceof RangeError) return { problem: `the ${part} is nested too deeply` };
      return { problem: `the ${part} looks like JSON, but cannot be read: ${toError(error).message.slice(0, 200)}` };
    }
  }
}

function isContains({ operator }: RecordFilter): boolean {
  return operator.endsWith("~");
}

/** The data's payload, if it is in Connect's envelope. A null one is no tombstone. */
function connectPayload(bytes: Buffer, filter: RecordFilter): Json[] {
  // Parsing is slow, and the stored text has the same characters unless JSON escapes them.
  const isStoredTextEnough = filter.isNull || (isContains(filter) && !/["\\]/.test(filter.text));
  const text = isStoredTextEnough ? "" : bytes.toString();
  const payload = mayBeEnvelope(text) ? (envelopePayload(documentIn(text)) ?? null) : null;
  return payload === null ? [] : [payload];
}

/** Only the schema tells a decimal from a text such as "1.10", and gives a timestamp its unit. */
function comparable(value: Json, logicalType: string | undefined, { time, text }: RecordFilter): Json {
  if (isUuid(text)) return asUuid(value, logicalType);
  if (logicalType === "decimal" && typeof value === "string" && isNumber(value)) return new LosslessNumber(value);
  return time === undefined ? value : asDate(value, logicalType);
}

/** Data that is not decoded still shows that it is no tombstone, and that it contains a text. */
function isSettledByBytes(filter: RecordFilter, bytes: Buffer): boolean {
  return isContains(filter) ? contains(bytes, filter) : filter.isNull;
}

/** Only a filter with an index takes a text such as `[INFO] started` for JSON. */
function mayHaveField(text: string, { path }: DataTarget): boolean {
  return text.startsWith("[") ? Number.isInteger(Number(path[0])) : text.startsWith("{");
}

/** There are several candidates for a repeated header, an Avro container, Connect's envelope, and a time's two forms. */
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
  const isJsonNumber = !Buffer.isBuffer(found) && digitsOf(found) !== undefined;
  if (isJsonNumber) return compare(found, filter) === 0;
  const text = textOf(found);
  // A whole key, value or header is an identifier, however much it looks like a time.
  if (Buffer.isBuffer(found)) return text === filter.text;
  const areBothDigits = filter.number !== undefined && parseDecimal(text) !== undefined;
  return text === filter.text || (!areBothDigits && compareTimes(text, filter) === 0);
}

function contains(found: Found, { text }: RecordFilter): boolean {
  return found !== null && isFoundInEitherForm(textOf(found), (form) => form.includes(text));
}

/** NaN unless both are numbers or both are times. Digits in a string count as a number. */
function compare(found: Found, filter: RecordFilter): number {
  const text = textOf(found);
  const [actual, wanted] = [parseDecimal(text), filter.number];
  return actual === undefined || wanted === undefined ? compareTimes(text, filter) : compareDecimals(actual, wanted);
}

function compareTimes(text: string, { time }: RecordFilter): number {
  const actual = time && exactTime(text);
  return actual === undefined || time === undefined ? NaN : compareDecimals(actual, time);
}

function textOf(found: Found): string {
  if (typeof found === "string") return found;
  return Buffer.isBuffer(found) ? found.toString() : printJson(found);
}
