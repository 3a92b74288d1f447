// @tier full
import { expect, onTestFinished, test, vi } from "vitest";
import { errorName } from "../src/kafka/protocol/error-codes.ts";
import { runGroups, type Outcome } from "./groups.ts";
import { FaultInjector } from "./fault-plan.ts";
import { IdempotentProducer } from "./kafka/producers.ts";
import { GROUP_COVERAGE_POINTS } from "./kafka/group-coverage.ts";

const SEEDS = Array.from({ length: 20 }, (_, i) => String(i + 1));

/** Covered by scripted scenarios, because short random runs rarely reach them. */
const RARE: readonly string[] = [
  "Aborted loading groups",
  "Failed to store group metadata",
  "Removing group members that did not send SyncGroup in time",
  "Aborted log compaction",
  "Completing interrupted segment swap",
];

const outcomes: Outcome[] = [];

test.each(SEEDS)(
  "seed %s: under member churn and broker faults, groups keep their commits, assign each partition once and read everything",
  async (seed) => {
    const outcome = await runGroups(seed);
    if (seed === SEEDS[0]) expect(await runGroups(seed), "a second run").toEqual(outcome);
    // These seeds must do much more than the world's floors ask of every seed.
    expect(Object.values(outcome.faults).reduce((sum, count) => sum + count, 0)).toBeGreaterThanOrEqual(2);
    expect(outcome.incidents).toBeGreaterThan(5);
    expect(outcome.commits).toBeGreaterThan(50);
    expect(outcome.offsets.checked).toBeGreaterThan(20);
    expect(outcome.comparisons).toBeGreaterThanOrEqual(1);
    expect(outcome.consumerProtocol?.handOvers).toBeGreaterThan(0);
    expect(outcome.consumerProtocol?.commits).toBeGreaterThan(1);
    outcomes.push(outcome);
  },
);

test("the seeds differ, and together cover the rare branches", () => {
  expect(new Set(outcomes.map(({ hash }) => hash)).size).toBe(SEEDS.length);
  const sum = (what: (outcome: Outcome) => number): number =>
    outcomes.reduce((total, outcome) => total + what(outcome), 0);
  const unseen = GROUP_COVERAGE_POINTS.filter((point) => sum(({ coverage }) => coverage[point] ?? 0) === 0);
  expect(unseen.filter((point) => !RARE.includes(point))).toEqual([]);
  const codes = new Set(
    outcomes.flatMap(({ responseCounts }) =>
      Object.keys(responseCounts).map((response) => Number(response.split(" ")[1])),
    ),
  );
  // ILLEGAL_GENERATION is too rare here, and is covered by a scenario.
  for (const code of [15, 16, 25, 27, 68, 69, 79, 82, 86])
    expect(codes.has(code), `error code ${errorName(code)}`).toBe(true);
  expect(sum(({ groupsDeleted }) => groupsDeleted)).toBeGreaterThan(SEEDS.length / 2);
  for (const kind of ["removed", "stale"] as const)
    expect(
      sum(({ consumerProtocol }) => consumerProtocol?.refused[kind] ?? 0),
      `refused commits of ${kind} members`,
    ).toBeGreaterThan(SEEDS.length / 4);
});

test("a run without faults and records fails", async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(FaultInjector.prototype, "schedule").mockReturnValue();
  vi.spyOn(IdempotentProducer.prototype, "start").mockReturnValue();
  await expect(runGroups("2")).rejects.toThrow("it had no records read, no faults");
});
