import { describe, expect, test } from "vitest";
import { Prng } from "../../../lib/prng.ts";
import { KeyHash, SECRET_BYTES } from "./key-hash.ts";
import { KeyMap, type Keyed } from "./key-map.ts";

const secret = Buffer.from(Array.from({ length: SECRET_BYTES }, (_, index) => 37 * index + 11));
const keyed = (buffer: Buffer): Keyed => ({ buffer, keyAt: 0, keyLength: buffer.length });
const key = (number: number): Keyed => keyed(Buffer.from(`key-${number}`));

function emptyMap(bytesMax: number, loadFactor: number, map = new KeyMap(secret)): KeyMap {
  Array.from(map.reset({ bytesMax, loadFactor, firstOffset: 0, endOffset: 40_000 }));
  return map;
}

describe("the key map", () => {
  test("behaves like a Map before and after a reset", () => {
    const prng = new Prng(1);
    const map = emptyMap(8 * 1024 * 1024, 0.9);
    for (let round = 0; round < 2; round++) {
      const model = new Map<number, number>();
      for (let offset = 0; offset < 40_000; offset++) {
        const drawn = prng.below(20_000);
        if (!map.put(key(drawn), offset)) throw new Error(`full at ${offset}`);
        model.set(drawn, offset);
      }
      expect(map.size).toBe(model.size);
      const wrong = Array.from({ length: 20_500 }, (_, number) => number).filter(
        (number) => map.get(key(number)) !== (model.get(number) ?? -1),
      );
      expect(wrong).toEqual([]);
      const flags = new Uint8Array(39_997);
      const last = [...model.values()].filter((offset) => offset >= 3).toSorted((a, b) => a - b);
      expect([map.flagLastOffsets(3, flags), map.flagLastOffsets(4, flags)]).toEqual([last.length, undefined]);
      expect([...flags.keys()].filter((index) => flags[index] === 1).map((index) => index + 3)).toEqual(last);
      emptyMap(8 * 1024 * 1024, 0.9, map);
      expect([map.size, map.get(key(1))]).toEqual([0, -1]);
    }
  });

  test("rejects new keys at its load factor, but keeps and updates existing ones", () => {
    const map = emptyMap(24 * 100, 0.9);
    for (let number = 0; number < 90; number++) expect(map.put(key(number), number)).toBe(true);
    expect([map.put(key(90), 90), map.size]).toEqual([false, 90]);
    expect(map.put(key(3), 100)).toBe(true);
    expect([map.get(key(3)), map.get(key(89)), map.get(key(90))]).toEqual([100, 89, -1]);
  });

  test.each([72_000, 720_000])("takes as many keys in %d bytes as Kafka's, although it also has a bit set", (bytes) => {
    const map = emptyMap(bytes, 0.9);
    let taken = 0;
    while (map.put(key(taken), taken)) taken++;
    expect([taken, map.utilization]).toEqual([(bytes / 24) * 0.9, 0.9]);
  });

  test("leaves one slot empty at any load factor, so that probing terminates", () => {
    const map = emptyMap(24 * 10, 1);
    let taken = 0;
    while (map.put(key(taken), taken)) taken++;
    expect([taken, map.get(key(1000))]).toEqual([9, -1]);
  });

  test("accepts binary and empty keys", () => {
    const map = emptyMap(1024, 0.9);
    map.put(keyed(Buffer.alloc(0)), 5);
    map.put(keyed(Buffer.from([0])), 6);
    expect([
      map.get(keyed(Buffer.alloc(0))),
      map.get(keyed(Buffer.from([0]))),
      map.get(keyed(Buffer.from([0, 0]))),
    ]).toEqual([5, 6, -1]);
  });
});

test("each word of a key's hash depends on the key's length and every bit of it, on the secret, and on nothing else", () => {
  const hashOf = (bytes: Buffer, around = 0, hash = new KeyHash(secret)): number[] => {
    hash.compute(Buffer.concat([Buffer.alloc(3, around), bytes, Buffer.alloc(20, around)]), 3, 3 + bytes.length);
    return [...hash.words];
  };
  const words: number[] = [];
  for (let length = 0; length <= 33; length++) {
    const zeros = Buffer.alloc(length);
    expect(hashOf(zeros, 0xff)).toEqual(hashOf(zeros));
    words.push(...hashOf(zeros), ...hashOf(zeros, 0, new KeyHash(Buffer.from(secret.toReversed()))));
    for (let bit = 0; bit < 8 * length; bit++)
      words.push(...hashOf(Buffer.from(zeros).fill(1 << (bit % 8), bit >> 3, (bit >> 3) + 1)));
  }
  expect(new Set(words).size).toBe(words.length);
});
