import * as fc from "fast-check";
import { expect, test } from "vitest";
import { decodeString } from "./short-strings.ts";

test("decodes like Node, whatever was decoded before", async () => {
  // Few letters, so that strings repeat and share slots. The others are UTF-8 for "é", and that letter in Latin-1.
  const bytes = fc.array(fc.constantFrom(0x61, 0x62, 0x42, 0xc3, 0xa9, 0xe9), { maxLength: 70 });
  await fc.assert(
    fc.property(bytes, (content) => {
      const framed = Buffer.from([1, ...content, 2]);
      const expected = Buffer.from(content).toString("utf8");
      for (let time = 0; time < 2; time++) expect(decodeString(framed, 1, framed.length - 1)).toBe(expected);
    }),
    { numRuns: 5000 },
  );
});
