// @isolated
import { expect, test } from "vitest";
import { heapOptionAdvice } from "../../../lib/java/java-options.ts";
import { heapOption, memoryOf, memorySetting, youngGenerationOption } from "../../memory.ts";

test.each([
  ["512m", 512],
  ["4G", 4096],
  ["2GB", 2048],
  ["2Gi", 2048],
  [" 2 gib ", 2048],
  ["1.5g", 1536],
  ["1.1G", 1126],
  ["1073741824", 1024],
])("ODRADEK_MEMORY=%s limits the heap", (text, mib) => {
  expect(memorySetting({ ODRADEK_MEMORY: text })).toBe(mib * 2 ** 20);
  expect(heapOption({ ODRADEK_MEMORY: text })).toBe(`--max-old-space-size=${mib - 128}`);
});

test.each(["512", "1,5g", "8m", "0.1g", "-1g", "2ib", "50%", "g", "99999999t"])(
  "ODRADEK_MEMORY=%s is refused by the server",
  (text) => {
    expect(() => memorySetting({ ODRADEK_MEMORY: text })).toThrow("such as 512m or 4g");
  },
);

test("the planned heap leaves room below the hard limit, whoever has set that", () => {
  expect(memoryOf(512 * 2 ** 20).heapBytes).toBe(256 * 2 ** 20);
  expect(memoryOf(2 ** 32, 300 * 2 ** 20).heapBytes).toBe(200 * 2 ** 20);
});

test("-Xmx is explained in terms of ODRADEK_MEMORY, unless that is set", () => {
  expect(heapOptionAdvice({ KAFKA_HEAP_OPTS: "-Xms1G -Xmx1G" })).toContain("-Xmx1G, set ODRADEK_MEMORY=2048m");
  expect(heapOptionAdvice({ KAFKA_HEAP_OPTS: "-Xmx1G", ODRADEK_MEMORY: "1g" })).toBeUndefined();
});

test("the young generation is limited only on a large machine, and only if the user has not chosen its size", () => {
  expect(youngGenerationOption(8 * 2 ** 30, "")).toBe("--max-semi-space-size=16");
  expect(youngGenerationOption(2 ** 28, "")).toBe("");
  expect(youngGenerationOption(8 * 2 ** 30, "--max_semi_space_size=64")).toBe("");
});
