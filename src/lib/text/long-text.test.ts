import * as fc from "fast-check";
import { expect, test } from "vitest";
import { SEED_OFFSET } from "../../../test/support/harness/seed.ts";
import { exactJson, parseLong } from "./long-text.ts";

test("parses every 64-bit integer, as a number if it is safe, and nothing else", () => {
  const good = ["-0", "+007", "9007199254740991", "9007199254740992", "-9223372036854775808", "09223372036854775807"];
  expect(good.map(parseLong)).toEqual([0, 7, 2 ** 53 - 1, 2n ** 53n, -(2n ** 63n), 2n ** 63n - 1n]);
  const bad = ["", "-", " 1", "1\n", "1.0", "1e3", "0x1", "9223372036854775808", "-9223372036854775809"];
  expect(bad.filter((text) => parseLong(text) !== undefined)).toEqual([]);
});

test("writes the same JSON as JSON.stringify, and bigints as numbers", async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => exactJson(value) === JSON.stringify(value)),
    { seed: SEED_OFFSET + 1 },
  );
  expect(exactJson({ a: undefined, b: [undefined, -(2n ** 63n)] })).toBe('{"b":[null,-9223372036854775808]}');
});
