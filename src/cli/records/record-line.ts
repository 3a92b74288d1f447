import { isUtf8 } from "node:buffer";
import type { Long } from "../../lib/bytes/long.ts";
import { OperationalError } from "../../lib/error.ts";

/** How a line of text encodes a record: `[headers DELIMITER][key SEPARATOR]value`. */
export interface LineRules {
  readonly key: boolean;
  readonly keySeparator: string;
  readonly headers: boolean;
  readonly headersDelimiter: string;
  /** Between two headers, and between a header's key and its value. */
  readonly headersSeparator: string;
  readonly headersKeySeparator: string;
  /** If a separator is missing, treat that part as absent instead of failing. */
  readonly lenient: boolean;
  /** Also accept what `consume` prints for no headers: NO_HEADERS, or the empty text of a template. */
  readonly acceptsPrintedHeaders?: boolean;
  /** Text that represents null as the headers, key, value or a header's value; undefined for none. */
  readonly nullMarker: string | undefined;
}

export const DEFAULT_LINE_RULES: LineRules = {
  key: false,
  keySeparator: "\t",
  headers: false,
  headersDelimiter: "\t",
  headersSeparator: ",",
  headersKeySeparator: ":",
  lenient: false,
  nullMarker: undefined,
};

export interface LineRecord {
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[];
  readonly partition?: number | undefined;
  readonly timestamp?: Long | undefined;
}

export interface NumberedRecord {
  readonly record: LineRecord;
  /** Of its line, counted from 1. */
  readonly number: number;
}

/**
 * Returns why the rules are ambiguous, or undefined if they are not. The key separator may equal the headers delimiter,
 * because headers always come before the key.
 */
export function ruleConflict({
  key,
  keySeparator,
  headers,
  headersDelimiter,
  headersSeparator,
  headersKeySeparator,
  nullMarker,
}: LineRules): string | undefined {
  const ofHeaders = [
    ["headers.delimiter", headersDelimiter],
    ["headers.separator", headersSeparator],
    ["headers.key.separator", headersKeySeparator],
  ] as const;
  const empty = [...(key ? [["key.separator", keySeparator] as const] : []), ...(headers ? ofHeaders : [])].find(
    ([, text]) => text === "",
  );
  if (empty !== undefined) return `${empty[0]} is empty`;
  const all = nullMarker === undefined ? ofHeaders : [...ofHeaders, ["null.marker", nullMarker] as const];
  for (const [index, [name, text]] of all.entries()) {
    const other = all.slice(index + 1).find(([, one]) => one === text);
    if (other !== undefined) return `${name} and ${other[0]} are both ${JSON.stringify(text)}`;
  }
  return nullMarker === keySeparator
    ? `null.marker and key.separator are both ${JSON.stringify(nullMarker)}`
    : undefined;
}

/**
 * Parses line `number` (counted from 1). Each part extends to the first occurrence of its separator; throws ERR_LINE if
 * that is missing. Source: core/…/tools/ConsoleProducer.scala, LineMessageReader, of Kafka 3.8 and 2.7.1. Header
 * separators are literal text here, but regular expressions in Kafka.
 */
export function parseLine(line: Buffer, number: number, rules: LineRules): LineRecord {
  let rest = line;
  const part = (wanted: boolean, separator: string, what: string): Buffer | null => {
    if (!wanted) return null;
    const halves = cut(rest, separator);
    if (halves === undefined) {
      if (rules.lenient) return null;
      throw new OperationalError(
        "ERR_LINE",
        `line ${number} has no ${what} (separator ${JSON.stringify(separator)} not found): ${line.toString()}`,
      );
    }
    rest = halves[1];
    return unlessNull(halves[0], rules);
  };
  const headers = part(rules.headers, rules.headersDelimiter, "headers");
  const key = part(rules.key, rules.keySeparator, "key");
  return { headers: headers === null ? [] : parseHeaders(headers, number, rules), key, value: unlessNull(rest, rules) };
}

/** The bytes before and after the first occurrence of the separator, which is encoded as UTF-8. */
function cut(bytes: Buffer, separator: string): [Buffer, Buffer] | undefined {
  const at = bytes.indexOf(separator);
  return at < 0 ? undefined : [bytes.subarray(0, at), bytes.subarray(at + Buffer.byteLength(separator))];
}

function unlessNull(bytes: Buffer, { nullMarker }: LineRules): Buffer | null {
  return nullMarker !== undefined && bytes.equals(Buffer.from(nullMarker)) ? null : bytes;
}

function parseHeaders(bytes: Buffer, number: number, rules: LineRules): LineRecord["headers"] {
  const { headersSeparator, headersKeySeparator, lenient, acceptsPrintedHeaders = false } = rules;
  if (acceptsPrintedHeaders && ["", "NO_HEADERS"].includes(bytes.toString())) return [];
  const pairs = bytes
    .toString("latin1")
    .split(Buffer.from(headersSeparator).toString("latin1"))
    .map((pair) => Buffer.from(pair, "latin1"));
  // Like Java's split: trailing empty parts are dropped, but text without a separator is one part, even if empty.
  if (pairs.length > 1) while (pairs.at(-1)?.length === 0) pairs.pop();
  // A header's key is text in the protocol, so unlike its value it is decoded.
  return pairs.map((pair) => {
    const invalid = (problem: string): OperationalError =>
      new OperationalError("ERR_LINE", `line ${number} has a header ${problem}: ${pair.toString()}`);
    const textOf = (name: Buffer): string => {
      if (!isUtf8(name)) throw invalid("whose key is not UTF-8 (convert the input with iconv -t UTF-8)");
      // This drops the byte order mark before a file's first key.
      return new TextDecoder().decode(name);
    };
    const [key, value] = cut(pair, headersKeySeparator) ?? [];
    if (key === undefined || value === undefined) {
      if (!lenient) throw invalid(`without ${JSON.stringify(headersKeySeparator)}`);
      return { key: textOf(pair), value: null };
    }
    if (unlessNull(key, rules) === null) throw invalid("whose key is null");
    return { key: textOf(key), value: unlessNull(value, rules) };
  });
}
