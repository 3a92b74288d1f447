import { expect, test } from "vitest";
import { StickyPartition, murmur2, partitionFor } from "./partitioner.ts";

test("murmur2 matches Java's for every tail length", () => {
  // clients/src/test/java/org/apache/kafka/common/utils/UtilsTest.java, testMurmur2.
  const cases: readonly (readonly [string, number])[] = [
    ["21", -973932308],
    ["foobar", -790332482],
    ["a-little-bit-long-string", -985981536],
    ["a-little-bit-longer-string", -1486304829],
    ["lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58897971],
    ["abc", 479470107],
  ];
  for (const [text, hash] of cases) expect([text, murmur2(Buffer.from(text))]).toEqual([text, hash]);
});

test("a key's partition comes from its hash with the sign bit cleared", () => {
  expect(partitionFor(Buffer.from("21"), 7)).toBe((-973932308 & 0x7fff_ffff) % 7);
  expect(partitionFor(Buffer.alloc(0), 1)).toBe(0);
});

test("the sticky partitioner switches to another partition with a leader, unless there is only one", () => {
  const sticky = new StickyPartition({ below: (bound) => bound - 1 });
  expect([sticky.next([0, 1, 2], [0, 1]), sticky.next([0, 1, 2], [0, 1]), sticky.next([0, 1, 2], [0, 1])]).toEqual([
    1, 0, 1,
  ]);
  expect([sticky.next([0, 1, 2], [1]), sticky.next([0, 1, 2], [])]).toEqual([1, 2]);
});
