import { expect, test } from "vitest";
import { Condition, type ConditionOptions } from "./condition.ts";
import { World } from "./sim/world.ts";

function stage(options?: ConditionOptions) {
  const world = new World({ seed: 1 });
  const node = world.addNode("n");
  const condition = new Condition(node.host, node.host.log, options);
  const holds = (subject?: string): void =>
    condition.holds(() => ({ message: "Stuck", reason: "why", action: "how" }), subject);
  const seconds = (): number[] => node.log.lines().map((line) => Math.round(Number.parseFloat(line) / 1000));
  return { world, node, condition, holds, seconds };
}

test("is reported at once, then at doubling intervals of up to a minute, and when it ends", async () => {
  const { world, node, condition, holds, seconds } = stage();
  holds();
  holds();
  await world.run({ forMs: 200_000 });
  condition.end("Free");
  condition.end("Free");
  await world.run({ forMs: 200_000 });
  expect(seconds()).toEqual([0, 5, 15, 35, 75, 135, 195, 200]);
  expect(node.log.lines()[0]).toMatch(/warn .*Stuck \{ since: '.*Z', reason: 'why', action: 'how' \}/);
  expect(node.log.lines().at(-1)).toMatch(/info .*Free \{ lastedMs: 200000 \}/);
});

test("is silent if it ends within the grace period, and after close", async () => {
  const { world, condition, holds, seconds } = stage({ graceMs: 2000 });
  holds();
  await world.run({ forMs: 1000 });
  condition.end("Free");
  holds();
  await world.run({ forMs: 3000 });
  condition.close();
  holds();
  await world.run({ forMs: 60_000 });
  expect(seconds()).toEqual([3]);
});

test("a new subject is reported at once", async () => {
  const { world, holds, seconds } = stage();
  holds("a");
  await world.run({ forMs: 2000 });
  holds("b");
  await world.run({ forMs: 6000 });
  expect(seconds()).toEqual([0, 2, 7]);
});
