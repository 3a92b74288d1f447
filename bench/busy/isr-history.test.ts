import { expect, test } from "vitest";
import { IsrHistory } from "./isr-history.ts";

const isrs = (...all: string[]) => new Map(all.map((isr, index) => [`t-${index}`, Array.from(isr, Number)]));

test("whole ISRs count only from a survivor that has noticed the kill", () => {
  const history = new IsrHistory(1);
  history.killed();
  history.add(2, isrs("23", "123"), 1);
  expect(history.shortShare).toBe(0.5);
  for (const broker of [1, 3]) history.add(broker, isrs("123", "123"), 2);
  for (const ms of [3, 4]) history.add(2, isrs("123", "123"), ms);
  expect(history.wholeMs).toBe(3);
});

test("notes the partitions that lose a healthy broker", () => {
  const history = new IsrHistory(1);
  history.add(2, isrs("23", "2", "12"), 1);
  expect([...history.shrunk]).toEqual(["t-1", "t-2"]);
});
