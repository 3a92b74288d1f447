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
  ["ORDER_7", "订单 order_7"],
  ["kiss", "\u212aI\u017fS"],
  ["\u212aI\u017fS", "kiss"],
  ["JOSÉ", "josé"],
  ["ПРИВЕТ", "привет"],
  ["退款 ok", "要求退款\u3000OK"],
  ["𠮷野家", "在𠮷野家"],
  ["王伟", String.raw`{"name":"\u738b\u4f1f"}`],
  ["paid", String.raw`log: \\u0070aid`],
  ["a/path", String.raw`["a\/path"]`],
  ['say "hello"', String.raw`["say \"hello\""]`],
  ["two\nlines", String.raw`["two\nlines"]`],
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

test("a text is found among bytes that are not UTF-8", () => {
  const value = Buffer.concat([Buffer.from([0xe4, 0xb8]), Buffer.from("上海"), Buffer.from([0xff])]);
  const { matches } = matcherOf({ filter: { text: "上海\ufffd", field: "value" } });
  expect(matches({ key: null, value, headers: [] })).toBe(true);
});

test("a long run of blanks is searched in one pass", () => {
  for (const text of [" x", "a , x", "a x"]) expect(finds(text, `a${" ".repeat(900_000)}`)).toBe(false);
});
