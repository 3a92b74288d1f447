// @tier release
import { expect, test } from "vitest";
import { writeOrder } from "../src/kafka/znodes/replacement-orders.ts";
import { ZooKeeperSession } from "../src/kafka/znodes/zookeeper-session.ts";
import { diagnose } from "../src/admin/doctor/diagnose.ts";
import { surveyCluster } from "../src/admin/health/survey.ts";
import { isRetentionSuspended } from "../src/kafka/marks/suspended-retention.ts";
import { LOG_DIRECTORY } from "./kafka/cluster-world.ts";
import { transactionalProducer } from "./kafka/transaction-clients.ts";
import { copyDisk, restoreDisk } from "./operators/disk-copy.ts";
import { recoverByMistake } from "./operators/mistaken-recovery.ts";
import { play } from "./operators/play.ts";
import { loseDisks, nodesOf, recover, stopAll } from "./operators/recover.ts";
import { ORDERS, type Site } from "./operators/site.ts";

/** The records that `write` sends will be lost with their servers. */
async function doomed(site: Site, write: () => Promise<void>): Promise<void> {
  const before = site.ledger.entries.length;
  await write();
  for (const entry of site.ledger.entries.slice(before)) entry.fate = "unknown";
}

const znode = (site: Site, path: string) =>
  site.inZooKeeper(async (client) => {
    const found = await client.getData(path);
    return found.ok ? { ...JSON.parse(String(found.value.data)), czxid: found.value.stat.czxid } : undefined;
  });

test("a survivor that was out of sync leads, even if the empty brokers start first", () =>
  play(3, async (site) => {
    await site.createTopic("elsewhere", [[2]]);
    await doomed(site, () => site.write("elsewhere"));
    await site.stop(1);
    await site.failOver(ORDERS);
    await doomed(site, () => site.write(ORDERS));
    stopAll(site);
    loseDisks(site, nodesOf(site, [2, 3]));
    const on = nodesOf(site, [1]);
    await expect(recover(site, { on, lost: [2] })).rejects.toThrow("nothing is known of node 3");
    const { losses } = await recover(site, { on, lost: [2, 3] });
    expect(losses[0]).toMatch(/ALL RECORDS.*elsewhere-0/);
    expect(losses[1]).toContain("orders-0 from offset 2");
    for (const id of [2, 3]) await site.start(id);
    await site.run(5000);
    expect(site.replicas().filter(({ isLeader }) => isLeader)).toEqual([]);
    await site.healAndCheck();
  }));

test("a topic that the surviving member never heard of is rebuilt with its identity, and without retention", () =>
  play(3, async (site) => {
    await site.createTopic("newer", [[2, 1, 3]]);
    await site.healAndCheck();
    site.cluster.members[0].kill();
    await site.createTopic("newest", [[2, 1, 3]]);
    await site.write("newest");
    const { czxid } = await znode(site, "/brokers/topics/newest");
    stopAll(site);
    loseDisks(site, nodesOf(site, [2, 3]));
    await recover(site);
    await site.healAndCheck();
    expect(await znode(site, "/brokers/topics/newest")).toMatchObject({ czxid });
    for (const topic of ["newer", "newest"])
      expect(isRetentionSuspended((await znode(site, `/config/topics/${topic}`)).config)).toBe(true);
  }));

test("transactions that were open when ZooKeeper's data was lost are committed and aborted", () =>
  play(3, async (site) => {
    const { world } = site;
    const open = async (id: string) => {
      const producer = transactionalProducer(site.newClient(), id, 900_000);
      await producer.init();
      await producer.begin();
      return { producer, entry: await site.send(producer, ORDERS, 0) };
    };
    const [first, second] = await world.settle(Promise.all([open("first"), open("second")]));
    stopAll(site);
    loseDisks(site, site.cluster.members);
    await recover(site);
    for (const id of [1, 2, 3]) await site.start(id);
    await world.settle(Promise.all([first.producer.commit(), second.producer.abort()]));
    [first.entry.fate, second.entry.fate] = ["served", "hidden"];
    await site.healAndCheck();
  }));

