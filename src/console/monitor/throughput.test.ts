import { expect, test } from "vitest";
import { ThroughputMeter } from "./throughput.ts";

const reading = (atMs: number, offsets: object) =>
  new Map([[1, { atMs, offsets: new Map(Object.entries(offsets)), directories: [] }]]);

test("skipped offsets are no traffic", () => {
  const meter = new ThroughputMeter();
  meter.measure(reading(0, { "t-0": 0, "t-1": 0 }));
  expect(meter.measure(reading(10_000, { "t-0": 50, "t-1": 1e9 }))).toMatchObject([{ recordsPerSecond: 5 }]);
});

test("a topic's rate is that of its own partitions, on whichever broker", () => {
  const meter = new ThroughputMeter();
  const onTwo = (atMs, first, second) => new Map([...reading(atMs, first), [2, reading(atMs, second).get(1)]]);
  const partitions = [0, 1].map((partition) => ({ topic: "t", partition }));
  meter.measure(onTwo(0, { "t-0": 0, "t-1-0": 0 }, { "t-1": 0 }));
  expect(meter.rateOf(partitions)).toBeUndefined();
  meter.measure(onTwo(10_000, { "t-0": 50, "t-1-0": 9000 }, { "t-1": 20 }));
  expect(meter.rateOf(partitions)).toMatchObject({ recordsPerSecond: 7 });
});
