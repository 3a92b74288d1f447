// @tier release
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { shortOrFull } from "../../../test/support/harness/iterations.ts";
import type { ClusterLayout } from "./layout.ts";
import { addedBy, afterMoves, planMoves, type Goal, type Plan } from "./plan.ts";

const MIB = 1024 ** 2;
const BALANCE: Goal = { kind: "balance" };
const RUNS = { numRuns: shortOrFull(30, 300) };

/** Brokers are numbered from 1. A partition is its replicas and its size in MiB. */
function layoutOf(
  racks: readonly (string | null)[],
  partitions: readonly (readonly [number[], number?])[],
  topics = 1,
) {
  return {
    brokers: racks.map((rack, index) => ({ id: index + 1, rack })),
    partitions: partitions.map(([replicas, size = 0], index) => ({
      topic: `t${index % topics}`,
      partition: Math.floor(index / topics),
      replicas,
      bytes: size * MIB,
    })),
  };
}

const rackless = (count: number): null[] => Array.from({ length: count }, () => null);
const ring = (count: number, brokers: number, factor: number, size = (_index: number) => 0) =>
  Array.from({ length: count }, (_, index): [number[], number] => [
    Array.from({ length: factor }, (__, at) => ((index + at) % brokers) + 1),
    size(index),
  ]);

function layouts({ racks = true, sizes = true, brokersMax = 7, partitionsMax = 40 } = {}): fc.Arbitrary<ClusterLayout> {
  return fc.integer({ min: 2, max: brokersMax }).chain((count) => {
    const ids = Array.from({ length: count }, (_, index) => index + 1);
    const named = fc.array(fc.constantFrom("a", "b", "c"), { minLength: count, maxLength: count });
    const partition = fc.tuple(
      fc.shuffledSubarray(ids, { minLength: 1, maxLength: Math.min(3, count - 1) }),
      sizes ? fc.nat(2000) : fc.constant(0),
    );
    return fc
      .tuple(
        racks ? fc.oneof(named, fc.constant(rackless(count))) : fc.constant(rackless(count)),
        fc.array(partition, { maxLength: partitionsMax, size: "max" }),
      )
      .map(([chosen, partitions]) => layoutOf(chosen, partitions, 3));
  });
}

const copies = ({ moves }: Plan): number => moves.flatMap(addedBy).length;
const spread = (values: readonly number[]): number => Math.max(...values) - Math.min(...values);
const squares = (ids: readonly number[]): number =>
  ids.reduce((sum, id) => sum + ids.filter((o) => o === id).length, 0);
const racksOf = ({ brokers }: ClusterLayout, ids: readonly number[]): number =>
  new Set(ids.map((id) => brokers[id - 1]?.rack)).size;
const idsOf = ({ brokers }: ClusterLayout): number[] => brokers.map(({ id }) => id);

/** The least sum of squared loads among all ways to take one of each partition's choices. */
function optimum(choices: readonly (readonly number[])[][], taken: readonly number[] = []): number {
  const [first, ...rest] = choices;
  return first === undefined ? squares(taken) : Math.min(...first.map((ids) => optimum(rest, [...taken, ...ids])));
}

function subsets(ids: readonly number[], size: number): number[][] {
  if (size === 0) return [[]];
  return ids.flatMap((id, index) => subsets(ids.slice(index + 1), size - 1).map((rest) => [id].concat(rest)));
}

test("a plan keeps replication factors, spreads over racks, and leaves nothing to plan", async () => {
  const property = fc.property(layouts(), (layout) => {
    const after = afterMoves(layout, planMoves(layout, BALANCE).moves);
    for (const [index, { replicas }] of after.partitions.entries()) {
      expect([replicas.length, new Set(replicas).size]).toEqual(
        Array(2).fill(layout.partitions[index]?.replicas.length),
      );
      expect(racksOf(layout, replicas)).toBe(Math.min(replicas.length, racksOf(layout, idsOf(layout))));
    }
    const shuffled = { brokers: after.brokers.toReversed(), partitions: after.partitions.toReversed() };
    expect(planMoves(shuffled, BALANCE).moves).toEqual([]);
  });
  await fc.assert(property, RUNS);
});

test("no placement has more even replicas, and no order more even leaders", async () => {
  const property = fc.property(layouts({ brokersMax: 4, partitionsMax: 4 }), (layout) => {
    const after = afterMoves(layout, planMoves(layout, BALANCE).moves).partitions.map(({ replicas }) => replicas);
    const allowed = after.map((replicas) =>
      subsets(idsOf(layout), replicas.length).filter((ids) => racksOf(layout, ids) === racksOf(layout, replicas)),
    );
    expect(squares(after.flat())).toBe(optimum(allowed));
    expect(squares(after.flatMap((ids) => ids.slice(0, 1)))).toBe(optimum(after.map((ids) => subsets(ids, 1))));
  });
  await fc.assert(property, RUNS);
});

