import { OperationalError } from "./error.ts";
import { hideSecrets } from "./secrets.ts";

/** A property and its location. `line` counts from 1, and is undefined for properties that are not from a file. */
export interface Property {
  readonly key: string;
  readonly value: string;
  /** The file's path, or another source such as `--override`. */
  readonly origin: string;
  readonly line: number | undefined;
}

/** Ordered by first appearance. If a key is repeated, the last value wins. */
export type Properties = ReadonlyMap<string, Property>;

export function placeOf(property: Property): string {
  return property.line === undefined ? property.origin : `${property.origin}:${property.line}`;
}

/** `key=value` for a message, without any secret. */
export function quoteProperty({ key, value }: Property): string {
  return hideSecrets(`${key}=${value}`);
}

/**
 * An unrecognized key for a message. `before` are the keys that precede it: a private key or a JAAS entry that is
 * pasted on several lines is read as further properties, so after a secret only a well-formed one is shown.
 */
export function quoteKey({ key, value }: Property, before: readonly string[]): string {
  const wellFormed = value !== "" && /^\w[\w-]*(\.[\w-]+)+$/.test(key);
  return hideSecrets(key, wellFormed ? [] : before);
}

/**
 * Parses java.util.Properties syntax: `key=value`, `key: value` or `key value`; comments after `#` or `!`; line
 * continuation with a trailing backslash; the escapes \t \n \r \f \uXXXX, and \ before any other character. A value's
 * leading whitespace is dropped and its trailing whitespace kept. Java reads these files as ISO 8859-1, so decode them
 * as "latin1" to match Apache. Throws ERR_PROPERTIES for a malformed \u escape.
 */
export function parseProperties(text: string, origin: string): Properties {
  const lines = text.split(/\r\n|\r|\n/);
  const properties = new Map<string, Property>();
  for (let index = 0; index < lines.length; index++) {
    const line = index + 1;
    let logical = withoutIndent(lines[index]);
    if (logical === "" || logical.startsWith("#") || logical.startsWith("!")) continue;
    while (/(?<!\\)(?:\\\\)*\\$/.test(logical)) {
      index++;
      logical = logical.slice(0, -1) + withoutIndent(lines[index]);
    }
    const match = /^((?:\\.|[^\\=: \t\f])*)[ \t\f]*[=:]?[ \t\f]*(.*)$/s.exec(logical);
    const [key = "", value = ""] = [match?.[1], match?.[2]].map((part = "") =>
      unescape(part, logical, `${origin}:${line}`),
    );
    properties.set(key, { key, value, origin, line });
  }
  return properties;
}

/** `overrides` win, as if their lines followed those of `base`. */
export function mergeProperties(base: Properties, overrides: Properties): Properties {
  return new Map([...base, ...overrides]);
}

/** ASCII text that java.util.Properties reads back as these entries; each comment becomes a line of its own. */
export function formatProperties(
  entries: Iterable<readonly [key: string, value: string]>,
  comments: readonly string[] = [],
): string {
  let text = comments.map((comment) => `#${comment}\n`).join("");
  for (const [key, value] of entries) {
    text += `${escape(key).replaceAll(" ", "\\ ")}=${escape(value).replace(/^ /, "\\ ")}\n`;
  }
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
      `${place}: \\u must be followed by four hexadecimal digits, not by "${hideSecrets(hex ?? "", [logicalLine])}"`,
    );
  });
}

const named: Readonly<Record<string, string>> = { "\t": "\\t", "\n": "\\n", "\r": "\\r", "\f": "\\f" };

function escape(text: string): string {
  return text
    .replace(/[\\=:#!]/g, "\\$&")
    .replace(
      /[^\x20-\x7e]/g,
      (char) => named[char] ?? `\\u${char.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}`,
    );
}
