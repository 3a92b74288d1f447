import { expect, test } from "vitest";
import { requireRecent } from "../src/disaster-recovery/recover/plan/report-age.ts";
import { abortWithoutBroker1, commitNext } from "./operators/lost-markers.ts";
import { recoverByMistake } from "./operators/mistaken-recovery.ts";
import { play } from "./operators/play.ts";
import { loseDisks, nodesOf, recover, stopAll, survey } from "./operators/recover.ts";
import { ORDERS } from "./operators/site.ts";

test("the survivor of three keeps its metadata from two empty members, and the cluster is recovered from it", () =>
  play(3, async (site) => {
    const { cluster } = site;
    stopAll(site);
    loseDisks(site, nodesOf(site, [2, 3]));
    for (const node of cluster.members.slice(1)) cluster.restart(node);
    await site.inZooKeeper((client) => client.sync("/"));
    cluster.restart(cluster.members[0]);
    const found = await site.inZooKeeper((client) => client.exists("/brokers"), [cluster.members[0]]);
    expect(found.ok).toBe(false);
    await site.start(2);
    stopAll(site);
    const plan = await recover(site);
    expect(plan.kind).toBe("survivor");
    expect(plan.steps[0]).toContain("version-2.discarded-");
    expect(plan.losses.join()).toContain("data of other clusters");
    await site.healAndCheck();
  }));

test("ZooKeeper's data is rebuilt from the disks, a replica that is behind does not lead, and the reports expire", () =>
  play(
    1,
    async (site) => {
      await site.stop(1);
      await site.failOver(ORDERS);
      await site.write(ORDERS);
      stopAll(site);
      loseDisks(site, site.cluster.members);
      await site.run(60_000);
      const given = await survey(site, [site.cluster.node(2)]);
      expect((await recover(site)).kind).toBe("rebuild");
      requireRecent(await survey(site, nodesOf(site, [1])), given);
      await site.start(1);
      await site.healAndCheck();
      expect(await recover(site)).toMatchObject({ kind: "nothing", orders: [] });
      for (const own of await survey(site, nodesOf(site, [1])))
        expect(() => requireRecent([own], given)).toThrow("has run since these reports were written: broker 2");
    },
    "/kafka/a",
  ));

test("a node that was only cut off follows the live majority after its recovery", () =>
  play(3, (site) =>
    recoverByMistake(site, {
      survivor: 3,
      outdated: "the survivor",
      truth: "both run",
      goesOn: false,
      cuts: [],
      isRepeated: false,
    }),
  ));

test("after elections in a running cluster, a producer's next commit does not commit a transaction whose abort was lost", () =>
  play(3, async (site) => {
    const producer = await abortWithoutBroker1(site);
    loseDisks(site, [site.cluster.node(3)]);
    await site.start(1);
    await site.run(8000);
    const { losses } = await recover(site, { on: nodesOf(site, [1]), lost: [3] });
    await commitNext(site, producer);
    await site.healAndCheck();
    expect(losses.join()).toMatch(/ABORTED.*cut-0 at offset 0/);
  }));
