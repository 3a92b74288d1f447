import { expect, test } from "vitest";
import { allCases } from "./cases/all.ts";
import { optionsOf } from "./options.ts";

const options = (line: string) => optionsOf(line.split(" ").filter(Boolean), allCases);

function planOf(line: string): string[] {
  const { cases, sidesOf } = options(line);
  return cases.map((each) => `${each.id}: ${sidesOf(each).join(" ")}`);
}

test("compares start and memory with both peers, and times every other published load", () => {
  expect(planOf("")).toContain("start: odradek apache kraft");
  expect(options("").cases.flatMap(({ id, timed }) => (timed === true ? [] : id))).toEqual(["sustained", "start"]);
});

test("runs a named case against one peer, unless it continues the saved run", () => {
  expect(planOf("singles")).toEqual(["singles-32: odradek apache", "singles-1000: odradek apache"]);
  expect(planOf("singles-32 --continue")).toEqual(["singles-32: odradek apache kraft"]);
  expect(planOf("--only acls|singles-32 --alone")).toEqual(["singles-32: odradek", "acls-produce: odradek open"]);
  expect(planOf("compaction start --peers kraft")).toEqual(["start: odradek kraft", "compaction-segments: odradek"]);
});

test("keeps results of another method out of the published run", () => {
  const core = ["", "--continue", "start --continue", "queue --amend", "--warm-up 400"];
  const partial = ["start", "--alone", "--scale 0.1", "--rounds 1 --continue", "--set a=b", "--profile"];
  expect([...core, ...partial].filter((line) => options(line).isCore)).toEqual(core);
});

test.each([
  ["single", 'no case is named "single"'],
  ["--only nothing", "--only matches no case"],
  ["--rounds 0", "--rounds must be 1 to 999"],
  ["--scale x", "--scale must be 0.001 to 10"],
  ["--peers redpanda", "--peers must be"],
])("rejects %s", (line, message) => {
  expect(() => options(line)).toThrow(message);
});
