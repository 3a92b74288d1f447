import { OperationalError } from "../../../lib/error.ts";
import { replacementTemplate, rulePattern } from "../../../lib/java/rule-pattern.ts";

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
  const { whole, each } = rulePattern(pattern, place);
  const template = replacementTemplate(replacement, each, "text");
  if (template === undefined) throw invalid(`${place} has a $ that names no group: write \\$ for a dollar sign`);
  return (subject) => {
    if (!whole.test(subject)) return undefined;
    const name = subject.replace(each, template);
    return letterCase === "L" ? name.toLowerCase() : letterCase === "U" ? name.toUpperCase() : name;
  };
}

function invalid(problem: string): OperationalError {
  return new OperationalError("ERR_CONFIG", problem);
}
