// @tier release
import { expect, test } from "vitest";
import { surveyCluster } from "../src/admin/health/survey.ts";
import { diagnose } from "../src/admin/doctor/diagnose.ts";
import { surveyedStatus } from "../src/cli/odradek/health/status.ts";
import { clusterRoutes } from "../src/console/routes/cluster/index.ts";
import { overviewOf } from "../src/console/routes/cluster/views.ts";
import { createApp } from "../src/console/server/app.ts";
import { openContext } from "../src/console/server/context.ts";
import { BALLAST_FILE } from "../src/host/ballast.ts";
import type { SimNode } from "../src/host/sim/node.ts";
import { apis } from "../src/kafka/protocol/apis.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { findCoordinator } from "../src/kafka/protocol/messages/find-coordinator.ts";
import { PrintedIo } from "../test/support/commands/admin-io.ts";
import { damagedCluster } from "../test/support/simulated/damaged-cluster.ts";
import { movingCluster } from "../test/support/simulated/moving-cluster.ts";
import { watched } from "../test/support/simulated/watched-console.ts";
import { Scenario } from "./kafka/scenario.ts";

const RESERVE = 1_000_000;
const settings = [
  `odradek.disk.reserve.bytes=${RESERVE}`,
  "min.insync.replicas=2",
  "log.segment.bytes=300000",
  "log.segment.delete.delay.ms=3600000",
];
const PADDING = "x".repeat(50_000);

const leave = ({ disk }: SimNode, bytes: number) => (disk.options.capacityBytes = disk.files.usedBytes + bytes);
const free = ({ disk }: SimNode) => disk.options.capacityBytes - disk.files.usedBytes;
const write = (s: Scenario, topic: string, value: string) =>
  s.write(s.leader(topic) ?? 1, topic, [`${value} ${PADDING}`], { timeoutMs: 8000 });
const hasRoom = (s: Scenario, topic: string) =>
  [1, 2, 3].every((id) => s.replica(id, topic)?.log.reserve.isFull === false);
const deleteBig = async (s: Scenario) => {
  await s.world.settle(s.client.describe(1, []));
  return s.world.settle(
    s.client.send(await s.controller(), apis.deleteTopics, 4, { topicNames: ["big"], topics: [], timeoutMs: 3000 }),
  );
};
const lowerRetention = (s: Scenario) => {
  const configs = [{ name: "retention.bytes", value: "1", configOperation: 0 }];
  const resources = [{ resourceType: 2, resourceName: "big", configs }];
  return s.world.settle(s.client.send(1, apis.incrementalAlterConfigs, 1, { resources, validateOnly: false }));
};

test.each([
  ["deleting a topic", deleteBig],
  ["a lower retention", lowerRetention],
])("when all disks fill, the ISRs stay whole and %s lets writes resume", (_, remedy) =>
  Scenario.play({ settings, topics: remedy === deleteBig ? ["t"] : ["t", "big"], recreated: ["big"] }, async (s) => {
    for (const name of ["t", "big"]) await s.topic(name);
    for (const [index, node] of s.cluster.brokers.entries()) leave(node, 3 * RESERVE - index * 100_000);
    await s.run(1500);
    while ((await write(s, "big", "filler")) === ErrorCode.NONE);
    await s.run(15_000);
    expect([await write(s, "t", "refused"), s.isr("big"), s.leader("big")]).toEqual([
      ErrorCode.NOT_ENOUGH_REPLICAS,
      [1, 2, 3],
      1,
    ]);
    expect(free(s.cluster.node(1))).toBeGreaterThan(0.8 * RESERVE);
    await remedy(s);
    await s.until("there is room", () => hasRoom(s, "t"), 6000);
    expect(await write(s, "t", "taken")).toBe(ErrorCode.NONE);
    expect((await s.finish()).get("t-0")).toEqual(["taken"]);
  }),
);

test("a full follower leaves the ISR of a busy partition only, and returns", () =>
  Scenario.play({ settings, topics: ["t", "idle"] }, async (s) => {
    for (const name of ["t", "idle"]) await s.topic(name);
    const node = s.cluster.node(3);
    leave(node, 2 * RESERVE);
    await s.run(1500);
    const values = Array.from({ length: 60 }, (_, n) => `v${n}`);
    for (const value of values) expect(await write(s, "t", value)).toBe(ErrorCode.NONE);
    await s.run(25_000);
    expect([s.isr("t").join(), s.isr("idle").join()]).toEqual(["1,2", "1,2,3"]);
    expect(free(node)).toBeGreaterThan(RESERVE / 4);
    leave(node, 5 * RESERVE);
    await s.until("it is in sync", () => s.isr("t").length === 3, 3000);
    expect((await s.finish()).get("t-0")).toEqual(values);
  }));

