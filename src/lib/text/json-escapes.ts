import { printable } from "./printable.ts";

const JSON_START = /^\s*["[{]/;
/** A surrogate pair, another \u escape, or a short one. The last keeps `\\u738b` from being read as a \u escape. */
const ESCAPE = /\\u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|\\u[\da-fA-F]{4}|\\[\\/]/g;

/**
 * Replaces the escapes that JSON does not need, such as Python's `\u738b` and PHP's `\/`, with their characters. The
 * JSON keeps its value, and unprintable characters stay escaped. The text may be cut off. If it does not begin like JSON, it is unchanged.
 */
export function unescapedJson(text: string): string {
  if (!text.includes("\\") || !JSON_START.test(text)) return text;
  return text.replace(ESCAPE, (escape) => {
    const char = JSON.parse(`"${escape}"`) as string;
    const isNeeded = char === '"' || char === "\\" || printable(char) !== char;
    return isNeeded ? escape : char;
  });
}

/** Whether `isFound` accepts the text as it is stored, or as `unescapedJson` shows it. */
export function isFoundInEitherForm(text: string, isFound: (form: string) => boolean): boolean {
  if (isFound(text)) return true;
  const unescaped = unescapedJson(text);
  return unescaped !== text && isFound(unescaped);
}
