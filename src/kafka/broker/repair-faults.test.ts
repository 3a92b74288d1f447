// @tier gate
import process from "node:process";
import { expect, onTestFailed, test } from "vitest";
import { shortOrFull } from "../../../test/support/harness/iterations.ts";
import { damagedCluster } from "../../../test/support/simulated/damaged-cluster.ts";
import { Prng } from "../../lib/prng.ts";
import { SEED_OFFSET } from "../../../test/support/harness/seed.ts";

const SEEDS = Array.from(
  { length: Number(process.env["REPAIR_SEEDS"] ?? shortOrFull(4, 60)) },
  (_, at) => SEED_OFFSET + at,
);

/** Each replica is damaged where another is intact, and brokers crash at random disk operations of their repairs. */
test.each(SEEDS)("interrupted repairs of several replicas keep every outcome (seed %i)", async (seed) => {
  const draws = new Prng(seed);
  const policy = draws.pick(["delete", "delete", "compact"]);
  const c = await damagedCluster(draws.between(2, 3), { "cleanup.policy": policy, "flush.messages": "1" });
  const { brokers, world } = c;
  onTestFailed(() =>
    console.log(
      c
        .said("t-0")
        .toSorted((a, b) => parseFloat(a) - parseFloat(b))
        .join("\n"),
    ),
  );
  const producers = [await c.producer("x"), await c.producer("y")];
  for (let n = 0; n < 25; n++)
    await draws.pick(producers)[draws.pick(["write", "commit", "abort"])](`a${n}`, `total=${n}`);
  for (const producer of producers) await producer.commit("total=last");
  await world.run({ forMs: 1500 });
  if (draws.chance(1, 3)) await c.setConfig("cleanup.policy", "delete");
  const read = async (id) => (await c.cluster.read("t", id)).filter((value) => !value.startsWith("total"));
  const committed = await read(1);

  const order = draws.shuffle([...brokers.ids]);
  await c.whileStopped(order, () => {
    const harmed = new Set();
    for (const id of draws.shuffle([...order]).slice(0, draws.between(1, order.length))) {
      const { disk } = brokers.node(id);
      const all = c.batches(id);
      const { path, at, offset, bytes } = draws.pick(all.filter((one) => !harmed.has(one.offset)));
      const index = c.segments(id).indexOf(path);
      const kind = draws.pick(harmed.size === 0 && index > 0 ? ["flip", "zero", "remove", "cut"] : ["flip", "zero"]);
      if (kind === "flip") c.flip(id, offset, draws.pick([10, 11, 16, 22, 40, bytes.length - 1]));
      else if (kind === "zero") disk.files.file(path).content.zero(at, at + bytes.length);
      else if (kind === "cut") disk.files.file(path).content.resize(at + draws.pick([0, 30]));
      else c.remove(id, index);
      for (const one of all)
        if (["flip", "zero"].includes(kind) ? one.offset === offset : one.path === path) harmed.add(one.offset);
    }
  });
  for (let crashes = draws.below(4); crashes > 0; crashes--) {
    let left = draws.below(draws.pick([20, 150]));
    let victim;
    for (const id of order)
      brokers.node(id).disk.inject = ({ path, operation }) => {
        if (!path.includes("/t-0") || ["read", "stat", "open", "list"].includes(operation) || left-- !== 0)
          return undefined;
        brokers.node((victim = id))[draws.pick(["kill", "powerLoss"])]();
        return "ESHUTDOWN";
      };
    const untilMs = world.nowMs + 4000;
    await c.cluster.until(() => victim !== undefined || world.nowMs > untilMs);
    left = -1;
    if (victim === undefined) break;
    brokers.kill(victim);
    await brokers.start(victim);
  }
  for (let passes = 0; passes < 3; passes++) await c.settle();
  for (const id of order) expect([id, await read(id)]).toEqual([id, committed]);
  if (policy === "delete") for (const id of order) expect([id, c.stored(id).equals(c.stored(1))]).toEqual([id, true]);
  expect(c.said("Records are lost")).toEqual([]);
});
