import { expect, test } from "vitest";
import { javaPattern } from "./java-pattern.ts";

test("accepts patterns that mean the same in Java and JavaScript", () => {
  expect(javaPattern("a.*|b\\-c|[d-f]{2,3}?|(?:g)(?<name>h)|i(?!j)(?<=i)|\\d\\w\\.|\\[a[b]", "--include").source).toBe(
    "a.*|b\\-c|[d-f]{2,3}?|(?:g)(?<name>h)|i(?!j)(?<=i)|\\d\\w\\.|\\[a[b]",
  );
});

test.each([
  "\\Qa.b\\E",
  "\\p{Alpha}",
  "a++",
  "a*+",
  "a?+",
  "a{2}+",
  "[a-z&&[^b]]",
  "[a[bc]]",
  "(?i)a",
  "(?>a)",
  "a\\z",
])("rejects the Java-only pattern %s", (java) => {
  expect(() => javaPattern(java, "--include")).toThrow(/^--include .*Java/);
});

test.each(["(", "*", "[a"])("rejects the invalid pattern %s", (broken) => {
  expect(() => javaPattern(broken, "--include")).toThrow(/^--include: Invalid regular expression/);
});
