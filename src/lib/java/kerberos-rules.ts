import { OperationalError } from "../error.ts";
import { rulePattern, replacementTemplate } from "./rule-pattern.ts";

/** Maps Kerberos principals to user names. Sources: Kafka's KerberosShortNamer and KerberosRule, ZooKeeper's KerberosName. */

const RULES_LENGTH_MAX = 65_536;
const RULE =
  String.raw`RULE:\[(?<count>\d+):(?<format>[^\]]*)\](?:\((?<filter>[^)]*)\))?` +
  "(?:s/(?<from>[^/]*)/(?<to>[^/]*)/(?<repeats>g)?)?";

export interface Principal {
  readonly name: string;
  readonly host: string | undefined;
  readonly realm: string | undefined;
}

export type Mapping = { readonly user: string } | { readonly problem: string };
export type KerberosRules = (principal: Principal, defaultRealm: string) => Mapping;

/** Returns undefined if the rule does not apply. */
type Rule = (principal: Principal, defaultRealm: string) => Mapping | undefined;

/** Parses `name[/host][@REALM]`. Apache's servers refuse principals with more parts. */
export function parsePrincipal(text: string): Principal | undefined {
  const [, name, host, realm] = /^([^/@]*)(?:\/([^/@]*))?(?:@([^/@]*))?$/.exec(text) ?? [];
  return name === undefined ? undefined : { name, host, realm };
}

/** For sasl.kerberos.principal.to.local.rules. Throws ERR_CONFIG. */
export function parseKafkaRules(texts: readonly string[]): KerberosRules {
  checkLength(texts.join(","));
  const syntax = new RegExp(`^(?:DEFAULT|${RULE}/?(?<letterCase>[LU])?)$`);
  return firstOf(texts.map((text, index) => compile(syntax.exec(text), `rule ${index + 1}`)));
}

/** For security.auth_to_local, whose rules follow each other without commas. Throws ERR_CONFIG. */
export function parseZooKeeperRules(text: string): KerberosRules {
  checkLength(text);
  const next = new RegExp(String.raw`\s*(?:DEFAULT|${RULE})`, "y");
  const rules: Rule[] = [];
  while (next.lastIndex < text.trimEnd().length) rules.push(compile(next.exec(text), `rule ${rules.length + 1}`));
  return firstOf(rules);
}

function checkLength({ length }: string): void {
  if (length > RULES_LENGTH_MAX)
    throw new OperationalError("ERR_CONFIG", `the rules have more than ${RULES_LENGTH_MAX} characters`);
}

function firstOf(rules: readonly Rule[]): KerberosRules {
  return (principal, defaultRealm) => {
    for (const rule of rules) {
      const mapping = rule(principal, defaultRealm);
      if (mapping !== undefined) return mapping;
    }
    return { problem: `no rule applies, and DEFAULT covers only the default_realm of krb5.conf ("${defaultRealm}")` };
  };
}

/** As on Apache, a reference to a missing part or group fails only the principals that reach it. */
function compile(match: RegExpExecArray | null, place: string): Rule {
  if (match === null)
    throw new OperationalError("ERR_CONFIG", `${place} is not DEFAULT or RULE:[n:format](pattern)s/from/to/`);
  const { count, format, filter, from, to = "", repeats, letterCase } = match.groups ?? {};
  if (format === undefined) return ({ name, realm }, local) => (realm === local ? { user: name } : undefined);
  const whole = filter === undefined ? undefined : rulePattern(filter, place).whole;
  const substitute = from === undefined ? (text: string) => text : substitution(from, to, repeats === "g", place);
  const indexes = [...format.matchAll(/\$(\d*)/g)].map(([, digits]) => (digits === "" ? Infinity : Number(digits)));
  return ({ name, host, realm = "" }) => {
    const parts = host === undefined ? [realm, name] : [realm, name, host];
    if (parts.length - 1 !== Number(count)) return undefined;
    if (indexes.some((index) => index >= parts.length)) return { problem: `${place} has a $ that names no part` };
    const formatted = format.replace(/\$(\d+)/g, (_match, digits: string) => parts[Number(digits)] ?? "");
    if (whole?.test(formatted) === false) return undefined;
    const user = substitute(formatted);
    if (user === undefined) return { problem: `${place} has an invalid replacement` };
    if (/[/@]/.test(user)) return { problem: `${place} gives ${user}, but a user name has no / or @` };
    if (letterCase === undefined) return { user };
    return { user: letterCase === "L" ? user.toLowerCase() : user.toUpperCase() };
  };
}

function substitution(from: string, to: string, repeats: boolean, place: string): (text: string) => string | undefined {
  const { first, each } = rulePattern(from, place);
  const template = replacementTemplate(to, first, "invalid");
  return (text) => {
    if (!first.test(text)) return text;
    return template === undefined ? undefined : text.replace(repeats ? each : first, template);
  };
}
