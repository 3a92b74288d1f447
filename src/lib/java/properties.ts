import { OperationalError } from "../error.ts";
import { hideSecrets } from "../text/secrets.ts";
import { decodeLine, decodeText, textLayout, textLines, type WideEncoding } from "../text/text-file.ts";

/** A property and its location. `line` counts from 1, and is undefined for properties that are not from a file. */
export interface Property {
  readonly key: string;
  readonly value: string;
  /** The file's path, or another source such as `--override`. */
  readonly origin: string;
  readonly line: number | undefined;
  /** The value as its writer sees it, if that differs: in the file's encoding, or before variables were resolved. */
  readonly written?: string;
  /** The key in the file, if that is a synonym of `key`. */
  readonly writtenKey?: string;
  /** The parts of the value that came from config providers. Messages must not show them. */
  readonly provided?: readonly string[];
  /** The value is meant exactly as it is, for example because it has escapes that nobody types by accident. */
  readonly deliberate?: true;
  /** How another program would read the value differently, without quoting it. */
  readonly ambiguity?: string;
  /** Set on a file's first property if the way in which the file was saved hides it from Java. */
  readonly savedWith?: "byte order mark" | WideEncoding;
}

/** Ordered by first appearance. If a key is repeated, the last value wins. */
export type Properties = ReadonlyMap<string, Property>;

export function placeOf(property: Property): string {
  return property.line === undefined ? property.origin : `${property.origin}:${property.line}`;
}

/** `key=value` for a message, without any secret. */
export function quoteProperty({ key, value, written = value }: Property): string {
  return hideSecrets(`${key}=${written}`);
}

/** The clients' keys that have no dot, or are often left empty. */
const CLIENT_KEY = /^(?:acks|retries|debug|partitioner|log_level|(?:ssl|sasl|client|group|interceptor)(?:\.[a-z]+)+)$/;

/**
 * An unrecognized key for a message. `before` are the keys that precede it: a private key or a JAAS entry that is
 * pasted on several lines is read as further properties, so after a secret only a well-formed one is shown.
 */
export function quoteKey({ key, value }: Property, before: readonly string[]): string {
  const isDotted = /^\w[\w-]*(\.[\w-]+)+$/.test(key);
  const wellFormed = (isDotted && value !== "") || CLIENT_KEY.test(key);
  return hideSecrets(key, wellFormed ? [] : before);
}

/**
 * Parses java.util.Properties syntax: `key=value`, `key: value` or `key value`; comments after `#` or `!`; line
 * continuation with a trailing backslash; the escapes \t \n \r \f \uXXXX, and \ before any other character. A value's
 * leading whitespace is dropped and its trailing whitespace kept. Throws ERR_PROPERTIES for a malformed \u escape.
 */
export function parseProperties(text: string, origin: string): Properties {
  return parse(text, origin, (line) => line);
}

/** Translates a line of another syntax, as its writer sees it, to Java's. Undefined leaves the line as it is. */
type Translate = (line: string, next: string) => string | undefined;

/**
 * Parses a properties file that a user wrote. Values are ISO 8859-1, as in Java, because data is stored under the paths
 * and names that follow from this reading. Unlike Java, skips a byte order mark and reads UTF-16.
 */
export function decodeProperties(bytes: Buffer, origin: string, translate?: Translate): Properties {
  const { wide, markBytes } = textLayout(bytes);
  const properties =
    wide === undefined
      ? parse(bytes.toString("latin1", markBytes), origin, decodeLine, translate)
      : parse(decodeText(bytes), origin, (line) => line, translate);
  const [first] = properties.values();
  const savedWith = wide ?? (markBytes > 0 && first?.line === 1 ? "byte order mark" : undefined);
  if (first !== undefined && savedWith !== undefined) properties.set(first.key, { ...first, savedWith });
  return properties;
}

const WINDOWS_PATH = /(?:^|,)\s*"?[a-z]:\\/i;

