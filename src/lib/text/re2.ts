import { toError } from "../error.ts";
import { separateLibrary } from "../native-module.ts";

/** Compiling and matching take time in proportion to a pattern's size, which `sizeOf` estimates. */
const PATTERN_SIZE_MAX = 4000;

export interface Re2Pattern {
  /** Whether the whole text matches. */
  matches(text: string): boolean;
  /** The most that matching a text of this length may cost, in the items of `Steps`. */
  costOf(length: number): number;
}

/** Compiles a client's regular expression, in RE2 syntax, which matches in linear time. Returns the problem, if any. */
export function compileRe2(pattern: string): Re2Pattern | string {
  const size = pattern.length > PATTERN_SIZE_MAX ? Infinity : sizeOf(pattern);
  if (size > PATTERN_SIZE_MAX)
    return `it is too large: with its repetitions written out, it may have up to ${PATTERN_SIZE_MAX} characters`;
  const { RE2JS } = separateLibrary<typeof import("re2js")>("re2js");
  try {
    const compiled = RE2JS.compile(pattern);
    return { matches: (text) => compiled.matches(text), costOf: (length) => 2 + (size * length) / 200 };
  } catch (error) {
    return toError(error).message;
  }
}

/** Flags, a quoted text, an escape, a character class, a counted repetition, or one character. */
const TOKEN =
  /\(\?[a-zA-Z-]*\)|\\Q[^]*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\[^]|\[\^?\]?(?:\[:\^?[a-z]+:\]|\\[^]|[^\]])*\]?|\{(\d+)(?:,(\d*))?\}|[^]/g;
const FLAGS = /^\(\?/;
/** The library builds tables for these, character by character if case is ignored. */
const UNICODE_CLASS = /\\[pP]/g;
const WIDE_CHARACTER = /\\x\{|[\u0100-\uffff]/g;

function sizeOf(pattern: string): number {
  /** The size before each open group. */
  const starts: number[] = [];
  let [size, last] = [0, 0];
  for (const [token, least, most] of pattern.matchAll(TOKEN)) {
    if (least !== undefined) {
      const repeated = last * Math.max(1, Number(least), Number(most ?? 0));
      [size, last] = [size - last + repeated, repeated];
    } else if (token === ")") last = ++size - (starts.pop() ?? 0);
    // These match nothing, so a repetition after them applies to what precedes them.
    else if (token === "\\Q\\E" || FLAGS.test(token)) size++;
    else {
      if (token === "(") starts.push(size);
      const own = token.startsWith("\\Q") ? token.length : 1;
      last = "*+?".includes(token) ? last + 1 : own;
      size += own;
    }
    if (size > PATTERN_SIZE_MAX) return size;
  }
  return size + 100 * countOf(pattern, UNICODE_CLASS) + 1000 * countOf(pattern, WIDE_CHARACTER);
}

function countOf(text: string, pattern: RegExp): number {
  return text.match(pattern)?.length ?? 0;
}
