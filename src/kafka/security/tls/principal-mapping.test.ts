import * as fc from "fast-check";
import { expect, test } from "vitest";
import { errorCode } from "../../../lib/error.ts";
import { parseMappingRules } from "./principal-mapping.ts";

const SUBJECT = "CN=Ann,OU=a/b,O=Shop";

test.each([
  ["DEFAULT", SUBJECT],
  ["RULE:^CN=(.*?),.*$/$1/", "Ann"],
  ["RULE:^CN=(.*?),OU=x.*$/$1/U , ,\n RULE:^CN=(.*?),OU=(.*),O=(.*)$/$1@$3/L,DEFAULT", "ann@shop"],
  ["RULE:CN=Ann/part/,DEFAULT", SUBJECT],
  [String.raw`RULE:^CN=(\w+),OU=a\/b.*/$1\/\$/U`, "ANN/$"],
  ["RULE:^CN=(.*?),.*$/$12-$2/", "Ann2-$2"],
  ["RULE:(?i)^cn=(?<user>\\w+).*/${user}/", "Ann"],
  ["RULE:^CN.*/<$0>/", `<${SUBJECT}>`],
])("%j gives %s", (rules, name) => {
  expect(parseMappingRules(rules)(SUBJECT)).toBe(name);
});

test.each([
  "default",
  "DEFAULTS",
  "RULE:a/b",
  "RULE:a/b/LU",
  "RULE:(/b/",
  "RULE:a/$/",
  "RULE:\\p{L}/b/",
  "DEFAULT DEFAULT",
])("refuses %j", (rules) => {
  expect(() => parseMappingRules(rules)).toThrow(/^rule 1/);
});

test("a subject that no rule matches has no principal", () => {
  expect(() => parseMappingRules("RULE:^CN=Bob$/bob/")(SUBJECT)).toThrow(`applies to ${SUBJECT}`);
});

test("any text is either refused or gives a mapper that names a user or refuses the subject", async () => {
  const pieces = [
    ..."/\\,$(){}[]|*?.^ \nLU019".split(""),
    "RULE:",
    "DEFAULT",
    "(.*)",
    "(?i)",
    "(?<n>.)",
    "${n}",
    "CN=",
  ];
  const noise = fc.array(fc.constantFrom(...pieces), { maxLength: 6 }).map((parts) => parts.join(""));
  const rule = fc.tuple(noise, noise, noise).map(([a, b, c]) => `RULE:${a}/${b}/${c}`);
  const outcomeOf = (rules: string): string | undefined => {
    try {
      return typeof parseMappingRules(rules)(SUBJECT);
    } catch (error) {
      return errorCode(error);
    }
  };
  await fc.assert(
    fc.property(fc.oneof(noise, rule, fc.string()), (rules) => {
      expect(["string", "ERR_CONFIG", "ERR_TLS_PRINCIPAL"]).toContain(outcomeOf(rules));
    }),
    { numRuns: 2000 },
  );
});
