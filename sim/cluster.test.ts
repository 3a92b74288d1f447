// @tier release
import { expect, test } from "vitest";
import { runCluster, type Outcome } from "./cluster.ts";
import { COVERAGE_POINTS } from "./kafka/log-coverage.ts";

/** The last one has a repair. */
const SEEDS = [...Array.from({ length: 19 }, (_, i) => String(i + 1)), "23"];

/** Covered by scenarios and unit tests, as are unclean elections, because short random runs rarely reach them. */
const RARE: readonly string[] = [
  "Requesting the end offset of an older leader epoch",
  "Fetch offset out of range",
  "Resetting follower log to the leader's log start offset",
  "Partition replication failed",
  "Read a corrupt batch; checking the log",
  "Damaged replica is waiting",
  "Controller rejected ISR change",
  "Retrying ISR change",
];

const outcomes: Outcome[] = [];

test.each(SEEDS)(
  "seed %s: under kills, stops, pauses, partitions and stalled links, brokers keep acknowledged records and converge",
  async (seed) => {
    const outcome = await runCluster(seed);
    if (seed === SEEDS[0]) expect(await runCluster(seed), "a second run").toEqual(outcome);
    // A run without faults or without writes proves nothing.
    expect(Object.values(outcome.faults).reduce((sum, count) => sum + count, 0)).toBeGreaterThanOrEqual(3);
    expect(outcome.acknowledged).toBeGreaterThan(100);
    expect(outcome.read).toBeGreaterThan(100);
    expect(outcome.comparisons).toBeGreaterThan(1000);
    outcomes.push(outcome);
  },
);

test("the seeds differ, and together cover the rare branches", () => {
  expect(new Set(outcomes.map(({ hash }) => hash)).size).toBe(SEEDS.length);
  const sum = (what: (outcome: Outcome) => number): number =>
    outcomes.reduce((total, outcome) => total + what(outcome), 0);
  const unseen = COVERAGE_POINTS.filter((point) => sum(({ coverage }) => coverage[point] ?? 0) === 0);
  expect(unseen.filter((point) => !RARE.includes(point))).toEqual([]);
  // NOT_ENOUGH_REPLICAS, NOT_LEADER_OR_FOLLOWER, and no response.
  for (const response of ["19", "6", "none"])
    expect(
      sum(({ responseCounts }) => responseCounts[response] ?? 0),
      `response ${response}`,
    ).toBeGreaterThan(0);
  expect(sum(({ asynchronousAppends }) => asynchronousAppends)).toBeGreaterThan(0);
  expect(sum(({ readFromFollowers }) => readFromFollowers)).toBeGreaterThan(100);
  expect(sum(({ znodes }) => znodes.controllers)).toBeGreaterThan(SEEDS.length * 2);
  expect(sum(({ faults }) => faults["rot"] ?? 0)).toBeGreaterThan(0);
  expect(sum(({ movesChecked }) => movesChecked)).toBeGreaterThan(0);
  expect(sum(({ znodes }) => znodes.namesReused)).toBeGreaterThan(0);
  expect(sum(({ partitionsAdded }) => partitionsAdded)).toBeGreaterThan(0);
  expect(sum(({ topicsDeleted }) => topicsDeleted)).toBeGreaterThan(SEEDS.length);
});
