import { OperationalError } from "../error.ts";
import { hideSecrets } from "../text/secrets.ts";
import {
  decodeLeniently,
  encodingError,
  isUnmarkedUtf16,
  REPLACEMENT,
  textLayout,
  textLines,
  unmarkedUtf16Error,
  type WideEncoding,
} from "../text/text-file.ts";

/** A property and its location. `line` counts from 1, and is undefined for properties that are not from a file. */
export interface Property {
  readonly key: string;
  readonly value: string;
  /** The file's path, or another source such as `--override`. */
  readonly origin: string;
  readonly line: number | undefined;
  /** For messages: the value as an editor for UTF-8 shows it, or before variables were resolved. Only if that differs. */
  readonly written?: string;
  /** The value in UTF-8, if that differs and the file's byte order mark names that encoding. */
  readonly asMarked?: string;
  /** The parts of the value that came from config providers. Messages must not show them. */
  readonly provided?: readonly string[];
  /** The value is meant exactly as it is, for example because it has escapes that nobody types by accident. */
  readonly deliberate?: true;
  /** Nobody wrote it: it follows from the property at this location. */
  readonly derived?: true;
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
  return parse(text, origin);
}

/**
 * Parses a properties file that a user wrote. It is ISO 8859-1, as in Java, also after the byte order mark of UTF-8,
 * because data is stored under the paths and names that follow from this reading. Unlike Java, skips that mark, and reads
 * UTF-16 that has one. Throws ERR_PROPERTIES or ERR_FILE.
 */
export function decodeProperties(bytes: Buffer, origin: string): Properties {
  const { wide, markBytes } = textLayout(bytes);
  if (wide !== undefined) return decodeUnicodeProperties(bytes, origin);
  const reading = { isLatin1: true, isMarked: markBytes > 0 };
  return parseFile(bytes, bytes.toString("latin1", markBytes), origin, reading);
}

/** Translates a line of another syntax to Java's. */
type Translate = (line: string) => string;

/** For the properties files that other programs read as UTF-8. Their comments may have any bytes. Throws as above. */
export function decodeUnicodeProperties(bytes: Buffer, origin: string, translate?: Translate): Properties {
  const check = (line: string, place: string): void => {
    if (line.includes(REPLACEMENT)) throw encodingError(place, textLayout(bytes).wide);
  };
  return parseFile(bytes, decodeLeniently(bytes), origin, { translate, check });
}

/** How an editor for UTF-8 shows text that was read as ISO 8859-1. */
function shownAsUtf8(text: string): string {
  return text.replace(/[\x80-\xff]+/g, (run) => Buffer.from(run, "latin1").toString());
}

/** The first match, for a message. In text from a properties file, one character may have become several. */
export function findCharacters(pattern: RegExp, text: string): string | undefined {
  const shown = shownAsUtf8(text);
  return pattern.exec(shown.includes(REPLACEMENT) ? text : shown)?.[0];
}

function parseFile(bytes: Buffer, text: string, origin: string, reading: Reading): Properties {
  // No key of such a file would be known, so a server would start with its defaults, in another directory.
  if (isUnmarkedUtf16(text)) throw unmarkedUtf16Error(origin);
  const properties = parse(text, origin, reading);
  const { wide, markBytes } = textLayout(bytes);
  const [first] = properties.values();
  const savedWith = wide ?? (markBytes > 0 && first?.line === 1 ? "byte order mark" : undefined);
  if (first !== undefined && savedWith !== undefined) properties.set(first.key, { ...first, savedWith });
  return properties;
}

const WINDOWS_PATH = /(?:^|,)\s*"?[a-z]:\\/i;

interface Reading {
  readonly isLatin1?: boolean;
  /** The file begins with the byte order mark of UTF-8. */
  readonly isMarked?: boolean;
  readonly translate?: Translate | undefined;
  /** Sees each entry with its continuation lines, but no comment. */
  readonly check?: (line: string, place: string) => void;
}

function parse(text: string, origin: string, reading: Reading = {}): Map<string, Property> {
  const lines = textLines(text);
  const properties = new Map<string, Property>();
  for (let index = 0; index < lines.length; index++) {
    const line = index + 1;
    let logical = withoutIndent(lines[index]);
    if (logical === "" || logical.startsWith("#") || logical.startsWith("!")) continue;
    logical = reading.translate?.(logical) ?? logical;
    while (/(?<!\\)(?:\\\\)*\\$/.test(logical)) {
      index++;
      logical = logical.slice(0, -1) + withoutIndent(lines[index]);
    }
    reading.check?.(logical, `${origin}:${line}`);
    const property = propertyOf(logical, origin, line, reading);
    properties.set(property.key, property);
  }
  return properties;
}

function propertyOf(logical: string, origin: string, line: number, { isLatin1, isMarked }: Reading): Property {
  const shown = isLatin1 === true ? shownAsUtf8(logical) : logical;
  const plain = (part: string): string => unescape(part, shown, `${origin}:${line}`);
  const [key = "", value = ""] = splitEntry(logical).map(plain);
  const [, shownValue] = splitEntry(shown);
  const inUtf8 = shown === logical ? value : plain(shownValue);
  const written = WINDOWS_PATH.test(shownValue) ? shownValue : inUtf8;
  const deliberate = written === value && /\\[u#"'$~]/.test(shownValue);
  return {
    key,
    value,
    origin,
    line,
    ...(written !== value && { written }),
    ...(isMarked === true && inUtf8 !== value && !shownValue.includes(REPLACEMENT) && { asMarked: inUtf8 }),
    ...(deliberate && { deliberate }),
  };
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
