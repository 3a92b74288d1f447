import { expect, test } from "vitest";
import { Queue } from "./queue.ts";

test("a queue keeps its order after it has run empty or been cleared", () => {
  const queue = new Queue<number>();
  for (const empty of [() => expect([queue.shift(), queue.shift()]).toEqual([2, 3]), () => queue.clear()]) {
    for (const item of [1, 2, 3]) queue.push(item);
    expect([queue.first, queue.shift(), queue.first, queue.size]).toEqual([1, 1, 2, 2]);
    expect([1, 2, 3].map((wanted) => queue.some((item) => item === wanted))).toEqual([false, true, true]);
    empty();
    expect([queue.first, queue.shift(), queue.size]).toEqual([undefined, undefined, 0]);
  }
  queue.push(4);
  expect(queue.shift()).toBe(4);
});
