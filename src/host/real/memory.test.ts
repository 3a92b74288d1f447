import { execFileSync } from "node:child_process";
import { resolve } from "node:path";
import { expect, test } from "vitest";
import { heapOptionAdvice } from "../../lib/java-options.ts";
import { memorySetting } from "../memory.ts";

function heapOption(ODRADEK_MEMORY) {
  const script = resolve(import.meta.dirname, "../../../bin/heap-option");
  return String(execFileSync("/bin/sh", ["-euc", '. "$0"; printf %s "$heap"', script], { env: { ODRADEK_MEMORY } }));
}

test.each([
  ["512m", 512],
  ["4G", 4096],
])("ODRADEK_MEMORY=%s gives half to the heap", (text, mib) => {
  expect(memorySetting({ ODRADEK_MEMORY: text })).toBe(mib * 2 ** 20);
  expect(heapOption(text)).toBe(`--max-old-space-size=${mib / 2}`);
});

test.each(["512", "1.5g", "8m", "0512m", "1 g", "2gb", "g"])("ODRADEK_MEMORY=%s is refused by the server", (text) => {
  expect(() => memorySetting({ ODRADEK_MEMORY: text })).toThrow("such as 512m or 4g");
  expect(heapOption(text)).toBe("");
});

test("-Xmx is explained in terms of ODRADEK_MEMORY, unless that is set", () => {
  expect(heapOptionAdvice({ KAFKA_HEAP_OPTS: "-Xms1G -Xmx1G" })).toContain("-Xmx1G, set ODRADEK_MEMORY=2048m");
  expect(heapOptionAdvice({ KAFKA_HEAP_OPTS: "-Xmx1G", ODRADEK_MEMORY: "1g" })).toBeUndefined();
});
