import { expect, test } from "vitest";
import { World } from "../../../host/sim/world.ts";
import { Slots } from "../../../lib/async/slots.ts";
import { runInTurn } from "./turns.ts";

test("work that becomes urgent overtakes throttled work, and runs once", async () => {
  const world = new World({ seed: 1 });
  const turns = { background: new Slots(1), urgent: new Slots(1) };
  const context = { host: world.addNode("broker").host, turns, retryMs: () => 250 };
  let release;
  const earlier = turns.background.run(() => new Promise((resolve) => (release = resolve)));
  let [isThrottled, runs] = [true, 0];
  const result = runInTurn(
    context,
    () => isThrottled,
    async () => ++runs,
  );
  await world.run({ forMs: 1000 });
  expect(runs).toBe(0);
  isThrottled = false;
  expect(await world.settle(result)).toBe(1);
  release();
  await earlier;
  expect(await turns.background.run(async () => runs)).toBe(1);
});