test("without racks, evening out the replicas takes the fewest copies possible", async () => {
  const property = fc.property(layouts({ racks: false, sizes: false }), (layout) => {
    const plan = planMoves(layout, BALANCE);
    const counts = plan.brokers.map(({ before }) => before.replicas).toSorted((a, b) => b - a);
    const total = counts.reduce((sum, count) => sum + count, 0);
    const share = (index: number): number => Math.ceil((total - index) / counts.length);
    expect(copies(plan)).toBe(counts.reduce((sum, count, index) => sum + Math.max(0, count - share(index)), 0));
    expect(spread(plan.brokers.map(({ after }) => after.replicas))).toBeLessThanOrEqual(1);
  });
  await fc.assert(property, RUNS);
});

test("a drain copies each replica of the broker once, and nothing else", async () => {
  const goal: Goal = { kind: "drain", brokers: [1] };
  const property = fc.property(layouts(), fc.boolean(), (layout, isDown) => {
    const plan = planMoves({ ...layout, brokers: layout.brokers.slice(isDown ? 1 : 0) }, goal);
    expect(copies(plan)).toBe(layout.partitions.filter(({ replicas }) => replicas.includes(1)).length);
    for (const { from, to } of plan.moves) {
      const kept = from.filter((id) => id !== 1);
      expect([from.includes(1), to.includes(1), new Set(to).size]).toEqual([true, false, from.length]);
      expect(racksOf(layout, to)).toBe(Math.min(racksOf(layout, kept) + 1, racksOf(layout, idsOf(layout).slice(1))));
    }
    expect(planMoves(afterMoves(layout, plan.moves), goal).moves).toEqual([]);
  });
  await fc.assert(property, RUNS);
});

test("a new replication factor only adds or only removes replicas, of that topic", async () => {
  const property = fc.property(layouts(), fc.integer({ min: 1, max: 4 }), (layout, wanted) => {
    const goal = { kind: "replication-factor", topic: "t0", factor: Math.min(wanted, layout.brokers.length) } as const;
    const { moves } = planMoves(layout, goal);
    for (const { topic, from, to } of moves) {
      expect([topic, new Set(to).size]).toEqual(["t0", goal.factor]);
      expect(new Set([...from, ...to]).size).toBe(Math.max(from.length, to.length));
      const reachable = Math.min(racksOf(layout, from) + Math.max(0, to.length - from.length), to.length);
      expect(racksOf(layout, to)).toBe(Math.min(reachable, racksOf(layout, idsOf(layout))));
    }
    const after = afterMoves(layout, moves);
    expect(after.partitions.filter((one) => one.topic === "t0" && one.replicas.length !== goal.factor)).toEqual([]);
    expect(planMoves(after, goal).moves).toEqual([]);
  });
  await fc.assert(property, RUNS);
});

test("a balanced cluster needs no moves, and uneven leaders need no copies", () => {
  expect(
    planMoves(
      layoutOf(
        ["a", "b", "c"],
        ring(30, 3, 2, () => 100),
      ),
      BALANCE,
    ).moves,
  ).toEqual([]);
  const plan = planMoves(
    layoutOf(
      rackless(2),
      Array.from({ length: 4 }, () => [[1, 2], 100]),
    ),
    BALANCE,
  );
  expect(plan.moves.map(({ to }) => to.join())).toEqual(["2,1", "2,1"]);
});

test("exchanges large partitions for small ones, unless the gap is small", () => {
  const sized = (large: number) =>
    layoutOf(
      rackless(2),
      ring(8, 2, 1, (index) => (index % 2 === 0 ? large : 100)),
    );
  const plan = planMoves(sized(1000), BALANCE);
  expect([copies(plan), ...plan.brokers.map(({ after }) => after.bytes / MIB)]).toEqual([4, 2200, 2200]);
  expect(planMoves(sized(109), BALANCE).moves).toEqual([]);
});

test("a new broker gets a share of every topic", () => {
  const { moves } = planMoves(layoutOf(rackless(4), ring(48, 3, 3), 4), BALANCE);
  const copied = moves.filter((move) => addedBy(move).length > 0);
  for (const topic of ["t0", "t1", "t2", "t3"])
    expect(Math.abs(copied.filter((move) => move.topic === topic).length - 9)).toBeLessThanOrEqual(1);
});

