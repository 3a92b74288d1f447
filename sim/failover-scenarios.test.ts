import { expect, test } from "vitest";
import { IS_FULL } from "../test/support/harness/iterations.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { paths } from "../src/kafka/znodes/paths.ts";
import { removeSilentBroker, sendLivenessProbe } from "../src/kafka/znodes/probes.ts";
import { exists, remove, sendOne, ZkCode } from "../src/kafka/znodes/requests.ts";
import { ZooKeeperSession } from "../src/kafka/znodes/zookeeper-session.ts";
import { must } from "../src/lib/assert.ts";
import { ZooKeeperClient } from "../src/zookeeper/client/client.ts";
import { BROKER_PORT } from "./kafka/cluster-world.ts";
import { Scenario } from "./kafka/scenario.ts";
import { CLIENT_PORT } from "./zookeeper/client-tap.ts";

const { NONE } = ErrorCode;
const OPTIONS = {
  topics: ["t"],
  settings: ["zookeeper.session.timeout.ms=10000", "odradek.fast.failover.enable=true"],
};
const REMOVED = "Removed the registration of a dead broker";

/** Creates the topic `t`, led by the controller or by another broker, with one record. Returns the leader. */
async function leaderOf(s: Scenario, role: "broker" | "controller"): Promise<number> {
  const controller = await s.controller();
  const leader = role === "controller" ? controller : s.others(controller)[0];
  await s.topic("t", { assignments: [[leader, ...s.others(leader)]], settings: { "min.insync.replicas": "2" } });
  expect(await s.write(leader, "t", ["before"])).toBe(NONE);
  return leader;
}

async function expectNewLeader(s: Scenario, old: number, withinMs: number): Promise<void> {
  await s.until("another leads", () => (s.leader("t") ?? old) !== old, withinMs);
  expect(await s.write(must(s.leader("t"), "leader"), "t", ["after"])).toBe(NONE);
}

function reject(s: Scenario, broker: number): void {
  const others = s.others(broker).map((id) => s.cluster.node(id));
  s.world.net.reject(others, s.cluster.node(broker), BROKER_PORT);
}

/** Kills a broker unseen by the others, and prepares its removal up to the transaction, which the caller sends. */
async function delayedRemoval(s: Scenario, id: number) {
  const client = new ZooKeeperClient(s.client.host, { connect: `z1:${CLIENT_PORT}`, sessionTimeoutMs: 10_000 });
  client.start();
  const zookeeper = new ZooKeeperSession(client);
  const statOf = async (path: string) => (await s.world.settle(zookeeper.run(sendOne(exists(path))))).stat;
  const broker = { id, epoch: must(await statOf(paths.broker(id)), "registration").czxid };
  s.world.net.partition([s.cluster.node(id)], s.cluster.brokers);
  s.kill(id);
  const step = removeSilentBroker(
    broker,
    must(await s.world.settle(zookeeper.run(sendLivenessProbe(broker, 9))), "probe"),
  );
  let next = step.next();
  while (next.done !== true && next.value[0]?.op !== "multi")
    next = step.next(await s.world.settle(zookeeper.request(next.value)));
  if (next.done === true) throw new Error("the removal sent no transaction");
  const transaction = next.value;
  return { zookeeper, statOf, send: async () => (await s.world.settle(zookeeper.request(transaction)))[0]?.code };
}

test.each(["broker", "controller"] as const)("a dead %s is replaced within a second", async (role) => {
  await Scenario.play(OPTIONS, async (s) => {
    const leader = await leaderOf(s, role);
    s.kill(leader);
    await expectNewLeader(s, leader, 1000);
    expect((await s.finish()).get("t-0")).toEqual(["before", "after"]);
    expect(s.logLines(REMOVED).map(({ fields }) => fields["broker"])).toEqual([leader]);
  });
});

test.runIf(IS_FULL)("a controller that dies with the ensemble's leader is replaced within two seconds", async () => {
  await Scenario.play({ ...OPTIONS, members: 3 }, async (s) => {
    const leader = await leaderOf(s, "controller");
    s.kill(leader);
    must(s.cluster.quorumLeader, "the ensemble's leader").kill();
    await expectNewLeader(s, leader, 2000);
    expect((await s.finish()).get("t-0")).toEqual(["before", "after"]);
  });
});

test("a live broker behind a rejecting firewall stays leader, and is replaced once it dies", async () => {
  await Scenario.play(OPTIONS, async (s) => {
    const leader = await leaderOf(s, "controller");
    reject(s, leader);
    await s.run(1500);
    s.world.net.heal();
    await s.run(15_000);
    expect([s.logLines(REMOVED), s.leader("t")]).toEqual([[], leader]);
    s.kill(leader);
    await expectNewLeader(s, leader, 1000);
    expect((await s.finish()).get("t-0")).toEqual(["before", "after"]);
  });
});

test.each(["broker", "controller"] as const)(
  "a live %s that is declared dead loses no acknowledged record, and registers again",
  async (role) => {
    await Scenario.play(OPTIONS, async (s) => {
      const leader = await leaderOf(s, role);
      reject(s, leader);
      s.world.net.clog("z1", s.cluster.node(leader), 4000);
      await expectNewLeader(s, leader, 1000);
      expect(s.replica(leader, "t")?.isLeader).toBe(true);
      expect(await s.write(leader, "t", ["unacknowledged"])).not.toBe(NONE);
      await s.until(
        "it registers again",
        () => s.logLines("Broker registration was deleted from ZooKeeper; registering again", leader).length > 0,
      );
      // It answers in time from now on, although the firewall still rejects.
      await s.run(15_000);
      expect(s.logLines(REMOVED)).toHaveLength(1);
      expect((await s.finish()).get("t-0")).toEqual(["before", "after"]);
    });
  },
);

