import { expect, test } from "vitest";
import { interruptEverywhere } from "./keep-offsets/interruptions.ts";
import { backUpSource } from "./keep-offsets/story.ts";

test.each([
  [1, "kill"],
  [1, "powerLoss"],
  [3, "kill"],
  [3, "powerLoss"],
] as const)("a restore onto %i servers survives a %s at every change of a disk", async (size, how) => {
  expect(await interruptEverywhere(size, await backUpSource(), how, 1)).toBeGreaterThan(100 * size);
});
