import * as fc from "fast-check";
import { expect, test } from "vitest";
import { placeReplicas } from "../../kafka/controller/assignment.ts";
import { rackFindings } from "../health/rack-advice.ts";
import { afterMoves, concentratingMoves, planMoves } from "./plan.ts";

/** Each room is the number of brokers on each of its hosts. The ids are those that deploy gives. */
function brokersIn(rooms: number[][]) {
  const hosts = rooms.flatMap((counts, room) => counts.map((count) => ({ count, rack: `room${room}` })));
  return hosts
    .flatMap(({ count, rack }, at) =>
      [0, 2000, 3000].slice(0, count).map((step) => ({ id: step + at + 1, rack, machine: `m${at + 1}` })),
    )
    .toSorted((a, b) => a.id - b.id);
}

const room = (hostsMin: number) => fc.array(fc.integer({ min: 1, max: 3 }), { minLength: hostsMin, maxLength: 5 });
const layoutOf = (brokers, lists: number[][]) => ({
  brokers,
  partitions: lists.map((replicas, partition) => ({
    topic: "t",
    partition,
    replicas,
    bytes: partition ** 2 * 2 ** 24,
  })),
});
const anyLayout = (brokers, factor: number) => {
  const replicas = fc.shuffledSubarray<number>(
    brokers.map(({ id }) => id),
    { minLength: factor, maxLength: factor },
  );
  return fc.array(replicas, { minLength: 1, maxLength: 12 }).map((lists) => layoutOf(brokers, lists));
};
const reach = (layout, goal) => afterMoves(layout, planMoves(layout, goal).moves);

function expectTwoInEach({ brokers, partitions }): void {
  const shapes = partitions.map(({ replicas }) => {
    const holders = brokers.filter(({ id }) => replicas.includes(id));
    return `${holders.filter(({ rack }) => rack === "room0").length} of ${new Set(holders.map(({ machine }) => machine)).size}`;
  });
  expect([...new Set(shapes)]).toEqual(["2 of 4"]);
}

test("new and added partitions get two machines in each room", async () => {
  const property = fc.property(room(2), room(2), fc.nat(30), fc.nat(30), (one, other, start, firstPartition) => {
    const brokers = brokersIn([one, other]);
    expectTwoInEach(layoutOf(brokers, placeReplicas(brokers, 30, 4, { start, firstPartition }).replicas));
  });
  await fc.assert(property);
});

test("the brokers of the larger room share its replicas evenly", () => {
  const placed = placeReplicas(
    brokersIn([
      [1, 1, 1, 1],
      [1, 1],
    ]),
    600,
    4,
    { start: 0, firstPartition: 0 },
  ).replicas.flat();
  for (const id of [1, 2, 3, 4]) expect(placed.filter((one) => one === id).length).toBeCloseTo(300, -1);
});

test("a rebalance brings two machines in each room, and a drain keeps them", async () => {
  const layouts = fc.tuple(room(3), room(2)).chain((rooms) => anyLayout(brokersIn(rooms), 4));
  const property = fc.property(layouts, (layout) => {
    const balanced = reach(layout, { kind: "balance" });
    expectTwoInEach(balanced);
    expect(planMoves(balanced, { kind: "balance" }).moves).toEqual([]);
    const drain = planMoves(balanced, { kind: "drain", brokers: [1, 2001, 3001] });
    expectTwoInEach(afterMoves(balanced, drain.moves));
    expect(concentratingMoves(drain)).toEqual([]);
  });
  await fc.assert(property);
});

test("a drain that leaves a room one machine names the partitions that it concentrates", () => {
  const plan = planMoves(
    layoutOf(
      brokersIn([
        [1, 1, 1],
        [1, 1],
      ]),
      [
        [1, 2, 4, 5],
        [1, 5],
      ],
    ),
    { kind: "drain", brokers: [5] },
  );
  expect(concentratingMoves(plan)).toMatchObject([{ partition: 0 }]);
});

test("the advised commands lead to a layout that survives each rack", async () => {
  const rooms = fc.oneof(fc.tuple(room(2), room(2)), fc.array(room(1), { minLength: 3, maxLength: 4 }));
  const layouts = fc
    .tuple(rooms, fc.integer({ min: 1, max: 3 }))
    .chain(([counts, factor]) => anyLayout(brokersIn(counts), factor));
  const property = fc.property(layouts, fc.constantFrom(1, 2), (initial, minIsr) => {
    const findings = ({ brokers, partitions }) =>
      rackFindings({ voters: [], brokers, partitions: partitions.map((one) => ({ ...one, minIsr })) });
    let layout = initial;
    for (const command of findings(initial).flatMap(({ commands }) => commands)) {
      const factor = Number(/--replication-factor (\d+)/.exec(command)?.[1] ?? 0);
      layout = reach(layout, factor > 0 ? { kind: "replication-factor", topic: "t", factor } : { kind: "balance" });
    }
    expect(findings(layout)).toEqual([]);
  });
  await fc.assert(property);
});