test.runIf(IS_FULL)("a broker whose connections time out keeps its whole session", async () => {
  await Scenario.play(OPTIONS, async (s) => {
    const leader = await leaderOf(s, "broker");
    for (const other of s.others(leader)) s.world.net.resetConnections(s.cluster.node(other), s.cluster.node(leader));
    s.cutOff(leader);
    await expectNewLeader(s, leader, 15_000);
    expect(s.logLines(REMOVED)).toEqual([]);
    expect((await s.finish()).get("t-0")).toEqual(["before", "after"]);
  });
});

test.runIf(IS_FULL)("a broker that does not take part, like Apache's, keeps its whole session", async () => {
  await Scenario.play(OPTIONS, async (s) => {
    const [leader] = s.others(await s.controller());
    await s.stop(leader);
    (s.cluster.shape.brokerSettings as string[]).push("odradek.fast.failover.enable=false");
    s.start(leader);
    await s.until("it serves", () => s.cluster.running(leader) !== undefined);
    await s.run(500);
    expect(await leaderOf(s, "broker")).toBe(leader);
    s.kill(leader);
    await expectNewLeader(s, leader, 15_000);
    expect(s.logLines(REMOVED)).toEqual([]);
    expect((await s.finish()).get("t-0")).toEqual(["before", "after"]);
  });
});

test("a late removal spares the registration of the restarted broker", async () => {
  await Scenario.play(OPTIONS, async (s) => {
    const leader = await leaderOf(s, "broker");
    const removal = await delayedRemoval(s, leader);
    s.start(leader);
    await s.until("it serves", () => s.cluster.running(leader) !== undefined, 3000);
    expect(await removal.send()).toBe(ZkCode.NO_NODE);
    expect(await removal.statOf(paths.broker(leader))).toBeDefined();
  });
});

test("a late removal spares the next controller", async () => {
  await Scenario.play(OPTIONS, async (s) => {
    const removal = await delayedRemoval(s, await leaderOf(s, "controller"));
    await s.world.settle(removal.zookeeper.run(sendOne(remove(paths.controller))));
    await s.until("another is elected", () => s.logLines("Elected as controller").length === 2, 3000);
    expect(await removal.send()).toBe(ZkCode.BAD_VERSION);
    expect(await removal.statOf(paths.controller)).toBeDefined();
  });
});

/** Stops the brokers' event loops, while their kernels and clocks keep running. */
async function stall(s: Scenario, brokers: readonly number[], ms: number): Promise<void> {
  for (const broker of brokers) s.cluster.node(broker).pause();
  await s.run(ms);
  for (const broker of brokers) s.cluster.node(broker).resume();
}

function expectUndisturbed(s: Scenario): void {
  expect([s.logLines(REMOVED), s.logLines("ZooKeeper session expired")]).toEqual([[], []]);
  expect(s.logLines("Elected as controller")).toHaveLength(1);
}

test.each(["broker", "controller"] as const)(
  "a busy %s keeps its session, its connection to ZooKeeper and its registration",
  async (role) => {
    await Scenario.play(OPTIONS, async (s) => {
      const leader = await leaderOf(s, role);
      // The pauses put the stalls at different points between two pings.
      for (const pauseMs of [300, 1100, 1600, 2300, 3200, 4900]) {
        await s.run(pauseMs);
        await stall(s, [leader], 8000);
      }
      await s.run(1000);
      expectUndisturbed(s);
      expect([s.leader("t"), s.logLines("Connected to ZooKeeper", leader).length]).toEqual([leader, 1]);
      expect((await s.finish()).get("t-0")).toEqual(["before"]);
    });
  },
);

test.runIf(IS_FULL)(
  "a busy broker behind a rejecting firewall keeps its registration, also when the others restart",
  async () => {
    await Scenario.play(OPTIONS, async (s) => {
      const leader = await leaderOf(s, "broker");
      const [, other] = s.others(await s.controller());
      reject(s, leader);
      await s.run(1000);
      await stall(s, [leader], 6000);
      await s.run(1000);
      await s.stop(other);
      s.start(other);
      await stall(s, [leader], 6000);
      await s.run(1000);
      // The controller's role may move, since it is at one end of a cut link.
      expect([s.logLines(REMOVED), s.logLines("ZooKeeper session expired")]).toEqual([[], []]);
      expect((await s.finish()).get("t-0")).toEqual(["before"]);
    });
  },
);

test.runIf(IS_FULL)(
  "a stall of the observers does not count towards the time that a broker has to answer a probe",
  async () => {
    await Scenario.play(OPTIONS, async (s) => {
      const leader = await leaderOf(s, "controller");
      reject(s, leader);
      // As on one overloaded machine: the probes are sent, all brokers stall, and the observers run again first.
      s.cluster.node(leader).pause();
      await s.run(50);
      await stall(s, s.others(leader), 3000);
      await s.run(100);
      s.cluster.node(leader).resume();
      await s.run(6000);
      expectUndisturbed(s);
      expect((await s.finish()).get("t-0")).toEqual(["before"]);
    });
  },
);

test("the cluster does not fail over from a partition's last in-sync replica, whose disk must be kept", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await s.topic("t", { assignments: [[1, 2]] });
    s.kill(2);
    expect(await s.convergence.failsOver(2)).toBe(true);
    expect(s.isr("t")).toEqual([1]);
    s.kill(1);
    s.start(2);
    expect(await s.convergence.failsOver(1)).toBe(false);
    await s.finish();
  });
});
