import { expect, test } from "vitest";
import { healthReports as reports, withReachedPeers } from "../../../test/support/simulated/health-reports.ts";
import { findFaults } from "./demotion-policy.ts";
import { decodeObservations, encodeObservations } from "./health.ts";
import { partitionSetOf } from "./partition-set.ts";

test.each([
  ["ok ok ok", "", [], []],
  ["ok ok ok", "2>1 3>1", [1], [1]],
  ["ok ok ok", "1>2 1>3", [1], [1]],
  ["ok ok ok", "2>1", [1, 2], []],
  ["ok ok ok", "1>2 2>1", [1, 2], []],
  ["ok ok ok", "1>2 2>3 3>1", [], []],
  ["ok ok", "1>2 2>1", [], []],
  ["ok ok ok ok", "1>3 1>4 2>3 2>4", [], []],
  ["ok ok ok ok", "2>1 3>1", [1, 2, 3], [1]],
  ["ok ok ok ok ok", "1>3 1>4 1>5 2>3 2>4 2>5", [1, 2], [1, 2]],
  ["stalled ok ok", "", [1], []],
  ["full ok", "", [], []],
  ["stalled", "", [], []],
  ["slow ok ok", "", [], []],
  ["stalled slow ok", "", [], []],
  ["stalled full ok", "", [1], []],
  ["stalled ok ok", "1>2", [1, 2], []],
  ["stalled ok ok", "2>3", [1], []],
])("disks [%s] and cut links [%s] demote %j, of which %j are cut off", (disks, links, demoted, cutOff) => {
  expect(findFaults(reports(disks, links))).toMatchObject({ demoted, cutOff });
  expect(findFaults(reports(disks, links).toReversed())).toMatchObject({ demoted, cutOff });
  expect(findFaults(withReachedPeers(reports(disks, links), ""))).toMatchObject({ demoted, cutOff });
});

test.each([
  ["ok ok ok ok", "1>3 2>3", "4?1 4?2 4?3 1?4 2?4 3?4", [3], [3]],
  ["ok ok ok ok", "1>3 2>3", "4?3", [3], [3]],
  ["ok ok ok ok", "3>1 3>2", "3?4", [3], [3]],
  ["ok ok ok", "1>3", "2?3", [3], []],
  ["ok ok ok", "2>1 3>1", "2?3 3?2", [1], [1]],
  ["ok ok ok", "1>2 2>1", "3?1 3?2", [], []],
  ["ok ok ok ok ok", "1>3 1>4 2>3 2>4", "5?1 5?2 5?3 5?4", [], []],
  ["ok ok ok ok ok", "1>4 1>5", "2?4 2?5 3?4 3?5 4?5 4?1 5?1", [4, 5], []],
])(
  "disks [%s], cut links [%s] and unsure links [%s] demote %j and cut off %j",
  (disks, links, unsure, demoted, cutOff) => {
    expect(findFaults(withReachedPeers(reports(disks, links), unsure))).toMatchObject({ demoted, cutOff });
  },
);

test.each([0, 1, 2, 3])("beside a broker without pings, at index %i, no link is undecided", (index) => {
  const pingless = reports("ok ok ok ok", "1>3 2>3");
  const mixed = withReachedPeers(pingless, "4?3").with(index, pingless[index]!);
  expect(findFaults(mixed)).toMatchObject({ demoted: [1, 2, 3], cutOff: [3] });
});

test("having reached an earlier registration of a broker says nothing about its present one", () => {
  const [first, ...rest] = withReachedPeers(reports("ok ok ok", "2>3"), "");
  expect(findFaults([{ ...first!, epoch: 8 }, ...rest]).demoted).toEqual([]);
});

test("some broker may be the controller, whichever links are cut", () => {
  const links = ["1>2", "1>3", "1>4", "2>3", "2>4", "3>4"];
  for (const disks of ["ok ok ok ok", "stalled stalled ok ok", "stalled stalled stalled stalled"])
    for (let cut = 0; cut < 2 ** links.length; cut++) {
      const chosen = links.filter((_, bit) => (cut >> bit) & 1).join(" ");
      expect(findFaults(reports(disks, chosen)).demoted.length).toBeLessThan(4);
    }
});

test("a demotion for a disk outlasts slow disks elsewhere, but not stalled ones", () => {
  expect(findFaults(reports("stalled slow slow", "", 1)).demoted).toEqual([1]);
  expect(findFaults(reports("stalled stalled ok", "", 1)).demoted).toEqual([]);
});

test("ignores reports about an earlier registration", () => {
  const [first, ...rest] = reports("ok ok ok", "2>1 3>1");
  expect(findFaults([{ ...first!, epoch: 8 }, ...rest]).demoted).toEqual([]);
});

test("a report keeps an epoch beyond 32 bits, and any topic's name", () => {
  const observed = {
    disk: "stalled",
    unreachable: [{ id: 2, epoch: 2 ** 40 }],
    reaches: [{ id: 3, epoch: 2 ** 41 }],
    isDemoted: false,
    full: "all",
    keeps: partitionSetOf(["__proto__", "all", "all"].map((topic, partition) => ({ topic, partition }))),
  } as const;
  expect(decodeObservations("/p", encodeObservations(observed))).toEqual(observed);
});

test("a list that would not fit into a znode stands for all partitions", () => {
  const partitions = Array.from({ length: 2000 }, (_, n) => ({ topic: String(n).padEnd(249, "x"), partition: 0 }));
  expect(partitionSetOf(partitions)).toBe("all");
});
