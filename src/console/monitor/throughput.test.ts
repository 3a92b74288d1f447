import { expect, test } from "vitest";
import { ThroughputMeter } from "./throughput.ts";

const reading = (atMs: number, offsets: object) =>
  new Map([[1, { atMs, offsets: new Map(Object.entries(offsets)), directories: [] }]]);

test("skipped offsets are no traffic", () => {
  const meter = new ThroughputMeter();
  meter.measure(reading(0, { "t-0": 0, "t-1": 0 }));
  expect(meter.measure(reading(10_000, { "t-0": 50, "t-1": 1e9 }))).toMatchObject([{ recordsPerSecond: 5 }]);
});
