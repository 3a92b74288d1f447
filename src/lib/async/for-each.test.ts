import { expect, test } from "vitest";
import { forEach } from "./for-each.ts";

test("limits concurrency, keeps the order, and starts no task after a rejection", async () => {
  const begun: number[] = [];
  let running = 0;
  let most = 0;
  const task = async (item: number): Promise<void> => {
    begun.push(item);
    most = Math.max(most, ++running);
    await Promise.resolve();
    running--;
    if (item === 5) throw new Error("five");
  };
  await expect(forEach([1, 2, 3, 4, 5, 6, 7, 8, 9], 2, task)).rejects.toThrow("five");
  expect([begun, most]).toEqual([[1, 2, 3, 4, 5, 6], 2]);
});
