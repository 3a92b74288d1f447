import { expect, test } from "vitest";
import { SenderTurns, STUCK_MS } from "./sender-turns.ts";
import { World } from "./sim/world.ts";
import { sleep } from "./wait.ts";

function twoThreads() {
  const world = new World({ seed: 1 });
  const { timers } = world.addNode("broker").host;
  const turns = new SenderTurns(timers, 2);
  const send = (ms: number): Promise<number> => turns.run(() => sleep(timers, ms).then(() => ms));
  return { world, turns, send };
}

test("the others go on beside a thread that waits for the disk, however long their queue is", async () => {
  const { world, turns, send } = twoThreads();
  void send(60_000);
  const sent = await world.settle(Promise.all(Array.from({ length: 50 }, () => send(STUCK_MS / 5))));
  expect(new Set(sent)).toEqual(new Set([STUCK_MS / 5]));
  expect(turns.isStuck).toBe(false);
});

test("nobody waits while all threads are stuck, and they are used again once one returns", async () => {
  const { world, turns, send } = twoThreads();
  const stuck = [send(1000), send(60_000)];
  expect(await world.settle(send(1))).toBe(0);
  expect(turns.isStuck).toBe(true);
  expect(await send(1)).toBe(0);
  await world.settle(stuck[0]);
  expect(await world.settle(send(1))).toBe(1);
});

test("only a send that starts beside no other is alone", async () => {
  const { turns } = twoThreads();
  const send = (): Promise<number> => turns.run(async (isAlone) => Number(isAlone));
  expect(await Promise.all([send(), send()])).toEqual([1, 0]);
  expect(await send()).toBe(1);
});
