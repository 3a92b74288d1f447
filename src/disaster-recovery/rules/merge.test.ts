import { expect, test } from "vitest";
import { merge } from "./merge.ts";

const present = { both: 1, edited: 1, onlyHere: 1 };
const copied = { both: 2, edited: 2, onlyThere: 2 };

test.each([
  ["cluster-only", undefined, present],
  ["cluster-wins", undefined, { ...present, onlyThere: 2 }],
  ["backup-wins", undefined, { ...copied, onlyHere: 1 }],
  ["newer-wins", undefined, present],
  ["newer-wins", { ...present, edited: 0 }, { both: 2, edited: 1, onlyThere: 2 }],
])("%s, with the baseline %j", (precedence, baseline, expected) => {
  expect(merge(precedence, { present, copied, baseline }).values).toEqual(expected);
});