test.each([
  [3, 4],
  [6, 12],
  [40, 50],
])("evens out 5,000 partitions when %i brokers become %i", (before, count) => {
  const racks = Array.from({ length: count }, (_, index) => (count === 4 ? null : `rack${index % 2}`));
  const layout = layoutOf(
    racks,
    ring(5000, before, 3, (index) => ((index * 7919) % 1000) ** 2 / 1000),
    50,
  );
  const plan = planMoves(layout, BALANCE);
  const after = plan.brokers.map((broker) => broker.after);
  expect([spread(after.map(({ replicas }) => replicas)), spread(after.map(({ leaders }) => leaders))]).toEqual([
    0,
    5000 % count === 0 ? 0 : 1,
  ]);
  expect(spread(after.map(({ bytes }) => bytes))).toBeLessThan(0.11 * (after[0]?.bytes ?? 0));
  expect(copies(plan)).toBeLessThan(1.05 * 15_000 * (1 - before / count));
});

test("explains a goal that can't be reached", () => {
  const layout = layoutOf(rackless(3), ring(3, 3, 3));
  const oneDown = { ...layout, brokers: layout.brokers.slice(0, 2) };
  const factor = (value: number): Goal => ({ kind: "replication-factor", topic: "t0", factor: value });
  expect(() => planMoves(layout, { kind: "drain", brokers: [3] })).toThrow(
    "can't drain broker 3: 2 brokers would remain, too few for the replicas of t0. Add a broker first, or run " +
      "odradek topics alter TOPIC --replication-factor 2",
  );
  expect(() => planMoves(oneDown, BALANCE)).toThrow(/^broker 3 is down, with replicas of t0-0, .*--drain 3 --execute$/);
  expect(() => planMoves(layout, factor(4))).toThrow("4 replicas need as many live brokers, but the cluster has 3");
  expect(() => planMoves(layoutOf(["a", null], []), BALANCE)).toThrow("some brokers have a rack, but not 2");
  expect(planMoves(oneDown, factor(2)).moves.map(({ to }) => to.toSorted((a, b) => a - b).join())).toEqual(
    Array(3).fill("1,2"),
  );
});

/** Broker N is on the Nth of `machines`, and its rack follows from that. */
function onMachines(machines: readonly number[], rackOf: (machine: number) => string | null, partitions) {
  const layout = layoutOf(machines.map(rackOf), partitions, 3);
  return { ...layout, brokers: layout.brokers.map((one, index) => ({ ...one, machine: `m${machines[index]}` })) };
}

test("a rebalance puts a partition's replicas on different machines, and a drain or a new factor keeps them there", async () => {
  const machines = [0, 0, 0, 1, 1, 2, 3, 3];
  const ids = machines.map((_, index) => index + 1);
  const partition = fc.tuple(fc.shuffledSubarray(ids, { minLength: 1, maxLength: 3 }), fc.nat(2000));
  const racks = fc.constantFrom(
    () => null,
    (machine) => `host-${machine}`,
    (machine) => `zone-${machine % 2}`,
  );
  const property = fc.property(racks, fc.array(partition, { maxLength: 40, size: "max" }), (rackOf, partitions) => {
    const layout = onMachines(machines, rackOf, partitions);
    const balanced = afterMoves(layout, planMoves(layout, BALANCE).moves);
    expect(planMoves(balanced, BALANCE).moves).toEqual([]);
    const goals: Goal[] = [
      BALANCE,
      { kind: "drain", brokers: [4, 5] },
      { kind: "drain", brokers: [1, 6] },
      { kind: "replication-factor", topic: "t0", factor: 4 },
    ];
    for (const goal of goals)
      for (const { replicas } of afterMoves(balanced, planMoves(balanced, goal).moves).partitions)
        expect(new Set(replicas.map((id) => machines[id - 1])).size).toBe(replicas.length);
  });
  await fc.assert(property, RUNS);
});

test("more replicas than machines are refused, unless racks are ignored", () => {
  const layout = (rackOf) => onMachines([0, 0, 1, 1, 2, 2], rackOf, [[[1, 3, 5]]]);
  const goals: Goal[] = [
    { kind: "drain", brokers: [5, 6] },
    { kind: "replication-factor", topic: "t0", factor: 4 },
  ];
  for (const goal of goals) {
    expect(() => planMoves(layout(String), goal)).toThrow(/machines, so two replicas of t0-0 would share one/);
    expect(
      planMoves(
        layout(() => null),
        goal,
      ).moves,
    ).toHaveLength(1);
  }
  expect(planMoves(layout(String), { kind: "drain", brokers: [5, 6], factorMax: 2 }).moves).toMatchObject([
    { to: { length: 2 } },
  ]);
});
