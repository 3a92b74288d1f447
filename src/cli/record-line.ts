import { OperationalError } from "../lib/error.ts";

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
export function parseLine(line: string, number: number, rules: LineRules): LineRecord {
  let rest = line;
  const part = (wanted: boolean, separator: string, what: string): string | undefined => {
    if (!wanted) return undefined;
    const at = rest.indexOf(separator);
    if (at < 0) {
      if (rules.lenient) return undefined;
      throw new OperationalError(
        "ERR_LINE",
        `line ${number} has no ${what} (separator ${JSON.stringify(separator)} not found): ${line}`,
      );
    }
    const found = rest.slice(0, at);
    rest = rest.slice(at + separator.length);
    return found;
  };
  const headers = part(rules.headers, rules.headersDelimiter, "headers");
  const key = part(rules.key, rules.keySeparator, "key");
  const bytes = (text: string | undefined): Buffer | null =>
    text === undefined || text === rules.nullMarker ? null : Buffer.from(text);
  return {
    headers: headers === undefined || headers === rules.nullMarker ? [] : parseHeaders(headers, number, rules, bytes),
    key: bytes(key),
    value: bytes(rest),
  };
}

function parseHeaders(
  text: string,
  number: number,
  { headersSeparator, headersKeySeparator, lenient, nullMarker }: LineRules,
  bytes: (text: string | undefined) => Buffer | null,
): LineRecord["headers"] {
  const pairs = text.split(headersSeparator);
  // Like Java's split: trailing empty parts are dropped, but text without a separator is one part, even if empty.
  if (pairs.length > 1) while (pairs.at(-1) === "") pairs.pop();
  return pairs.map((pair) => {
    const at = pair.indexOf(headersKeySeparator);
    if (at < 0 && !lenient)
      throw new OperationalError(
        "ERR_LINE",
        `line ${number} has a header without ${JSON.stringify(headersKeySeparator)}: ${pair}`,
      );
    if (at < 0) return { key: pair, value: null };
    const key = pair.slice(0, at);
    if (key === nullMarker)
      throw new OperationalError("ERR_LINE", `line ${number} has a header whose key is null: ${pair}`);
    return { key, value: bytes(pair.slice(at + headersKeySeparator.length)) };
  });
}
