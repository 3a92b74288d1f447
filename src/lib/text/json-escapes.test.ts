import * as fc from "fast-check";
import { expect, test } from "vitest";
import { isFoundInEitherForm, unescapedJson } from "./json-escapes.ts";

test.each([
  ['{"\\u540D": "\\u738b \\ud83d\\ude00"}', '{"名": "王 😀"}'],
  ['["http:\\/\\/a?b\\u0026c"]', '["http://a?b&c"]'],
  ['"\\\\\\u738b"', '"\\\\王"'],
  ['"\\u0022\\u005c\\n"', '"\\"\\\\\\n"'],
  ['{"cut": "\\u738b\\u5c', '{"cut": "王\\u5c'],
])("shows %s as %s", (stored, shown) => {
  expect(unescapedJson(stored)).toBe(shown);
});

test.each(['"\\\\u738b"', '"\\u001b\\u009b\\u202e\\ud83d"', "C:\\u738b"])("leaves %s alone", (text) => {
  expect(unescapedJson(text)).toBe(text);
});

test("keeps the value of JSON", async () => {
  const anyEscape = fc.nat(0xffff).map((unit) => `\\u${unit.toString(16).padStart(4, "0")}`);
  const awkward = fc.constantFrom("\\\\", '\\"', "\\/", "/", "u738b", "\\u005c", "\\u0022", "\\ud83d", "\\ude00");
  await fc.assert(
    fc.property(fc.array(fc.oneof(anyEscape, awkward)), (pieces) => {
      const json = `"${pieces.join("")}"`;
      expect(JSON.parse(unescapedJson(json))).toBe(JSON.parse(json));
    }),
  );
});

test("splits no character of a long text", () => {
  expect(unescapedJson(`"\\u738b${"\\ud83d\\ude00".repeat(2000)}"`)).toBe(`"王${"😀".repeat(2000)}"`);
});

test.each([JSON.stringify({ log: '{"n": "\\u738b"}' }), 'INFO order {"n": "\\u738b"}'])("finds 王 in %s", (text) => {
  expect(isFoundInEitherForm(text, (form) => form.includes("王"))).toBe(true);
  expect(isFoundInEitherForm(text, (form) => form.includes("李"))).toBe(false);
});
