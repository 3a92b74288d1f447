// @tier release
import { expect, test } from "vitest";
import { shortOrFull } from "../test/support/harness/iterations.ts";
import { interruptEverywhere } from "./keep-offsets/interruptions.ts";
import { backUpSource } from "./keep-offsets/story.ts";

/** Each test needs minutes of CPU time, and .ci/full runs it at a low priority beside real servers. */
const timeout = 3_600_000;
const STRIDE = shortOrFull(13, 1);

test.each([
  [1, "kill"],
  [1, "powerLoss"],
  [3, "kill"],
  [3, "powerLoss"],
] as const)("a restore onto %i servers survives a %s at every change of a disk", { timeout }, async (size, how) => {
  expect(await interruptEverywhere(size, await backUpSource(), how, STRIDE)).toBeGreaterThan((100 * size) / STRIDE);
});