/** `asWritten` returns a line as its writer sees it. */
function parse(
  text: string,
  origin: string,
  asWritten: (line: string) => string,
  translate?: Translate,
): Map<string, Property> {
  const lines = textLines(text);
  const properties = new Map<string, Property>();
  for (let index = 0; index < lines.length; index++) {
    const line = index + 1;
    let logical = withoutIndent(lines[index]);
    if (logical === "" || logical.startsWith("#") || logical.startsWith("!")) continue;
    const translated = translate?.(asWritten(logical), lines[index + 1] ?? "");
    logical = translated ?? logical;
    while (/(?<!\\)(?:\\\\)*\\$/.test(logical)) {
      index++;
      logical = logical.slice(0, -1) + withoutIndent(lines[index]);
    }
    const seen = translated ?? asWritten(logical);
    const plain = (part: string): string => unescape(part, seen, `${origin}:${line}`);
    const [seenKey, seenValue] = splitEntry(seen);
    const key = plain(seenKey);
    const value = plain(seen === logical ? seenValue : splitEntry(logical)[1]);
    const written = WINDOWS_PATH.test(seenValue) ? seenValue : seen === logical ? value : plain(seenValue);
    const deliberate = written === value && /\\[u#"'$~]/.test(seenValue);
    properties.set(key, {
      key,
      value,
      origin,
      line,
      ...(written !== value && { written }),
      ...(deliberate && { deliberate }),
    });
  }
  return properties;
}

function splitEntry(line: string): [key: string, value: string] {
  const [, key = "", value = ""] = /^((?:\\.|[^\\=: \t\f])*)[ \t\f]*[=:]?[ \t\f]*(.*)$/s.exec(line) ?? [];
  return [key, value];
}

/** `overrides` win, as if their lines followed those of `base`. */
export function mergeProperties(base: Properties, overrides: Properties): Properties {
  return new Map([...base, ...overrides]);
}

/**
 * ASCII text that java.util.Properties reads back as these entries. Values need none of the characters in `escaped`
 * to be escaped; the default is those that Java escapes.
 */
export function formatProperties(entries: Iterable<readonly [key: string, value: string]>, escaped = "=:#!"): string {
  let text = "";
  for (const [key, value] of entries)
    text += `${escape(key, "=:#! ")}=${escape(value, escaped).replace(/^ /, "\\ ")}\n`;
  return text;
}

function withoutIndent(line: string | undefined): string {
  return line === undefined ? "" : line.replace(/^[ \t\f]+/, "");
}

const escapes: Readonly<Record<string, string>> = { t: "\t", n: "\n", r: "\r", f: "\f" };

function unescape(text: string, logicalLine: string, place: string): string {
  return text.replace(/\\(?:u(.{0,4})|(.))/gs, (_whole, hex: string | undefined, char: string | undefined) => {
    if (char !== undefined) return escapes[char] ?? char;
    if (hex !== undefined && /^[0-9a-fA-F]{4}$/.test(hex)) return String.fromCharCode(Number.parseInt(hex, 16));
    throw new OperationalError(
      "ERR_PROPERTIES",
      `${place}: \\u must be followed by four hexadecimal digits, not by "${hideSecrets(hex ?? "", [logicalLine])}"; ` +
        "write a backslash, as in a Windows path, as \\\\",
    );
  });
}

const named: Readonly<Record<string, string>> = { "\t": "\\t", "\n": "\\n", "\r": "\\r", "\f": "\\f" };

function escape(text: string, chars: string): string {
  return escapeNonAscii(
    text.replace(/[ -/:-@\\]/g, (char) => (char === "\\" || chars.includes(char) ? `\\${char}` : char)),
  );
}

/** Writes all but printable ASCII characters as the escapes of a properties file. */
export function escapeNonAscii(text: string): string {
  return text.replace(
    /[^\x20-\x7e]/g,
    (char) => named[char] ?? `\\u${char.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}`,
  );
}
