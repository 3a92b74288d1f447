import { printable } from "./printable.ts";

const JSON_START = /^\s*["[{]/;
/**
 * A run of escapes that does not end inside a surrogate pair. An unbounded run would overflow the stack. An escaped
 * backslash is matched too, so that `\\u738b` is not read as a \u escape.
 */
const ESCAPES = /(?:\\u[\da-fA-F]{4}){1,1000}(?:\\u[dD][c-fC-F][\da-fA-F]{2})?|\\[\\/]/g;

/**
 * Replaces the escapes that JSON does not need, such as Python's `\u738b` and PHP's `\/`, with their characters. The
 * JSON keeps its value, and unprintable characters stay escaped. The text may be cut off. If it does not begin like JSON, it is unchanged.
 */
export function unescapedJson(text: string): string {
  if (!text.includes("\\") || !JSON_START.test(text)) return text;
  return text.replace(ESCAPES, (run) => printable(JSON.stringify(JSON.parse(`"${run}"`)).slice(1, -1)));
}

/** Whether `isFound` accepts the text as it is stored, or as `unescapedJson` shows it. */
export function isFoundInEitherForm(text: string, isFound: (form: string) => boolean): boolean {
  if (isFound(text)) return true;
  const unescaped = unescapedJson(text);
  return unescaped !== text && isFound(unescaped);
}