test("a lone full leader hands over, and returns to the ISR when it has room", () =>
  Scenario.play({ settings, shipped: true, topics: ["t"] }, async (s) => {
    await s.topic("t");
    leave(s.cluster.node(1), 2 * RESERVE);
    await s.run(1500);
    while ((await write(s, "t", "before")) === ErrorCode.NONE && s.leader("t") === 1);
    const refusedMs = s.world.nowMs;
    await s.until("another broker leads", () => s.isr("t").join() === "2,3");
    for (let n = 0; n < 30; n++) expect(await write(s, "t", "after")).toBe(ErrorCode.NONE);
    expect(s.world.nowMs - refusedMs).toBeLessThan(8000);
    leave(s.cluster.node(1), 5 * RESERVE);
    await s.until("it is in sync", () => s.isr("t").length === 3, 60_000);
    expect((await s.finish()).get("t-0")?.filter((value) => value === "after")).toHaveLength(30);
  }));

test("DeleteRecords frees the disk of a follower that has paused", () =>
  Scenario.play({ settings, topics: ["t"] }, async (s) => {
    await s.topic("t");
    leave(s.cluster.node(3), 2 * RESERVE);
    await s.run(1500);
    for (let n = 0; n < 50; n++) await write(s, "t", `v${n}`);
    expect(s.isr("t")).toEqual([1, 2]);
    const topics = [{ name: "t", partitions: [{ partitionIndex: 0, offset: 48 }] }];
    await s.world.settle(s.client.send(1, apis.deleteRecords, 1, { topics, timeoutMs: 100 }));
    await s.until("it is in sync", () => s.isr("t").length === 3 && hasRoom(s, "t"), 15_000);
  }));

test.each(["run", "are down"])(
  "when something else fills all disks while the servers %s, a topic can be deleted",
  (when) =>
    Scenario.play({ settings, members: 3, topics: ["t"], recreated: ["big"] }, async (s) => {
      const nodes = [...s.cluster.members, ...s.cluster.brokers];
      for (const node of nodes) leave(node, 40 * RESERVE);
      for (const name of ["t", "big"]) await s.topic(name);
      for (let n = 0; n < 60; n++) await write(s, "big", `v${n}`);
      await s.run(11_000);
      for (const node of nodes) {
        if (when === "are down") node.kill();
        node.disk.files.usedBytes += free(node);
        s.cluster.restart(node);
      }
      // It arrives before the next measurement, so the write itself finds the disk full.
      if (when === "run") expect(await write(s, "t", "unaware")).toBe(ErrorCode.NONE);
      await s.run(15_000);
      expect([s.isr("t"), await write(s, "t", "refused")]).toEqual([[1, 2, 3], ErrorCode.NOT_ENOUGH_REPLICAS]);
      const ballast = () =>
        s.cluster.node(1).disk.peek(`${s.replica(1, "t")?.log.logDirectory}/${BALLAST_FILE}`)?.length ?? 0;
      const left = ballast();
      await deleteBig(s);
      await s.until("the ballast is back", () => hasRoom(s, "t") && ballast() > left);
      expect(await write(s, "t", "taken")).toBe(ErrorCode.NONE);
      expect((await s.finish()).get("t-0")).toEqual(when === "run" ? ["unaware", "taken"] : ["taken"]);
    }),
);

test("a transaction ends, with its offsets, on disks that are too full for any records", async () => {
  const { cluster, brokers, world } = await damagedCluster(3, {}, settings);
  const producer = await cluster.init();
  await cluster.write(producer, "t", 0, "a");
  for (const id of brokers.ids) leave(brokers.node(id), RESERVE / 5);
  await world.run({ forMs: 1500 });
  expect(await cluster.produce(producer, "t", 1, "b")).toBe("NOT_ENOUGH_REPLICAS");
  const errors = [
    await cluster.addOffsets(producer),
    await cluster.commitOffset(producer, 1),
    await cluster.end(producer, true),
  ];
  expect(errors).toEqual(["NONE", "NONE", "NONE"]);
  await world.run({ until: () => cluster.state() === "CompleteCommit", withinMs: 1000 });
  expect([await cluster.read("t"), await cluster.fetchOffset(true)]).toEqual([["a"], "1"]);
});

