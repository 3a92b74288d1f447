import { expect, test } from "vitest";
import { Readings, withSafeGroups } from "./readings.ts";

/** At the time `n`, the only partition ends at offset `n`. */
const readingAt = (n: number, hasAllEnds = true) => ({
  startedMs: n,
  hasAllGroups: true,
  hasAllEnds,
  topics: new Map([[1, { name: "t", groups: [], ends: [{ highWatermark: n, committedEnd: n }] }]]),
});
const cutAt = (next: number, completeMs = 0) => ({ completeMs, topics: [{ partitions: [{ next }] }] });

test("a cut gets the newest reading that it has reached, and none that lacks an end or is outdated", () => {
  const readings = new Readings();
  for (const n of [10, 20, 30, 40]) readings.add(readingAt(n, n !== 30));
  expect([9, 10, 25, 39].map((next) => readings.reachedBy(cutAt(next))?.startedMs)).toEqual([undefined, 10, 20, 20]);
  expect(readings.reachedBy(cutAt(39, 21))).toBeUndefined();
});

test("under a lasting block, few readings are kept, and they span all of it", () => {
  const readings = new Readings();
  for (let n = 1; n <= 1000; n++) readings.add(readingAt(n));
  const reached = Array.from({ length: 1000 }, (_, index) => readings.reachedBy(cutAt(index + 1))?.startedMs);
  expect([new Set(reached).size, reached[0], reached[999]]).toEqual([32, 1, 1000]);
  expect(Math.max(...reached.map((startedMs, index) => index + 1 - startedMs))).toBeLessThan(100);
});

test("a group moves back at once, forwards only to a safe offset, and stays if it was not read", () => {
  const groupsAt = (offsets: Record<string, number>) => {
    const zookeeperGroups = Object.entries(offsets).map(([group, offset]) => ({ group, partition: 0, offset }));
    return { zookeeperGroups, groups: zookeeperGroups.map((one) => ({ ...one, metadata: `at ${one.offset}` })) };
  };
  const { groups, zookeeperGroups } = withSafeGroups(groupsAt({ back: 1, forwards: 1, young: 0, unread: 1 }), {
    previous: groupsAt({ back: 5, forwards: 5, unread: 5 }),
    reached: groupsAt({ back: 7, forwards: 7 }),
    latest: groupsAt({ back: 2, forwards: 9, young: 9 }),
  });
  const expected = [
    { group: "back", partition: 0, offset: 2 },
    { group: "forwards", partition: 0, offset: 7, newer: 9 },
    { group: "young", partition: 0, offset: 0, newer: 9 },
    { group: "unread", partition: 0, offset: 5 },
  ];
  expect(zookeeperGroups).toEqual(expected);
  expect(groups).toEqual(expected.map((one) => ({ ...one, metadata: one.offset === 0 ? "" : `at ${one.offset}` })));
});