test("a recovery that loses power at any point can be run again", () =>
  play(3, async (site) => {
    stopAll(site);
    loseDisks(site, nodesOf(site, [2, 3]));
    const options = { on: nodesOf(site, [1]), lost: [2, 3] };
    let cutAfter = 1;
    for (let isDone = false; !isDone; cutAfter++) {
      const plan = await recover(site, { ...options, cutAfter });
      expect(plan.kind).toBe("survivor");
      isDone = plan.isDone;
    }
    expect(cutAfter).toBeGreaterThan(10);
    await site.healAndCheck();
  }));

test("records that went to a cluster of the empty servers are set aside, once the operator has chosen", () =>
  play(3, async (site) => {
    const { id: clusterId } = await znode(site, "/cluster/id");
    stopAll(site);
    loseDisks(site, nodesOf(site, [2, 3]));
    for (const node of nodesOf(site, [2, 3])) site.cluster.restart(node);
    for (const id of [2, 3]) await site.start(id);
    await site.createTopic(ORDERS, [[2, 3]]);
    const before = site.ledger.entries.length;
    await site.write(ORDERS, 5);
    for (const entry of site.ledger.entries.slice(before)) entry.fate = "kept";
    stopAll(site);
    await expect(recover(site)).rejects.toThrow("--cluster-id");
    await recover(site, { clusterId });
    await site.healAndCheck();
    expect((await recover(site)).advice.join()).toMatch(/set-aside list.*orders-0 on broker 2/);
  }));

test("offline partitions go on from their most complete replica, or empty, but only if the broker is given up", () =>
  play(3, async (site) => {
    await site.createTopic("single", [[3]]);
    for (const id of [1, 2]) {
      await site.write(ORDERS);
      await site.stop(id);
      await site.failOver(ORDERS);
    }
    await doomed(site, () => site.write(ORDERS));
    loseDisks(site, [site.cluster.node(3)]);
    for (const id of [1, 2]) await site.start(id);
    await site.run(8000);
    const on = nodesOf(site, [1]);
    await expect(recover(site, { on })).rejects.toThrow("--lost 3");
    await expect(recover(site, { on, lost: [2, 3] })).rejects.toThrow("broker 2 is registered");
    expect((await recover(site, { on, lost: [3] })).steps[0]).toContain("orders-0 on broker 2");
    await site.write(ORDERS);
    await site.failOver("single");
    expect((await recover(site, { on, lost: [3] })).kind).toBe("nothing");
    await site.healAndCheck();
  }));

test("repairs that wait for a lost broker go on", () =>
  play(3, async (site) => {
    const older = copyDisk(site.cluster.node(1));
    await site.stop(1);
    await site.healAndCheck();
    for (const id of [3, 2, 1]) await site.stop(id);
    restoreDisk(site.cluster.node(1), older);
    loseDisks(site, [site.cluster.node(3)]);
    for (const id of [1, 2]) await site.start(id);
    await site.until("the log names the command", () =>
      site.logLines.some(({ fields }) =>
        String(fields["action"]).includes('"odradek recover --topic orders --lost 3"'),
      ),
    );
    const { steps } = await recover(site, { on: nodesOf(site, [1, 2]), lost: [3] });
    expect(steps[0]).toMatch(/repairs.*orders-0, orders-1/);
    await site.write(ORDERS);
    // Broker 1 was the last in-sync replica, so it cannot know what its copy lacks.
    await site.expectDoubtedEnd(1, ORDERS);
    await site.healAndCheck();
  }));

