import { toError, UsageError } from "../error.ts";

/**
 * Syntax of java.util.regex that RegExp lacks or interprets differently: quoting, POSIX and Unicode classes, anchors,
 * possessive quantifiers and class intersections.
 */
const JAVA_ONLY = /\\(?:[QEpPAzZGhHRXaex]|0)|[*+?}]\+|&&|\(\?(?![:=!]|<)|(?<!\\)\[(?:\\.|[^\]\\])*\[/;

/**
 * Compiles a Java regular expression that means the same in JavaScript. Throws ERR_USAGE, naming `option`, for any
 * other.
 */
export function javaPattern(text: string, option: string): RegExp {
  const foreign = JAVA_ONLY.exec(text);
  if (foreign !== null)
    throw new UsageError(
      `${option} ${text}: "${foreign[0]}" is Java-specific regular expression syntax and is not supported`,
    );
  try {
    return new RegExp(text);
  } catch (error) {
    throw new UsageError(`${option}: ${toError(error).message}`, { cause: error });
  }
}
