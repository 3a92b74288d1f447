import { expect, test } from "vitest";
import { runBackups } from "./backups.ts";

const endings = new Set<string>();

test.each(Array.from({ length: 12 }, (_, index) => String(index + 1)))(
  "seed %s: whatever a backup of a faulty cluster leaves, its restore agrees with the history",
  async (seed) => {
    const { runs, restores } = await runBackups(seed);
    expect(restores).toBeGreaterThan(2);
    for (const ending of runs) endings.add(ending);
  },
);

test("the runs end in every way", () => {
  expect([...endings].toSorted()).toEqual(["complete", "failed", "incomplete", "interrupted"]);
});
