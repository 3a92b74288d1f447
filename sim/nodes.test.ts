// @tier full
import { expect, onTestFinished, test, vi } from "vitest";
import { runNodes, type Outcome } from "./nodes.ts";
import { FaultInjector } from "./fault-plan.ts";

const SEEDS = Array.from({ length: 6 }, (_, i) => String(i + 1));

const outcomes: Outcome[] = [];

test.each(SEEDS)(
  "seed %s: combined nodes with Kafka and ZooKeeper clients keep every guarantee and converge",
  async (seed) => {
    const outcome = await runNodes(seed);
    if (seed === SEEDS[0]) expect(await runNodes(seed), "a second run").toEqual(outcome);
    // These seeds must do much more than the world's floors ask of every seed.
    expect(Object.values(outcome.faults).reduce((sum, count) => sum + count, 0)).toBeGreaterThanOrEqual(2);
    expect(outcome.records.acknowledged).toBeGreaterThan(100);
    expect(outcome.groups.commits).toBeGreaterThan(20);
    expect(outcome.transactions.committed).toBeGreaterThan(2);
    expect(outcome.transactions.aborted).toBeGreaterThan(0);
    expect(outcome.transactions.cleanings).toBeGreaterThan(0);
    expect(outcome.znodes.transactions).toBeGreaterThan(200);
    outcomes.push(outcome);
  },
);

test("rounds of faults and convergence repeat for the requested time", async () => {
  const outcome = await runNodes("7", { minutes: 0.7 });
  expect(outcome.rounds).toBeGreaterThan(1);
  expect(outcome.endedMs).toBeGreaterThan(42_000);
});

test("the seeds differ, and keep their clusters busy", () => {
  expect(
    outcomes.reduce((sum, { operationsPerSecond }) => sum + operationsPerSecond, 0) / SEEDS.length,
  ).toBeGreaterThan(100);
  const incidents = outcomes.flatMap(({ transactions }) => Object.keys(transactions.counts));
  expect(incidents).toEqual(expect.arrayContaining(["abort", "crash", "zombie", "stall", "PRODUCER_FENCED"]));
  expect(outcomes.some(({ transactions }) => transactions.copied > 0)).toBe(true);
  expect(outcomes.some(({ moves }) => moves.completed > 0)).toBe(true);
  expect(outcomes.some(({ moves }) => moves.cancelled > 0)).toBe(true);
  expect(new Set(outcomes.map(({ hash }) => hash)).size).toBe(SEEDS.length);
});

test("a run without faults fails", async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(FaultInjector.prototype, "schedule").mockReturnValue();
  // This seed has no maintenance and replaces no node, which would count as faults.
  await expect(runNodes("3")).rejects.toThrow("it had no faults");
});
