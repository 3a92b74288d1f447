import { expect, test } from "vitest";
import { PeerTimeout } from "./peer-timeout.ts";
import { World } from "./sim/world.ts";

function stage() {
  const world = new World({ seed: 1 });
  const node = world.addNode("one");
  const timedOut: number[] = [];
  return { world, node, timedOut, timeout: new PeerTimeout(node.host, () => timedOut.push(world.nowMs)) };
}

test("times out once, counted from the last start, and not after a stop", async () => {
  const { world, timeout, timedOut } = stage();
  timeout.start(80_000);
  await world.run({ forMs: 500 });
  timeout.start(800);
  await world.run({ forMs: 1500 });
  timeout.start(800);
  timeout.stop();
  await world.run({ forMs: 1500 });
  expect(timedOut.map((ms) => Math.floor(ms / 50) * 50)).toEqual([1300]);
});

test.each([790, 60_000])("a stall of %i ms uses up one step", async (stallMs) => {
  const { world, node, timeout, timedOut } = stage();
  timeout.start(800);
  node.pause();
  await world.run({ forMs: stallMs });
  node.resume();
  await world.run({ forMs: 690 });
  expect(timedOut).toEqual([]);
  await world.run({ forMs: 50 });
  expect(timedOut).toHaveLength(1);
});
