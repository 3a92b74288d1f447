// @tier release
import { expect, test } from "vitest";
import { BROKER_PORT } from "./kafka/cluster-world.ts";
import { Scenario } from "./kafka/scenario.ts";
import { demotedBrokers } from "./outages/demoted.ts";

const FOUR = { brokers: 4, controller: 1, shipped: true, topics: [] };

const CUTS = {
  "cannot be reached": ({ world, cluster }: Scenario) => world.net.drop(cluster.brokers, cluster.node(3), BROKER_PORT),
  "reaches nobody": ({ world, cluster }: Scenario) => {
    for (const node of cluster.brokers) world.net.drop([cluster.node(3)], node, BROKER_PORT);
  },
};

function expectOnlyDemoted(s: Scenario, brokers: readonly number[]): void {
  expect(demotedBrokers(s)).toEqual(brokers);
  expect(s.logLines("Elected as controller")).toHaveLength(1);
}

test.each(Object.entries(CUTS))("a broker that starts while another %s demotes no healthy one", (_, cut) =>
  Scenario.play(FOUR, async (s) => {
    await s.stop(4);
    cut(s);
    await s.until("it is demoted", () => demotedBrokers(s).length > 0);
    s.start(4);
    await s.run(12_000);
    expectOnlyDemoted(s, [3]);
    await s.finish();
  }),
);

test("a broker that was paused when another became unreachable demotes no healthy one", () =>
  Scenario.play(FOUR, async (s) => {
    await s.run(2000);
    CUTS["cannot be reached"](s);
    s.cluster.node(4).pause();
    await s.run(4000);
    s.cluster.node(4).resume();
    await s.run(12_000);
    expectOnlyDemoted(s, [3]);
    await s.finish();
  }));

test("a broker that is the last to hear from a returning one is not demoted", () =>
  Scenario.play(FOUR, async (s) => {
    const { world, cluster } = s;
    CUTS["cannot be reached"](s);
    await s.until("it is demoted", () => demotedBrokers(s).length > 0);
    // As when TCP's retransmissions have backed off.
    world.net.heal();
    world.net.drop([cluster.node(1)], cluster.node(3), BROKER_PORT);
    await s.run(3000);
    world.net.heal();
    await s.run(8000);
    expectOnlyDemoted(s, [3]);
    await s.finish();
  }));

test("one cut link demotes both ends, also while the other brokers pause or restart", () =>
  Scenario.play(FOUR, async (s) => {
    await s.run(2000);
    s.world.net.partition([s.cluster.node(2)], [s.cluster.node(3)]);
    await s.run(7000);
    expectOnlyDemoted(s, [2, 3]);
    s.cluster.node(1).pause();
    await s.run(3000);
    s.cluster.node(1).resume();
    await s.stop(4);
    s.start(4);
    await s.run(8000);
    expectOnlyDemoted(s, [2, 3]);
    expect(s.logLines("No broker is demoted any more")).toEqual([]);
    await s.finish();
  }));

test.each([
  { peers: [2, 3], withinMs: 6500, demoted: [1] },
  { peers: [2], withinMs: 15_000, demoted: [1, 2] },
])("a cut from brokers $peers counts while broker 3 keeps stalling", ({ peers, withinMs, demoted }) =>
  Scenario.play({ controller: 2, shipped: true, topics: [] }, async (s) => {
    const { world, cluster } = s;
    await s.run(6000);
    world.net.partition(
      [cluster.node(1)],
      peers.map((id) => cluster.node(id)),
    );
    for (let atMs = 1000; atMs < withinMs; atMs += 6000) {
      world.after(atMs, () => cluster.node(3).pause());
      world.after(atMs + 2300, () => cluster.node(3).resume());
    }
    await s.run(withinMs);
    expect(demotedBrokers(s)).toEqual(demoted);
    await s.finish();
  }),
);
