import { OperationalError, toError } from "../error.ts";
import { javaPattern } from "./java-pattern.ts";

/** Java's patterns and replacements, in the rules that map certificates and Kerberos principals to users. */

/** Compiles a pattern, which may begin with (?i), for each way to match it. Throws ERR_CONFIG. */
export function rulePattern(pattern: string, place: string): Readonly<Record<"whole" | "first" | "each", RegExp>> {
  const flags = pattern.startsWith("(?i)") ? "i" : "";
  let source: string;
  try {
    ({ source } = javaPattern(translated(pattern.slice(flags === "" ? 0 : "(?i)".length)), place));
  } catch (error) {
    throw new OperationalError("ERR_CONFIG", toError(error).message);
  }
  return {
    whole: new RegExp(`^(?:${source})$`, flags),
    first: new RegExp(source, flags),
    each: new RegExp(source, `g${flags}`),
  };
}

const POSIX_CLASSES = new Map(
  Object.entries({ Lower: "a-z", Upper: "A-Z", Alpha: "a-zA-Z", Digit: "0-9", Alnum: "a-zA-Z0-9" }),
);
const ANCHORS = new Map([
  ["\\A", "^"],
  ["\\z", "$"],
]);

/** Rewrites Java's quoting, anchors and usual POSIX classes. */
function translated(pattern: string): string {
  let isInClass = false;
  return pattern.replace(/\\Q(.*?)(?:\\E|$)|\\p\{(\w+)\}|\\.|[[\]]/gs, (token, quoted?: string, className?: string) => {
    if (quoted !== undefined)
      return quoted.replace(/./gs, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`);
    const ranges = POSIX_CLASSES.get(className ?? "");
    if (ranges !== undefined) return isInClass ? ranges : `[${ranges}]`;
    if (token === "[" || token === "]") isInClass = token === "[";
    return isInClass ? token : (ANCHORS.get(token) ?? token);
  });
}

/**
 * Translates Java's replacement syntax into JavaScript's, or returns undefined if it is invalid. `missingGroup` says what
 * the number of a group that does not exist is.
 */
export function replacementTemplate(
  replacement: string,
  { source }: RegExp,
  missingGroup: "text" | "invalid",
): string | undefined {
  const empty = new RegExp(`|${source}`).exec("");
  const groups = Math.min((empty?.length ?? 1) - 1, 99);
  const translate = ([, plain, escaped, digits, name]: RegExpMatchArray): string | undefined => {
    if (plain !== undefined) return plain;
    if (escaped !== undefined) return escaped === "$" ? "$$" : escaped;
    if (name !== undefined && Object.hasOwn(empty?.groups ?? {}, name)) return `$<${name}>`;
    if (digits === undefined) return undefined;
    let length = digits.length;
    while (length > 0 && Number(digits.slice(0, length)) > groups) length--;
    if (length === 0) return missingGroup === "text" ? `$$${digits}` : undefined;
    const group = Number(digits.slice(0, length));
    return (group === 0 ? "$&" : `$${String(group).padStart(2, "0")}`) + digits.slice(length);
  };
  const pieces = Array.from(replacement.matchAll(/([^\\$]+)|\\(.)|\$(\d+)|\$\{(\w+)\}|./g), translate);
  return pieces.includes(undefined) ? undefined : pieces.join("");
}
