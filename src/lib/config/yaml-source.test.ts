import { expect, test } from "vitest";
import { z } from "zod";
import { YamlSource } from "./yaml-source.ts";

const read = (text: string) => new YamlSource(text, "k").read(z.unknown());
const lines = (count: number, line: (index: number) => string) =>
  Array.from({ length: count }, (_, i) => line(i)).join("\n");

test("an alias gives its anchor's value, and a section's own keys override merged ones", () => {
  const text = "a: &a { x: 1, y: 1 }\nb: &b { y: 2, z: 2 }\nc: { z: 3, <<: [*a, *b] }\nd: *a\n__proto__: p";
  const content = read(text);
  expect(content).toMatchObject({ c: { x: "1", y: "1", z: "3" }, d: { x: "1", y: "1" } });
  expect(Object.keys(content)).toContain("__proto__");
  expect(new YamlSource(text, "k").lineOf(["c", "y"])).toBe(1);
});

test("an alias refers to the last anchor of its name, also one within another", () => {
  expect(read("a: &x { b: &x 1 }\nc: *x").c).toBe("1");
});

test("a merge may have the tag that yq writes", () => {
  expect(read("a: &a { x: 1 }\nb:\n  !!merge <<: *a\n").b).toEqual({ x: "1" });
});

test("merged keys stand where the merge does", () => {
  expect(Object.keys(read("a: &a { x: 1, y: 1 }\nb: { w: 2, <<: *a, z: 2, x: 2 }").b)).toEqual(["w", "x", "y", "z"]);
});

test.each([
  ["a tagged date", "a: !!timestamp 2026-01-01", /k:1: a: /],
  ["tagged bytes", "a: !!binary aGk=", /k:1: a: /],
  ["a tagged list of pairs", "a: !!omap [x: 1]", /k:1: a: /],
  ["brackets", `a: 1\nb: ${"[".repeat(2 ** 21)}`, /k:2: b: .*nested more than 20/],
  ["indentation", lines(30, (i) => `${" ".repeat(i)}a:`), /k:2\d: .*nested more than 20/],
  ["a chain of aliases", `a0: &a0 x\n${lines(30, (i) => `a${i + 1}: &a${i + 1} [*a${i}]`)}`, /k:21: .*nested/],
  ["an alias within its anchor", "a: &a [*a]", /k:1: .*contains it/],
  [
    "nested aliases",
    `a0: &a0 x\n${lines(12, (i) => `a${i + 1}: &a${i + 1} [${`*a${i},`.repeat(9)}]`)}`,
    /k:7: .*250000 keys and values/,
  ],
  ["aliases of a long text", `a: &a ${"x".repeat(2 ** 20)}\nb: [${"*a,".repeat(20)}]`, /k:2: .*characters/],
  ["a long text in quotes", `a: "${"x".repeat(2 ** 22)}"`, /k:1: .*tokens/],
  ["a key that is a list", "[a]: b", /k:1: /],
  ["a merge of a text", "a: { <<: b }", /k:1: .*<< takes/],
])("refuses %s", (_name, text, message) => {
  expect(() => read(text)).toThrow(message);
});

test("ten times the keys and aliases take about ten times as long", () => {
  const cpuMicros = (count: number) => {
    const text = lines(count, (i) => `a${i}: &a${i} { x: 1 }\nb${i}: *a${i}`);
    const before = process.threadCpuUsage();
    const source = new YamlSource(text, "k");
    for (let index = 0; index < count; index++) source.lineOf([`b${index}`, "x"]);
    source.read(z.unknown());
    return process.threadCpuUsage(before).user;
  };
  const few = cpuMicros(500);
  expect(cpuMicros(5000)).toBeLessThan(20 * few);
});
