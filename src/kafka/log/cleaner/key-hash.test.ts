import { expect, test } from "vitest";
import { KeyHash } from "./key-hash.ts";

/** Multiplies by two in GF(2^128), which is how Chaskey derives its subkeys. */
function doubled(key: Buffer): Buffer {
  const value = BigInt(`0x${Buffer.from(key.toReversed()).toString("hex")}`);
  const result = BigInt.asUintN(128, value << 1n) ^ (value >> 127n === 1n ? 0x87n : 0n);
  return Buffer.from(Buffer.from(result.toString(16).padStart(32, "0"), "hex").toReversed());
}

test.each([
  ["", "dd3e1849d6824555"],
  ["00", "ed1da89ec93179ca"],
])("with derived subkeys it is Chaskey-12: %j", (message, tag) => {
  const key = Buffer.from("00112233445566778899aabbccddeeff", "hex");
  const hash = new KeyHash(Buffer.concat([key, doubled(key), doubled(doubled(key))]));
  const bytes = Buffer.from(message, "hex");
  hash.compute(bytes, 0, bytes.length);
  expect(Buffer.from(hash.words.buffer).toString("hex", 0, 8)).toBe(tag);
});
