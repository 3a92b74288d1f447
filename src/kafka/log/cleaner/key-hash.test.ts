import { expect, test } from "vitest";
import { KeyHash } from "./key-hash.ts";

/** Multiplies by two in GF(2^128), which is how Chaskey derives its subkeys. */
function doubled(key: Buffer): Buffer {
  const value = BigInt(`0x${Buffer.from(key.toReversed()).toString("hex")}`);
  const result = BigInt.asUintN(128, value << 1n) ^ (value >> 127n === 1n ? 0x87n : 0n);
  return Buffer.from(Buffer.from(result.toString(16).padStart(32, "0"), "hex").toReversed());
}

function hashOf(secret: Buffer, message: Buffer): string {
  const hash = new KeyHash(secret);
  const surrounded = Buffer.concat([Buffer.alloc(3, 0xee), message, Buffer.alloc(20, 0xee)]);
  hash.compute(surrounded, 3, 3 + message.length);
  return Buffer.from(hash.words.buffer).toString("hex");
}

const sequence = (length: number, at: (index: number) => number): Buffer =>
  Buffer.from(Array.from({ length }, (_, index) => at(index)));

// The tags come from a separate Python implementation. It reproduces the 8-byte tags that are published with Chaskey-12
// for this key and 0, 1, 15, 16, 17 and 63 bytes.
test.each([
  [0, "dd3e1849d6824555efe72c81a71e13c0"],
  [1, "ed1da89ec93179cac548a30e36c3966f"],
  [2, "98fe20a343cd666f69416aca6535bb91"],
  [3, "f6f418acdd7d9fa1f1d5c7c39df78310"],
  [4, "4cf04960099949f38a89ab75deedc899"],
  [15, "6a3ee3d35c0433970357e2302bd1e03e"],
  [16, "d13970d7be9b2350227d50e33a3679ee"],
  [17, "32acd914bfda3bc8769ae48fadba1562"],
  [31, "fd42c39d08ab71a0f5dc2187217feab9"],
  [32, "b465c2412610bf846c12b079b7496510"],
  [33, "89c4a9ddb53e69918abe456eb9d03a37"],
  [48, "aa047f07c5ae8db48d7973c8cf22b920"],
  [63, "fc7f9df7991b87bc432014d9da6e3a80"],
  [64, "0f5e8c8ac8ff790e8600d72f2c7e8217"],
])("with derived subkeys it is Chaskey-12: %i bytes", (length, tag) => {
  const key = Buffer.from("00112233445566778899aabbccddeeff", "hex");
  const secret = Buffer.concat([key, doubled(key), doubled(doubled(key))]);
  expect(
    hashOf(
      secret,
      sequence(length, (index) => index),
    ),
  ).toBe(tag);
});

test.each([
  [0, "8d9807a2d15936c92cf62d1cc0dc6f10"],
  [7, "13edbfce77f2ac715878be507be7af31"],
  [16, "1aab11701b2424c390bcac8bbcb46434"],
  [32, "27d58302029c7a759a6c2b71ac7aed92"],
  [45, "f8e1243aca40883bc7853a1601a0146a"],
  [256, "5f278a9f590fb32ac2a0f75536b2c5e6"],
])("with independent subkeys and bytes above 127: %i bytes", (length, tag) => {
  const secret = sequence(48, (index) => 200 + index);
  expect(
    hashOf(
      secret,
      sequence(length, (index) => 255 - index),
    ),
  ).toBe(tag);
});
