import { expect, test } from "vitest";
import { compileRe2, type Re2Pattern } from "./re2.ts";

test("a pattern must match the whole text", () => {
  const pattern = compileRe2("orders-[0-9a-f]{8}(-[0-9a-f]{4}){3}|x") as Re2Pattern;
  expect(["orders-0123abcd-0000-1111-2222", "x", "xx"].map((text) => pattern.matches(text))).toEqual([
    true,
    true,
    false,
  ]);
});

test("a pattern that makes a backtracking matcher run for years is answered", () => {
  expect((compileRe2("(a+)+b") as Re2Pattern).matches("a".repeat(249))).toBe(false);
});

test.each(["(a", "a(?=b)", "(a)\\1", `[${"\\a".repeat(1500)}`])("bad syntax is explained: %#", (pattern) => {
  expect(compileRe2(pattern)).toMatch(/^error parsing regexp/);
});

test.each([
  "a".repeat(4001),
  "(abcdef){1000}",
  "((abcdef){30}){30}",
  "(abcdef){2,1000}",
  "(abcdef)(?i){1000}",
  "(abcdef)\\Q\\E{1000}",
  "([)]bcdef){1000}",
  "\\pL".repeat(50),
  `(?i)${"[B-\\x{1e942}]".repeat(5)}`,
])("a pattern that is expensive to compile is refused: %#", (pattern) => {
  expect(compileRe2(pattern)).toMatch(/too large/);
});
