import { OperationalError, toError } from "../../../lib/error.ts";
import { javaPattern } from "../../../lib/java/java-pattern.ts";

const KEY = "ssl.principal.mapping.rules";
const RULES_LENGTH_MAX = 65_536;

/** Returns undefined if the rule does not apply to the subject. */
type Rule = (subject: string) => string | undefined;

/** Turns a certificate's subject into a user name. Throws ERR_TLS_PRINCIPAL if no rule applies. */
export type PrincipalMapper = (subject: string) => string;

/**
 * Parses a comma-separated list of `DEFAULT` and `RULE:pattern/replacement/`, the latter with an optional L or U. Throws
 * ERR_CONFIG. Source: SslPrincipalMapper.java.
 */
export function parseMappingRules(text: string): PrincipalMapper {
  if (text.length > RULES_LENGTH_MAX) throw invalid(`the rules have more than ${RULES_LENGTH_MAX} characters`);
  const next = /\s*(?:(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?))\s*)?(?:,|$)/y;
  const rules: Rule[] = [];
  while (next.lastIndex < text.length) {
    const place = `rule ${rules.length + 1}`;
    const match = next.exec(text);
    if (match === null) throw invalid(`${place} is not DEFAULT or RULE:pattern/replacement/ with an optional L or U`);
    const [, isDefault, pattern, replacement = "", letterCase = ""] = match;
    if (isDefault !== undefined) rules.push((subject) => subject);
    else if (pattern !== undefined) rules.push(compile(place, pattern, replacement, letterCase));
  }
  return (subject) => {
    for (const rule of rules) {
      const name = rule(subject);
      if (name !== undefined) return name;
    }
    throw new OperationalError("ERR_TLS_PRINCIPAL", `no rule of ${KEY} applies to ${subject}; add one, or DEFAULT`);
  };
}

function compile(place: string, pattern: string, replacement: string, letterCase: string): Rule {
  const flags = pattern.startsWith("(?i)") ? "i" : "";
  let source: string;
  try {
    ({ source } = javaPattern(pattern.slice(flags === "" ? 0 : "(?i)".length), place));
  } catch (error) {
    throw invalid(toError(error).message);
  }
  const whole = new RegExp(`^(?:${source})$`, flags);
  const each = new RegExp(source, `g${flags}`);
  const template = templateOf(place, replacement, source);
  return (subject) => {
    if (!whole.test(subject)) return undefined;
    const name = subject.replace(each, template);
    return letterCase === "L" ? name.toLowerCase() : letterCase === "U" ? name.toUpperCase() : name;
  };
}

/** Translates Java's replacement syntax into JavaScript's. A reference to a group that does not exist stays as text. */
function templateOf(place: string, replacement: string, source: string): string {
  const empty = new RegExp(`|${source}`).exec("");
  const groups = Math.min((empty?.length ?? 1) - 1, 99);
  return replacement.replace(
    /\\(.)|\$(\d+)|\$\{(\w+)\}|\$/g,
    (_match, escaped: string | undefined, digits: string | undefined, name: string | undefined) => {
      if (escaped !== undefined) return escaped === "$" ? "$$" : escaped;
      if (name !== undefined && Object.hasOwn(empty?.groups ?? {}, name)) return `$<${name}>`;
      if (digits === undefined) throw invalid(`${place} has a $ that names no group: write \\$ for a dollar sign`);
      let length = digits.length;
      while (length > 0 && Number(digits.slice(0, length)) > groups) length--;
      if (length === 0) return `$$${digits}`;
      const group = Number(digits.slice(0, length));
      return (group === 0 ? "$&" : `$${String(group).padStart(2, "0")}`) + digits.slice(length);
    },
  );
}

function invalid(problem: string): OperationalError {
  return new OperationalError("ERR_CONFIG", problem);
}
