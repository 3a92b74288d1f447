import { expect, test } from "vitest";
import { repeated } from "./repeated.ts";

test("returns each duplicated item once", () => {
  expect([...repeated(["a", "b", "a", "c", "b", "a"])]).toEqual(["a", "b"]);
  expect([...repeated([])]).toEqual([]);
});
