import { expect, test } from "vitest";
import { IS_FULL } from "../test/support/harness/iterations.ts";
import { runStandby } from "./standby.ts";
import { drawStandby, ENDINGS, STANDBY_KINDS } from "./standby/draw.ts";

const SEEDS = ["2", "4", "5", "8", "20", "21", "26", "30", "67", "74", "901"];

test("a short run kills the source and the take-over, and leaves the source's history at a cut", async () => {
  const { wholeCuts, attempts, rescued } = await runStandby("7", { only: [6, 7] });
  expect(wholeCuts).toBeGreaterThan(1);
  expect(attempts).toBe(2);
  expect(rescued).toBeGreaterThan(0);
});

test("a few seeds have every fault and every ending", () => {
  const draws = SEEDS.map(drawStandby);
  expect(new Set(draws.flatMap(({ plan }) => plan.map(({ kind }) => kind)))).toEqual(new Set(STANDBY_KINDS));
  expect(new Set(draws.map(({ ending }) => ending))).toEqual(new Set(ENDINGS));
  expect(new Set(draws.map(({ topics }) => topics === undefined))).toEqual(new Set([true, false]));
});

test.runIf(IS_FULL).each(SEEDS)("seed %s compares several cuts", async (seed) => {
  expect((await runStandby(seed)).cuts).toBeGreaterThan(1);
});
