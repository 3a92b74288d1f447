// @tier release
import { expect, test } from "vitest";
import { checkCluster } from "../src/admin/doctor/check-cluster.ts";
import { surveyCluster } from "../src/admin/health/survey.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { ZooKeeperClient } from "../src/zookeeper/client/client.ts";
import { BROKER_PORT } from "./kafka/cluster-world.ts";
import { OUTAGES } from "./outages/faults.ts";
import { TOPIC, Trial } from "./outages/trial.ts";

const { NONE, NOT_LEADER_OR_FOLLOWER } = ErrorCode;
const FLUSHED = { settings: ["log.flush.interval.messages=1"] };

async function findings({ scenario: s }: Trial): Promise<string[]> {
  const bootstrap = s.cluster.brokers.map(({ name }) => ({ host: name, port: BROKER_PORT }));
  const survey = surveyCluster(s.client.host, { bootstrap, zookeeper: undefined }, { timeoutMs: 500, thorough: false });
  return checkCluster({ nodes: [], cluster: await s.world.settle(survey) }).map(({ message }) => message);
}

const bystander = ({ controller, quorumLeader }: Trial) =>
  [1, 2, 3].find((id) => id !== controller && id !== quorumLeader)!;

test.each([
  ["silent", "is down: its server is off"],
  ["cutFromBrokers", "is demoted: brokers ., . cannot reach it, and it cannot reach brokers"],
  ["unreachable", "is demoted: brokers ., . cannot reach it\\.$"],
  ["hungSyncs", "is demoted: its disk hangs"],
  ["cutFromZooKeeper", "runs at .* but is not registered"],
] as const)("%s on the controller: writes go on, and the doctor names the cause", (kind, cause) =>
  Trial.play(FLUSHED, async (trial) => {
    const victim = trial.controller;
    await trial.survive(kind, trial.siteOf(victim), 2500);
    expect(trial.controller).not.toBe(victim);
    expect(trial.scenario.isr(TOPIC, victim - 1)).toEqual(trial.scenario.others(victim));
    expect((await findings(trial)).filter((message) => message.startsWith("Broker"))).toEqual([
      expect.stringMatching(`^Broker ${victim} ${cause}`),
    ]);
  }),
);

test.each([
  ["unreachable", NOT_LEADER_OR_FOLLOWER],
  ["cutFromServers", NOT_LEADER_OR_FOLLOWER],
  ["hungSyncs", undefined],
] as const)("a waiting write ends when its leader is %s", (kind, code) =>
  Trial.play(FLUSHED, async (trial) => {
    const { scenario: s } = trial;
    const victim = bystander(trial);
    const fromMs = s.world.nowMs;
    OUTAGES[kind](trial.siteOf(victim));
    expect(await s.write(victim, TOPIC, ["waits"], { partition: victim - 1, timeoutMs: 30_000 })).toBe(code);
    expect(s.world.nowMs - fromMs).toBeLessThan(8000);
  }),
);

test("a demoted broker keeps its only copies and the ISRs that need it or are idle, and hands over new topics", () =>
  Trial.play({ topics: [TOPIC, "only", "all", "idle", "late"] }, async (trial) => {
    const { scenario: s } = trial;
    await s.topic("only", { assignments: [[2]] });
    await s.topic("all", { settings: { "min.insync.replicas": "3" } });
    await s.topic("idle");
    await trial.survive("cutFromBrokers", trial.siteOf(2), 0);
    expect([s.isr("only"), s.isr("all"), s.isr("idle")]).toEqual([[2], [1, 2, 3], [1, 2, 3]]);
    await s.topic("late", { assignments: [[2, 3, 1]] });
    expect([await s.write(2, "only", ["a"]), await s.write(3, "late", ["a"])]).toEqual([NONE, NONE]);
    trial.heal();
    await s.until("it rejoins", () => s.isr("late").length === 3);
  }));

test("a demoted follower that keeps up stays in sync, and takes over from a leader that stops", () =>
  Trial.play({ topics: [TOPIC, "pair"], settings: ["odradek.disk.reserve.bytes=10000000"] }, async (trial) => {
    const { scenario: s } = trial;
    await s.topic("pair", { assignments: [[1, 2]] });
    const { disk } = s.cluster.node(2);
    disk.options.capacityBytes = disk.files.usedBytes + 9_000_000;
    await s.run(8000);
    expect([s.leader(TOPIC, 1), s.isr(TOPIC, 1), s.isr("pair")]).toEqual([3, [1, 2, 3], [1, 2]]);
    await s.stop(1);
    expect(s.leader("pair")).toBe(2);
  }));