test.each([[[2, 1]], [[1, 2]]])(
  "a short replica of two goes on by the command that the doctor names (failures: %j)",
  (order) =>
    play(1, async (site) => {
      const { cluster, world } = site;
      await site.createTopic("pair", [[2, 1]], { "min.insync.replicas": "1" });
      await site.write("pair");
      const { content } = cluster.node(1).disk.files.file(`${LOG_DIRECTORY}/pair-0/${"0".repeat(20)}.log`);
      const flushedBytes = content.size;
      await doomed(site, () => site.write("pair"));
      await site.run(6000);
      for (const id of order) {
        await site.stop(id, "kill");
        await site.run(5000);
      }
      content.resize(flushedBytes);
      loseDisks(site, [cluster.node(2)]);
      await site.start(1);
      await site.run(10_000);
      const target = { bootstrap: [{ host: cluster.node(3).name, port: 9092 }] };
      const facts = await world.settle(surveyCluster(site.admin.host, target, { timeoutMs: 2000, thorough: true }));
      const findings = diagnose({ nodes: [], cluster: facts }).flatMap((check) => check.findings);
      expect(findings.filter(({ fix }) => fix.includes('"odradek recover --lost 2"'))).toMatchObject([
        {
          code: order[0] === 2 ? "unserved-partitions" : "offline-partitions",
          message: expect.stringMatching(/: pair-0.$/),
        },
      ]);
      expect(site.logLines.map(({ fields }) => String(fields["action"])).join()).toContain(
        order[0] === 2 ? "odradek recover --topic pair --lost 2" : "odradek recover --lost",
      );
      await recover(site, { on: [cluster.node(1)], lost: [2] });
      await site.write("pair");
      await site.healAndCheck();
    }),
);

test("a flipped bit in the epoch of a short replica does not make it the leader", () =>
  play(1, async (site) => {
    await site.createTopic("flipped", [[1, 2, 3]]);
    await site.write("flipped", 1);
    await site.stop(3);
    await site.failOver("flipped");
    await site.write("flipped");
    stopAll(site);
    const { files } = site.cluster.node(3).disk;
    files.write(files.file(`${LOG_DIRECTORY}/flipped-0/${"0".repeat(20)}.log`), [Buffer.from([1])], 14);
    loseDisks(site, site.cluster.members);
    const [{ elections }] = (await recover(site)).orders;
    expect([1, 2]).toContain(elections.find(({ topic }) => topic === "flipped").leader);
  }));

const MISTAKE = { survivor: 1, outdated: "the survivor", goesOn: false, cuts: [], isRepeated: false } as const;

test("an outdated retention deletes none of the survivor's records", () =>
  play(3, (site) => recoverByMistake(site, { ...MISTAKE, truth: "both are lost" })));

test("a broker that was taken for lost keeps its records until a plan has named them", () =>
  play(3, (site) => recoverByMistake(site, { ...MISTAKE, truth: "one is stopped", goesOn: true })));

test("a member that was taken for lost does not overrule the survivor with older data", () =>
  play(3, (site) =>
    recoverByMistake(site, { ...MISTAKE, truth: "one is stopped", outdated: "the node that returns" }),
  ));

test("a broker that was taken for lost while it ran stops when it reaches the recovered ZooKeeper", () =>
  play(1, async (site) => {
    const { cluster, world } = site;
    for (const id of [1, 3]) await site.stop(id);
    await site.failOver(ORDERS);
    await site.write(ORDERS);
    cluster.members[0].kill();
    world.net.isolate(cluster.node(2));
    await recover(site, { on: [cluster.members[0], cluster.node(1), cluster.node(3)], lost: [2] });
    for (const id of [1, 3]) await site.start(id);
    site.refusals = [];
    world.net.heal();
    await site.until("broker 2 stops", () => !cluster.node(2).up);
    expect(site.refusals).toHaveLength(1);
    stopAll(site);
    await recover(site);
    await site.healAndCheck();
  }));

test("a broker that was replaced starts after a recovery from its disk", () =>
  play(3, async (site) => {
    const order = writeOrder({ host: "kafka1", id: 1, by: "successor" });
    await site.inZooKeeper((client) => new ZooKeeperSession(client).run(order));
    await site.run(1000);
    stopAll(site);
    loseDisks(site, nodesOf(site, [2, 3]));
    await recover(site);
    await site.healAndCheck();
    expect(await site.inZooKeeper((client) => client.exists("/replaced-servers/kafka1"))).toMatchObject({ ok: false });
  }));
