import { expect, test } from "vitest";
import { merge, mergeLists } from "./merge.ts";

const present = { both: 1, edited: 1, onlyHere: 1 };
const copied = { both: 2, edited: 2, onlyThere: 2 };

test.each([
  ["cluster-only", undefined, present],
  ["cluster-wins", undefined, { ...present, onlyThere: 2 }],
  ["backup-wins", undefined, { ...copied, onlyHere: 1 }],
  ["backup-followed", undefined, { ...copied, onlyHere: 1 }],
  ["backup-only", undefined, copied],
  ["newer-wins", undefined, present],
  ["newer-wins", { ...present, edited: 0 }, { both: 2, edited: 1, onlyThere: 2 }],
])("%s, with the baseline %j", (precedence, baseline, expected) => {
  expect(merge(precedence, { present, copied, baseline }).values).toEqual(expected);
});

test("backup-followed removes only what has the value of an earlier version", () => {
  const versions = { present: { a: 1, b: 1, own: 1 }, copied: { c: 2 }, history: [{ a: 1 }, { b: 0 }] };
  expect(merge("backup-followed", versions).values).toEqual({ b: 1, own: 1, c: 2 });
  const lists = { present: ["a", "both", "own"], copied: ["both", "c"], history: [["a", "gone"], ["both"]] };
  expect(mergeLists("backup-followed", lists, String)).toEqual({
    all: ["both", "c", "own"],
    taken: ["c"],
    removed: ["a"],
  });
});
