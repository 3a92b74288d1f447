import { sep } from "node:path";
import { escapeNonAscii, findCharacters, placeOf, quoteProperty, type Property } from "../java/properties.ts";
import { mentionsSecret } from "../text/secrets.ts";
import { REPLACEMENT } from "../text/text-file.ts";

/**
 * Finds values that don't mean what their writer meant. They are explained, never corrected: a server may have stored
 * data under the value as Apache reads it.
 */

/** Spaces, invisible characters and punctuation that come from web pages and from Chinese input methods. */
const LOOKALIKE = /[\u00a0\u2000-\u200f\u2010-\u2015\u202f\u2060\u3000-\u3002\ufeff\uff01-\uff5e]/;

/** Explains the first character that passes for ASCII, if there is one. */
export function lookalikeIn(text: string): string | undefined {
  const char = findCharacters(LOOKALIKE, text);
  if (char === undefined) return undefined;
  const code = escapeNonAscii(char).replace("\\u", "U+");
  return `it contains ${code}, a character that is invisible or only looks like ASCII: type the line again`;
}

export interface Mistake {
  /** What is probably wrong with the value, and how to fix it. */
  readonly advice: string;
  readonly isUnresolvedVariable?: true;
}

/** `path`: the value names files or directories. */
export function mistakeIn(property: Property, { path = false } = {}): Mistake | undefined {
  const { key, value, written = value, provided } = property;
  if (mentionsSecret(key) || property.deliberate === true) return undefined;
  const text = (provided === undefined ? written : value).trim();
  if (/^#|\s(?:#|\/\/)|^[+-]?\d+#/.test(text))
    return { advice: "a comment behind a value is part of the value: move it to a line of its own" };
  if (/^["'‘“]|["”]$/.test(text)) return { advice: "quotes are part of the value: remove them" };
  if (/\$\{[^}]*:[^}]*\}/.test(text))
    return {
      advice: "no config provider has a value for this variable, so it is used as written: check config.providers",
      isUnresolvedVariable: true,
    };
  const advice = characterMistake(property, text, path);
  return advice === undefined ? undefined : { advice };
}

/** The advice of `mistakeIn`. */
export function likelyMistake(property: Property, options?: { readonly path: boolean }): string | undefined {
  return mistakeIn(property, options)?.advice;
}

function characterMistake(property: Property, text: string, path: boolean): string | undefined {
  return lookalikeIn(text) ?? (path ? pathMistake(text) : undefined) ?? encodingMistake(property);
}

/** Explains a value that has other bytes than ASCII, which are read as ISO 8859-1. */
export function encodingMistake({ value, written = value, provided }: Property): string | undefined {
  if (provided !== undefined || written === value || mentionsSecret(value)) return undefined;
  if (escapeNonAscii(written) === written) return undefined;
  const escaped = written.includes(REPLACEMENT) ? "other characters as \\uXXXX" : escapeNonAscii(written.trim());
  return (
    `properties files are read as ISO 8859-1, as by Apache's programs, so the value in use is ${value.trim()}: ` +
    `use only ASCII, or write ${escaped}`
  );
}

function pathMistake(text: string): string | undefined {
  const isWindows = sep === "\\";
  if (isWindows) {
    if (text.replace(/\\(?:u[\da-f]{4}|[\\:=#$" ])/gi, "").includes("\\"))
      return "a single backslash starts an escape, and is lost: write the path with /, as in C:/data";
  } else if (/(?:^|,)\s*(?:[a-z]:|\\\\)/i.test(text))
    return "a Windows path is a relative path here, and loses its backslashes: use a path that starts with /";
  if (/(?:^|,)\s*~|\$[{a-z_]|%\w+%/i.test(text)) return "~ and variables are not expanded: write the full path";
  if (/;\s*(?:\/|$)|[^,\s]\s+\//.test(text)) return "this is read as one path: only a comma separates directories";
  if (/\w\.\w+=/.test(text)) return "this seems to include the next line: check for a backslash at the end of the line";
  return undefined;
}

/** A warning about how the file was saved, if this property shows that Apache's programs would read it differently. */
export function encodingWarning(property: Property): string | undefined {
  const { savedWith, origin } = property;
  if (savedWith === undefined) return undefined;
  return savedWith === "byte order mark"
    ? `${placeOf(property)}: ${quoteProperty(property)}: this line is read, but Apache's programs would ignore it ` +
        "because a byte order mark precedes it: save the file without one"
    : `${origin}: this ${savedWith} file is read, but Apache's programs can't read it: save it as UTF-8 without a byte order mark`;
}