test("compaction waits for room", async () => {
  const c = await damagedCluster(1, { "min.insync.replicas": "1", "segment.bytes": "600000" }, settings.slice(0, 1));
  const producer = await c.producer();
  for (let n = 0; n < 14; n++) await producer.commit(`k${n}=${PADDING}`, `total=${n}`);
  leave(c.brokers.node(1), 0.4 * RESERVE);
  await c.world.run({ forMs: 1500 });
  await c.setConfig("cleanup.policy", "compact");
  await c.world.run({ forMs: 5000 });
  expect([c.said("Postponed log compaction").length, c.names(1).join().includes(".cleaned")]).toEqual([1, false]);
  leave(c.brokers.node(1), 2 * RESERVE);
  await c.world.run({ forMs: 5000 });
  expect(await c.cluster.read("t")).not.toContain("total=0");
});

test("a move between log directories waits for room", async () => {
  const { brokers, world, create } = await movingCluster(1, [...settings.slice(0, 1), "log.dirs=/a,/b"]);
  await create("t", "1", 3000);
  leave(brokers.node(1), 2.6 * RESERVE);
  await world.run({ forMs: 1500 });
  await brokers.send(1, apis.alterReplicaLogDirs, 1, {
    dirs: [{ path: "/b", topics: [{ name: "t", partitions: [0] }] }],
  });
  await world.run({ forMs: 5000 });
  const [replica] = brokers.broker(1).partitions;
  expect([replica?.log.logDirectory, replica?.log.reserve.isFull]).toEqual(["/a", false]);
  leave(brokers.node(1), 7 * RESERVE);
  await world.run({ until: () => replica?.log.logDirectory === "/b", withinMs: 5000 });
});

test("the doctor and the console name the full broker", async () => {
  const { brokers, world } = await damagedCluster(3, {}, settings);
  const { host } = brokers.clientNode;
  const target = { bootstrap: [{ host: "kafka1", port: 9092 }] };
  const app = createApp(openContext(host, target), { routes: clusterRoutes });
  const overview = async () => {
    await world.run({ forMs: 3000 });
    return (
      await world.settle(Promise.resolve(app.request("/api/overview", { headers: { host: "localhost" } })))
    ).json();
  };
  expect(await overview()).toMatchObject({ health: "healthy" });
  leave(brokers.node(3), 0.9 * RESERVE);
  await overview();
  expect(await overview()).toMatchObject({ health: "degraded" });
  const cluster = await world.settle(surveyCluster(host, target, { timeoutMs: 2000, thorough: false }));
  expect(diagnose({ nodes: [], cluster }).find(({ name }) => name === "cluster")?.findings).toMatchObject([
    { code: "disk-full", message: expect.stringMatching(/broker 3 .* \/kafka/) },
  ]);
});

/** Whether status and the console say that writes fail because of a full disk. */
async function saysWritesFail(s: Scenario): Promise<boolean[]> {
  const target = { bootstrap: [{ host: "kafka1", port: 9092 }], zookeeper: undefined };
  const io = new PrintedIo(s.client.host);
  expect(await s.world.settle(surveyedStatus(target, { timeout: 1000 }, io))).toBe(1);
  expect(io.stdout).toContain("disk full");
  const context = openContext(s.client.host, { bootstrap: target.bootstrap });
  const { impact } = overviewOf(await s.world.settle(watched(context)), []);
  await s.world.settle(context.close());
  return [io.stdout.includes("writes fail"), impact.hasFullLeader];
}

test("a full broker that leads only internal topics fails no write, and no view says that it does", () =>
  Scenario.play({ settings: [...settings, "offsets.topic.num.partitions=3"], topics: ["t"] }, async (s) => {
    await s.topic("t");
    await s.world.settle(s.client.send(1, findCoordinator, 3, { key: "a", keyType: 0 }));
    leave(s.cluster.node(1), 0.9 * RESERVE);
    await s.until("another broker leads", () => (s.leader("t") ?? 1) !== 1);
    expect([0, 1, 2].map((at) => s.leader("__consumer_offsets", at))).toContain(1);
    expect(await write(s, "t", "taken")).toBe(ErrorCode.NONE);
    expect(await saysWritesFail(s)).toEqual([false, false]);
  }));

test.each([
  ["its own", true],
  ["another", false],
])("with %s log directory full, the views say whether a partition's writes fail", (_, isOwn) =>
  Scenario.play({ settings, logDirectories: 2, topics: ["t"] }, async (s) => {
    await s.topic("t", { assignments: [[1]] });
    const own = s.replica(1, "t")?.log.logDirectory;
    const full = s.cluster.logDirectories.find((path) => (path === own) === isOwn);
    s.cluster.node(1).disk.leaveFree(full, 0.9 * RESERVE);
    await s.run(3000);
    expect((await write(s, "t", "probe")) !== ErrorCode.NONE).toBe(isOwn);
    expect(await saysWritesFail(s)).toEqual([isOwn, isOwn]);
  }),
);
