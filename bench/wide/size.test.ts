import { expect, test } from "vitest";
import { whatApacheLacks } from "./size.ts";

test("names each limit of the machine that a size exceeds for Apache Kafka", () => {
  const machine = { openFiles: 20_000, maps: 65_530, memoryMib: 24_000 };
  expect(whatApacheLacks({ topics: 5000, partitions: 3, replicas: 3 }, machine)).toEqual([]);
  expect(whatApacheLacks({ topics: 10_000, partitions: 10, replicas: 1 }, machine)).toEqual([
    expect.stringContaining("open files"),
    expect.stringContaining("memory maps"),
  ]);
});
