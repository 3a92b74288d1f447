import { expect, test } from "vitest";
import { matcherOf } from "./record-matcher.ts";

const finds = (text: string, stored: string) =>
  matcherOf({ filter: { text, field: "any" } }).matches({ key: null, value: Buffer.from(stored), headers: [] });

test.each([
  ['{ "a": 1, "b": [ 2 ] }', '{\n  "a": 1,\n  "b": [\n    2\n  ]\n}'],
  ['{"a":1,"b":[2]}', '{"a": 1, "b": [2]}'],
  ['"a": 1', '{"a":1}'],
  ["two words", "two \t words"],
  ["two lines", '{"a":"two\\nlines"}'],
  [" a ", "b a c"],
])("the text %j of a row finds %j", (text, stored) => {
  expect(finds(text, stored)).toBe(true);
});

test.each([
  ["two words", "twowords"],
  ["twowords", "two words"],
  [" a ", "bac"],
  ["a.c", "abc"],
])("%j does not find %j", (text, stored) => {
  expect(finds(text, stored)).toBe(false);
});

test("a long run of blanks is searched in one pass", () => {
  for (const text of [" x", "a , x", "a x"]) expect(finds(text, `a${" ".repeat(900_000)}`)).toBe(false);
});
