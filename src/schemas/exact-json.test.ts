import * as fc from "fast-check";
import { parse } from "lossless-json";
import { expect, test } from "vitest";
import { parseDocument, parseJson, printJson } from "./exact-json.ts";
import { invalidData } from "./types.ts";

test.each([
  "[9007199254740993,-0,1.10,1E+400,0.1e-7]",
  '{"1":12345678901234567890123,"a\\"1:":"2\\\\","__proto__":3}',
  "-7",
])("%s keeps its digits", (text) => {
  expect(printJson(parseJson(text, invalidData))).toBe(text);
});

test("numbers stay with their keys when JavaScript reorders those", () => {
  expect(printJson(parseJson('{"b":1.0,"7":2.0,"a":[3.0]}', invalidData))).toBe('{"7":2.0,"b":1.0,"a":[3.0]}');
});

test("a repeated key is refused unless its values are equal, and the last one counts in a document", () => {
  expect(() => parseJson('[{"a":1,"a":2}]', invalidData)).toThrow("Duplicate key 'a'");
  expect(printJson(parseJson('{"a":1,"a":1}', invalidData))).toBe('{"a":1}');
  expect(printJson(parseDocument('{"a":1,"b":2,"a":3}'))).toBe('{"a":3,"b":2}');
  expect(() => parseDocument('{"a":01,"a":1}')).toThrow(SyntaxError);
});

test("a document has the value or the error that lossless-json gives it", async () => {
  const outcome = (read) => {
    try {
      return printJson(read());
    } catch (error) {
      return String(error);
    }
  };
  const edit = fc.record({
    at: fc.nat(60),
    length: fc.nat(1),
    text: fc.constantFrom(...'01-+.eE"\\:,[]{} '.split(""), ""),
  });
  await fc.assert(
    fc.property(fc.json(), fc.array(edit, { maxLength: 2 }), (json, edits) => {
      const text = edits.reduce((all, one) => all.slice(0, one.at) + one.text + all.slice(one.at + one.length), json);
      const expected = outcome(() => parse(text, null, { onDuplicateKey: ({ newValue }) => newValue }));
      expect(outcome(() => parseDocument(text))).toBe(expected);
    }),
    { numRuns: 500 },
  );
});