test.each([
  ["without fast failover", 9_000_000],
  ["beside brokers that report nothing", 9_000_000],
  ["beside leaders that would wait for it", 4_000_000],
])("a full broker gives up its roles %s", (how, freeBytes) =>
  Trial.play(
    { settings: ["odradek.disk.reserve.bytes=10000000", "odradek.fast.failover.enable=false"] },
    async (trial) => {
      const { scenario: s } = trial;
      if (how.startsWith("beside")) {
        const zookeeper = new ZooKeeperClient(s.client.host, { connect: "z1:2181", sessionTimeoutMs: 6000 });
        zookeeper.start();
        for (const name of (await s.world.settle(zookeeper.getChildren("/brokers"))).value.children)
          if (/^health-[13]-/.test(name)) await s.world.settle(zookeeper.delete(`/brokers/${name}`, -1));
        await s.world.settle(zookeeper.close());
      }
      if (how.includes("leaders")) {
        await s.stop(2);
        s.start(2);
        await s.convergence.agreed({ preferred: false });
      }
      const [{ disk }, fromMs] = [s.cluster.node(2), s.world.nowMs];
      disk.options.capacityBytes = disk.files.usedBytes + freeBytes;
      await s.run(10_000);
      expect(s.leader(TOPIC, 1)).toBe(3);
      expect(trial.outageMs(fromMs)).toBeLessThan(8000);
    },
  ),
);

test("a broker that starts behind a cut link sends clients on, instead of denying the topics", () =>
  Trial.play({}, async (trial) => {
    const { scenario: s } = trial;
    const victim = bystander(trial);
    await s.stop(victim);
    OUTAGES.unreachable(trial.siteOf(victim));
    s.start(victim);
    await s.run(11_000);
    await expect(s.world.settle(s.client.describe(victim, [TOPIC]))).rejects.toMatchObject({ code: "ECONNRESET" });
  }));

test("a follower that was evicted and has then lost its session stays out, although it can fetch", () =>
  Trial.play({}, async (trial) => {
    const { scenario: s } = trial;
    await trial.survive("reachesNobody", trial.siteOf(2), 0);
    s.cutOff(2);
    await s.run(7000);
    s.world.net.heal();
    s.world.net.partition([s.cluster.node(2)], s.cluster.members);
    const behind = s.replica(2, TOPIC, 0)!.log.endOffset;
    await s.run(3000);
    expect(s.replica(2, TOPIC, 0)!.log.endOffset).toBeGreaterThan(behind);
    expect(s.isr(TOPIC, 0)).toEqual([1, 3]);
  }));

test("a leader hands over even if its followers may lag for less time than that takes", () =>
  Trial.play({ settings: ["replica.lag.time.max.ms=2000"] }, async (trial) => {
    await trial.survive("unreachable", trial.siteOf(2), 500);
    expect(trial.scenario.isr(TOPIC, 1)).toEqual([1, 3]);
  }));

test("longer timeouts that the operator has set are honoured", () =>
  Trial.play({ settings: ["zookeeper.session.timeout.ms=12000", "replica.lag.time.max.ms=20000"] }, async (trial) => {
    const { scenario: s, changes } = trial;
    OUTAGES.cutFromBrokers(trial.siteOf(2));
    await s.run(11_000);
    expect(trial.changes).toBe(changes);
    await s.run(8000);
    expect([s.leader(TOPIC, 1), s.isr(TOPIC, 0)]).toEqual([3, [1, 2, 3]]);
  }));

test("flapping links move each leader once, and it returns when they are stable", () =>
  Trial.play(
    { settings: ["auto.leader.rebalance.enable=true", "leader.imbalance.check.interval.seconds=13"] },
    async (trial) => {
      const { scenario: s } = trial;
      const before = s.logLines("Partition is online").length;
      for (let flap = 0; flap < 4; flap++) {
        OUTAGES.unreachable(trial.siteOf(2));
        await s.run(7000);
        trial.heal();
        await s.run(4000);
      }
      expect(s.logLines("Partition is online").length - before).toBe(1);
      await s.until("the preferred replica leads", () => s.leader(TOPIC, 1) === 2);
    },
  ));

test.each(["pauses", "allDisksSlow", "zooKeeperDown"] as const)("nothing moves with %s", (kind) =>
  Trial.play(FLUSHED, async (trial) => {
    await trial.endure(kind, trial.siteOf(trial.controller));
    expect(await findings(trial)).toEqual([]);
  }),
);

test("without ZooKeeper and new connections, leaders whose followers still fetch take writes", () =>
  Trial.play({}, async (trial) => {
    const { world, cluster } = trial.scenario;
    const fromMs = world.nowMs;
    for (const broker of cluster.brokers) world.net.dropNew(cluster.brokers, broker, BROKER_PORT);
    for (const member of cluster.members) member.kill();
    await trial.scenario.run(10_000);
    expect(trial.outageMs(fromMs)).toBeLessThan(1000);
  }));
