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

/** Each level of JSON inside a JSON string doubles the backslashes. */
const NESTED_ESCAPE = /\\{1,8}u([\da-fA-F]{4})/g;

/** Also decodes JSON inside a string or a log line. That can change what the text means, so it is only for searching. */
function withAllEscapesDecoded(text: string): string {
  return text.replace(NESTED_ESCAPE, (_escape, digits: string) => String.fromCharCode(Number.parseInt(digits, 16)));
}

/** Whether `isFound` accepts the text as it is stored, or without its escapes. */
export function isFoundInEitherForm(text: string, isFound: (form: string) => boolean): boolean {
  if (isFound(text)) return true;
  if (!text.includes("\\")) return false;
  const shown = unescapedJson(text);
  if (shown !== text && isFound(shown)) return true;
  const decoded = withAllEscapesDecoded(shown);
  return decoded !== shown && isFound(decoded);
}
