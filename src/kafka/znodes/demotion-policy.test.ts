import { expect, test } from "vitest";
import { brokersToDemote } from "./demotion-policy.ts";
import { decodeObservations, encodeObservations, type DiskState, type HealthReport } from "./health.ts";

/** `links`: "1>2" means that broker 1 cannot reach broker 2. */
function reports(disks: string, links: string, wasDemoted = 0): HealthReport[] {
  return disks.split(" ").map((disk, index) => ({
    id: index + 1,
    epoch: 7,
    disk: disk as DiskState,
    isDemoted: wasDemoted === index + 1,
    wasDemoted: wasDemoted === index + 1,
    unreachable: Array.from(links.matchAll(new RegExp(`${index + 1}>(\\d)`, "g")), ([, id]) => ({
      id: Number(id),
      epoch: 7,
    })),
  }));
}

test.each([
  ["ok ok ok", "", []],
  ["ok ok ok", "2>1 3>1", [1]],
  ["ok ok ok", "1>2 1>3", [1]],
  ["ok ok ok", "2>1", [1]],
  ["ok ok ok", "1>2 2>1", [2]],
  ["ok ok ok", "1>2 2>3 3>1", []],
  ["ok ok", "1>2 2>1", []],
  ["ok ok ok ok", "1>3 1>4 2>3 2>4", []],
  ["ok ok ok ok ok", "1>3 1>4 1>5 2>3 2>4 2>5", [1, 2]],
  ["stalled ok ok", "", [1]],
  ["full ok", "", [1]],
  ["stalled", "", []],
  ["slow ok ok", "", []],
  ["stalled slow ok", "", []],
  ["full full ok", "", []],
  ["stalled ok ok", "1>2", [1]],
  ["stalled ok ok", "2>3", [1]],
])("disks [%s] and cut links [%s] demote %j", (disks, links, demoted) => {
  expect(brokersToDemote(reports(disks, links))).toEqual(demoted);
  expect(brokersToDemote(reports(disks, links).toReversed())).toEqual(demoted);
});

test("blames the end of a link that was demoted before, unless the other end has more cut links", () => {
  expect(brokersToDemote(reports("ok ok ok", "1>2", 1))).toEqual([1]);
  expect(brokersToDemote(reports("ok ok ok", "1>2 3>2", 1))).toEqual([2]);
});

test("a demotion for a disk outlasts slow disks elsewhere, but not stalled ones", () => {
  expect(brokersToDemote(reports("stalled slow slow", "", 1))).toEqual([1]);
  expect(brokersToDemote(reports("stalled stalled ok", "", 1))).toEqual([]);
});

test("ignores reports about an earlier registration", () => {
  const [first, ...rest] = reports("ok ok ok", "2>1 3>1");
  expect(brokersToDemote([{ ...first!, epoch: 8 }, ...rest])).toEqual([]);
});

test("a report keeps an epoch beyond 32 bits", () => {
  const observed = {
    disk: "stalled",
    unreachable: [{ id: 2, epoch: 2 ** 40 }],
    isDemoted: false,
    wasDemoted: true,
  } as const;
  expect(decodeObservations("/p", encodeObservations(observed))).toEqual(observed);
});
