// @tier release
import { expect, test } from "vitest";
import type { SimNode } from "../src/host/sim/node.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { Scenario } from "./kafka/scenario.ts";
import { EnsembleScenario } from "./zookeeper/scenario.ts";

/** Machines that come back under other addresses, as pods do, while the DNS lags behind. */

const { NONE } = ErrorCode;
const OPTIONS = { topics: ["t"], members: 3, settings: ["odradek.fast.failover.enable=true"] };

/** Each broker leads one partition of `t`, which has one record. */
async function fill(s: Scenario): Promise<void> {
  const assignments = s.cluster.brokerIds.map((id) => [id, ...s.others(id)]);
  await s.topic("t", { partitions: 3, assignments });
  for (const id of s.cluster.brokerIds) expect(await s.write(id, "t", ["before"], { partition: id - 1 })).toBe(NONE);
}

async function expectRecovery(s: Scenario, withinMs: number): Promise<void> {
  const isWhole = (partition: number): boolean =>
    s.isr("t", partition).length === 3 && s.cluster.brokerIds.every((id) => s.replica(id, "t", partition));
  await s.until("every replica is in sync", () => [0, 1, 2].every(isWhole), withinMs);
  // The client has yet to give up its own connections to the old addresses.
  for (const id of s.cluster.brokerIds) await s.write(id, "absent", ["probe"]);
  for (const partition of [0, 1, 2])
    expect(await s.write(s.leader("t", partition) ?? 0, "t", ["after"], { partition })).toBe(NONE);
  expect([...(await s.finish()).values()]).toEqual([0, 1, 2].map(() => ["before", "after"]));
}

/** Their connections stay half open. Each takes the given address, or else a new one. Returns the old addresses. */
function move(s: Scenario, nodes: readonly SimNode[], to: readonly string[] = []): string[] {
  const old = nodes.map(({ address }) => address);
  for (const [at, node] of nodes.entries()) {
    node.kill();
    s.world.net.move(node, to[at]);
  }
  return old;
}

test.each(["broker", "controller"] as const)("a %s returns while its name still has the old address", async (role) => {
  await Scenario.play(OPTIONS, async (s) => {
    await fill(s);
    const controller = await s.controller();
    const id = role === "controller" ? controller : s.others(controller)[0];
    const [old] = move(s, [s.cluster.node(id)]);
    s.world.net.misname(s.cluster.node(id), old);
    s.start(id);
    await s.run(30_000);
    s.world.net.heal();
    await expectRecovery(s, 10_000);
    expect(s.logLines("Removed the registration of a dead broker")).toEqual([]);
  });
});

test("all machines return under new addresses, and no name resolves for two minutes", async () => {
  await Scenario.play(OPTIONS, async (s) => {
    await fill(s);
    const { machines } = s.cluster;
    move(s, machines);
    for (const node of machines) {
      s.world.net.misname(node, undefined);
      s.cluster.restart(node);
    }
    await s.run(110_000);
    s.world.net.heal();
    await expectRecovery(s, 20_000);
  });
});

test("two brokers swap their addresses, so that each name leads to the other broker for a while", async () => {
  await Scenario.play(OPTIONS, async (s) => {
    await fill(s);
    const ids = s.others(await s.controller());
    const nodes = ids.map((id) => s.cluster.node(id));
    const old = move(s, nodes);
    move(s, nodes, old.toReversed());
    for (const [at, node] of nodes.entries()) s.world.net.misname(node, old[at]);
    for (const id of ids) s.start(id);
    await s.run(20_000);
    s.world.net.heal();
    await expectRecovery(s, 20_000);
  });
});

test("a follower leaves another broker to which its leader's name has led it", async () => {
  await Scenario.play(OPTIONS, async (s) => {
    await fill(s);
    const [one, two, three] = [s.cluster.node(1), s.cluster.node(2), s.cluster.node(3)];
    s.world.net.misname(one, three.address);
    s.world.net.resetConnections(one, two);
    await s.run(5000);
    s.world.net.heal();
    await s.run(5000);
    await expectRecovery(s, 20_000);
  });
});

test("a session outlives the members' moves to new addresses, one after the other", async () => {
  await EnsembleScenario.play(async (s) => {
    const client = s.client(undefined, { sessionTimeoutMs: 10_000 });
    const { id } = await s.connected(client);
    for (const member of s.roles) {
      member.kill();
      s.world.net.move(member);
      s.world.net.misname(member, undefined);
      s.restart(member);
      await s.world.run({ forMs: 15_000 });
      s.world.net.heal();
      await s.world.run({ forMs: 5000 });
    }
    expect(await s.world.settle(client.setData("/value", Buffer.from("second")))).toMatchObject({ ok: true });
    expect(client.session?.id).toBe(id);
    await s.world.settle(client.close());
    expect(await s.finish()).toBe("second");
  });
});
