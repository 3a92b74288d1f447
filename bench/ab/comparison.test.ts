import { expect, test } from "vitest";
import { throughput } from "../case.ts";
import { comparison, type Pair } from "./comparison.ts";

test("judges each figure by its own direction, and leaves out those without values", () => {
  const pairs = Array.from({ length: 8 }, (_, index): Pair => [
    { records: 1, cpu: 22, userCpu: index % 2 === 0 ? 9 : 11, megabytesPerSecond: 150 },
    { records: 1, cpu: 20, userCpu: 10, megabytesPerSecond: 100 },
  ]);
  expect(comparison([throughput()], pairs).split("\n").slice(2)).toEqual([
    "| CPU | µs/record | 22 | 20 | +10.0 % | +10.0 % to +10.0 % | worse |",
    "| CPU, user | µs/record | 10 | 10 | -0.5 % | -10.0 % to +10.0 % | not different |",
    "| Result | MB/s | 150 | 100 | +50.0 % | +50.0 % to +50.0 % | better |",
  ]);
});
