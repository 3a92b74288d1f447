import { expect, test } from "vitest";
import { Slots } from "./slots.ts";

test("runs two tasks at once and starts the others in order as tasks finish or fail", async () => {
  const slots = new Slots(2);
  const begun: number[] = [];
  const ends: ((error?: Error) => void)[] = [];
  const tasks = [0, 1, 2, 3].map((index) =>
    slots.run(() => {
      begun.push(index);
      return new Promise<number>(
        (resolve, reject) => (ends[index] = (error) => (error === undefined ? resolve(index) : reject(error))),
      );
    }),
  );
  const settled = Promise.allSettled(tasks);
  expect(begun).toEqual([0, 1]);
  ends[1]?.(new Error("broken"));
  await expect(tasks[1]).rejects.toThrow("broken");
  expect(begun).toEqual([0, 1, 2]);
  ends[0]?.();
  expect(await tasks[0]).toBe(0);
  expect(begun).toEqual([0, 1, 2, 3]);
  ends[2]?.();
  ends[3]?.();
  await settled;
  expect(await slots.run(() => Promise.resolve("free"))).toBe("free");
});
