// @tier full
import { expect, onTestFinished, test, vi } from "vitest";
import { runBackups } from "./backups.ts";
import { FaultInjector } from "./fault-plan.ts";

const endings = new Set<string>();
let seedsThatPruned = 0;
let seedsWithEarlierCut = 0;

test.each(Array.from({ length: 12 }, (_, index) => String(index + 1)))(
  "seed %s: whatever a backup of a faulty cluster leaves, its restore agrees with the history",
  async (seed) => {
    const { runs, restores, prunedRecords, tornRuns } = await runBackups(seed);
    expect(restores).toBeGreaterThan(2);
    if (prunedRecords > 0) seedsThatPruned++;
    if (tornRuns > 0) seedsWithEarlierCut++;
    for (const ending of runs) endings.add(ending);
  },
);

test("the runs end in every way, and several seeds prune or restore an earlier whole cut", () => {
  expect(seedsThatPruned).toBeGreaterThan(2);
  expect(seedsWithEarlierCut).toBeGreaterThan(2);
  expect([...endings].toSorted()).toEqual(["complete", "failed", "incomplete", "interrupted"]);
});

test("a run without faults fails", async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(FaultInjector.prototype, "schedule").mockReturnValue();
  await expect(runBackups("2")).rejects.toThrow("it had no faults");
});
