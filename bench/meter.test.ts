import { expect, test } from "vitest";
import { repeatFor } from "./meter.ts";

test("fills a round with passes, and gives the rate of their total", async () => {
  const passes = [2, 8, 5].map((meteredSeconds) => ({ meteredSeconds, perSecond: 100 / meteredSeconds }));
  expect(await repeatFor(10, () => Promise.resolve(passes.shift()!))).toEqual({ meteredSeconds: 10, perSecond: 20 });
  expect(passes).toHaveLength(1);
});
