// @tier release
import { expect, test } from "vitest";
import { movingCluster } from "../../../test/support/simulated/moving-cluster.ts";
import { PrintedToolIo } from "../../../test/support/commands/tool-io.ts";
import { producerPerfTest } from "../../cli/kafka/producer-perf-test.ts";
import { parseConnectString } from "../../zookeeper/client/connect-string.ts";
import { Checkup } from "./checkup.ts";
import { changesBetween, withChanges } from "./events.ts";
import { lagOf, parseSrvr } from "./members.ts";
import { ClusterMonitor } from "./monitor.ts";
import { loadOf, nodesOf, representatives, skewOf } from "./nodes.ts";
import { RebalanceJobs } from "./rebalance-jobs.ts";
import { causesOf, healthOf, impactIn } from "./sample.ts";

async function watched(settings = []) {
  const cluster = await movingCluster(3, settings);
  const { brokers, world } = cluster;
  const { host } = brokers.clientNode;
  const bootstrap = brokers.ids.map((id) => ({ host: `kafka${id}`, port: 9092 }));
  const connect = (at, ms) => brokers.client({ bootstrap: at, requestTimeoutMs: ms, retryTimeoutMs: ms });
  const zookeeper = parseConnectString("zookeeper:2181");
  const monitor = new ClusterMonitor({ host, connect, bootstrap, members: zookeeper.servers, intervalMs: 500 });
  const until = async (holds) => {
    for (let round = 0; round < 200; round++) {
      const observed = await world.settle(monitor.observe());
      if (holds(observed)) return observed;
      await world.settle(cluster.admin.client.pause(250));
    }
    throw new Error("the monitor never saw it");
  };
  const level = (wanted) => until(({ sample }) => healthOf(sample).level === wanted);
  const checkup = new Checkup(host, { bootstrap, zookeeper });
  return { ...cluster, host, monitor, until, level, checkup, jobs: new RebalanceJobs((ms) => connect(bootstrap, ms)) };
}

test("follows traffic, a failover, the loss of every broker, and their return", async () => {
  // Slow enough for the samples to show every stage.
  const settings = ["odradek.fast.failover.enable=false"];
  const { brokers, world, create, monitor, until, level, checkup, host, bootstrap } = await watched(settings);
  await create("orders", "1:2:3,2:3:1,3:1:2");
  const first = await level("healthy");
  expect(first.sample.members).toMatchObject([{ role: "standalone", id: expect.any(Number) }]);
  expect(first.sample.controller).toBe(1);
  expect(causesOf(first.sample)).toEqual([]);
  expect(causesOf({ ...first.sample, fullBrokers: [2] })).toEqual([{ kind: "fullDisk", brokers: [2] }]);
  expect(causesOf({ ...first.sample, controller: null })).toEqual([{ kind: "noController" }]);

  await create("busy", "2:3");
  await until(({ storage }) => storage.get(2).offsets.has("busy-0"));
  const load = `--topic busy --num-records 50 --record-size 1000 --throughput -1 --producer-props bootstrap.servers=${bootstrap}`;
  await world.settle(producerPerfTest(load.split(" "), new PrintedToolIo(host)));
  const busy = await until(({ storage }) => storage.get(2).offsets.get("busy-0") === 50);
  const [rate, ...others] = busy.history.flatMap(({ rates }) => rates).filter((one) => one.recordsPerSecond > 0);
  expect([rate.broker, others]).toEqual([2, []]);
  expect(rate.recordsPerSecond).toBeCloseTo(24.5, 0);
  expect(rate.bytesPerSecond / rate.recordsPerSecond).toBeCloseTo(1010, -2);
  expect(loadOf(busy, 2)).toMatchObject({ replicas: 4, leaders: 2, outOfSync: 0 });

  brokers.kill(1);
  expect(causesOf((await level("unavailable")).sample)).toContainEqual({ kind: "unreachable", brokers: [1] });
  // The controller moves the leaders first, and a sample may come before it shrinks the other ISRs.
  await until((observed) =>
    causesOf(observed.sample).some(({ kind, count }) => kind === "underReplicated" && count === 3),
  );
  const { timeline, sample } = await level("degraded");
  expect(causesOf(sample)).toEqual([
    { kind: "down", brokers: [1] },
    { kind: "underReplicated", count: 3 },
  ]);
  expect(timeline.toReversed()).toMatchObject([
    { kind: "broker", broker: 1, state: "unreachable" },
    { kind: "broker", broker: 1, state: "down" },
    { kind: "controller" },
    { kind: "isr-left", broker: 1, count: 3 },
    { kind: "leaders-moved", broker: 1, to: [2], partitions: [{ topic: "orders", partition: 0 }] },
  ]);
  const { findings } = await world.settle(checkup.resultFor(sample));
  expect(findings.map(({ code }) => code)).toEqual(expect.arrayContaining(["broker-down", "under-replicated"]));

  for (const id of [2, 3]) brokers.kill(id);
  expect((await level("unreachable")).sample.partitions).toHaveLength(4);
  for (const id of brokers.ids) brokers.launch(id);
  expect((await level("healthy")).timeline[0].kind).toBe("healthy");
  await world.settle(monitor.close());
});

test.each([
  ["unclean, after a sample without a leader", true, true],
  ["unclean, between two samples", true, false],
  ["clean, because the follower caught up between two samples", false, false],
])("the timeline, the log and the counter tell an election that is %s", async (_, isUnclean, seesOffline) => {
  const { brokers, world, create, until } = await watched(["unclean.leader.election.enable=true"]);
  await create("orders", "2:3");
  await brokers.stop(3);
  await until(({ sample }) => sample.partitions[0]?.isr.length === 1);
  // With no page open, the samples become rare.
  await world.run({ forMs: 6000 });
  if (isUnclean) await brokers.stop(2);
  if (seesOffline) await until(({ sample }) => sample.partitions[0].leader < 0);
  await brokers.start(3);
  await world.run({ forMs: 1500 });
  if (!isUnclean) await brokers.stop(2);

  const { timeline } = await until(({ sample }) => sample.partitions[0].leader === 3);
  expect(timeline.some(({ kind }) => kind === "leaders-lost")).toBe(seesOffline);
  expect(timeline.filter(({ kind }) => kind === "unclean-election")).toMatchObject(
    isUnclean ? [{ broker: 3, count: 1, partitions: [{ topic: "orders", partition: 0 }] }] : [],
  );
  expect(/Unclean leader election.*orders-0/.test(brokers.node(1).log.lines().join("\n"))).toBe(isUnclean);
  const counter = brokers.broker(1).families.find(({ name }) => name.endsWith("_uncleanleaderelections_total"));
  expect([...counter.lines()]).toEqual([`${counter.name} ${Number(isUnclean)}`]);
});

test("the timeline tells an unclean election whose leader was still in sync at the last sample", async () => {
  const { brokers, world, create, until } = await watched(["unclean.leader.election.enable=true"]);
  await create("orders", "2:3");
  await until(({ sample }) => sample.partitions[0]?.isr.length === 2);
  await world.run({ forMs: 6000 });
  for (const id of [3, 2]) await brokers.stop(id);
  await brokers.start(3);
  const { timeline } = await until(({ sample }) => sample.partitions[0].leader === 3);
  expect(timeline.filter(({ kind }) => kind === "unclean-election")).toMatchObject([{ broker: 3, count: 1 }]);
});

test("a broker that hangs holds back neither the samples nor the others", async () => {
  const { brokers, create, level, until } = await watched();
  await create("orders", "1:2:3,2:3:1,3:1:2");
  const before = await level("healthy");
  brokers.node(1).pause();
  const next = await until(({ sample }) => sample.atMs > before.sample.atMs);
  expect(next.sample.atMs - before.sample.atMs).toBeLessThan(1500);
  const { sample } = await level("degraded");
  expect(sample.brokers.map(({ state }) => state)).toEqual(["down", "up", "up"]);
});

test("a rebalance job reports its progress, can be cancelled, and leaves no throttle", async () => {
  const { world, create, admin, jobs, moving, partitions, until } = await watched();
  await create("skewed", "1,1,1", 300);
  const throttles = async () =>
    (
      await world.settle(admin.cluster.describeConfigs([{ type: "topic", name: "skewed" }], { synonyms: false }))
    )[0].entries.filter(({ name, value }) => name.includes("throttled") && value !== "");
  const request = { goal: { kind: "balance" }, bytesPerSecond: 1024, ignoreRacks: false };
  jobs.start(request);
  expect(() => jobs.start(request)).toThrow("already running");
  await world.run({ until: () => jobs.status.bytes > 0, withinMs: 60_000 });
  expect(jobs.status).toMatchObject({ state: "moving", moves: 2 });
  expect(await throttles()).not.toEqual([]);
  await world.settle(jobs.cancel());
  expect(jobs.status.state).toBe("cancelled");
  expect(await moving()).toEqual([]);

  jobs.start({ ...request, bytesPerSecond: 1024 ** 2 });
  await world.run({ until: () => jobs.status.state === "done", withinMs: 60_000 });
  expect((await partitions()).map(({ leader }) => leader).toSorted((a, b) => a - b)).toEqual([1, 2, 3]);
  await until(({ sample }) => healthOf(sample).level === "healthy");
  expect(await throttles()).toEqual([]);
});

const broker = (id, host = "localhost") => ({ id, address: { host, port: 9091 + id }, rack: null, state: "up" });
const member = (id, role, zxid, host = "127.0.0.1") => ({
  id,
  address: { host, port: 2180 + id },
  ...parseSrvr(`Zookeeper version: 3.5.9-83df\nLatency min/avg/max: 0/2/9\nZxid: ${zxid}\nMode: ${role}\n`),
});
const many = (leaderOf) =>
  Array.from({ length: 6000 }, (_, partition) => ({
    topic: "t",
    partition,
    leader: leaderOf((partition % 3) + 1),
    replicas: [(partition % 3) + 1, ((partition + 1) % 3) + 1],
    isr: [1, 2, 3],
    adding: [],
  }));

test("thousands of changes are one event, also across samples, and the timeline is bounded", () => {
  const before = {
    controller: 2,
    brokers: [1, 2, 3].map((id) => broker(id)),
    members: [],
    partitions: many((id) => id),
  };
  const changes = changesBetween(before, { ...before, partitions: many((id) => (id === 1 ? 2 : id)) });
  expect(changes).toMatchObject([{ kind: "leaders-moved", broker: 1, to: [2], count: 2000 }]);
  let timeline = withChanges(withChanges([], changes, 0), changes, 1000);
  expect(timeline).toMatchObject([{ count: 4000, partitions: { length: 3 } }]);
  for (let round = 1; round <= 300; round++) timeline = withChanges(timeline, changes, round * 10_000);
  expect(timeline).toHaveLength(200);
});

test("an event names users' partitions before internal ones", () => {
  const ledBy = (leader) => ({
    controller: 2,
    brokers: [1, 2, 3].map((id) => broker(id)),
    members: [],
    partitions: many(() => leader).map((one, at) => ({ ...one, topic: at < 5999 ? "__consumer_offsets" : "t" })),
  });
  const [{ partitions }] = changesBetween(ledBy(1), ledBy(2));
  expect(partitions.map(({ topic }) => topic)).toEqual(["t", "__consumer_offsets", "__consumer_offsets"]);
});

test("a ZooKeeper leader that is elected again is an event", () => {
  const at = (zxid) => ({ controller: null, brokers: [], partitions: [], members: [member(1, "leader", zxid)] });
  expect(changesBetween(at("0x100000005"), at("0x100000009"))).toEqual([]);
  expect(changesBetween(at("0x100000005"), at("0x200000000"))).toMatchObject([{ role: "leader", epoch: 2 }]);
});

test("lag counts transactions, also across an election", () => {
  const members = [
    member(1, "leader", "0x200000007"),
    member(2, "follower", "0x200000004"),
    member(3, "follower", "0x1000000ff"),
  ];
  const electing = parseSrvr("This ZooKeeper instance is not currently serving requests\n");
  expect(electing.role).toBe("electing");
  expect([...members, electing].map((one) => lagOf(one, members))).toEqual([0, 3, 7, null]);
});

test("pairs brokers with members by machine, or by id on one machine", () => {
  const pairs = (brokers, members) => nodesOf({ brokers, members }).map((node) => [node.broker?.id, node.member?.id]);
  const follower = (id, host) => member(id, "follower", "0x1", host);
  expect(pairs([broker(1), broker(2)], [follower(2), follower(1)])).toEqual([
    [1, 1],
    [2, 2],
  ]);
  expect(pairs([broker(0, "a"), broker(1, "b")], [follower(1, "a"), follower(2, "c")])).toEqual([
    [0, 1],
    [1, undefined],
    [undefined, 2],
  ]);
});

test("representatives cover every leader, and an even split has no skew", () => {
  const shown = representatives(
    many((id) => id),
    100,
  );
  expect(shown).toHaveLength(100);
  expect(new Set(shown.map(({ leader }) => leader)).size).toBe(3);
  expect([skewOf(2, [2, 1, 1]), skewOf(6, [6, 3, 0]), skewOf(0, [0, 0])]).toEqual([0, 1, 0]);
});

test("a console that starts after the loss of a rack says what fails, and what is left in one rack", async () => {
  const { brokers, world, create, monitor, until, checkup } = await watched([
    "min.insync.replicas=2",
    "broker.rack=north",
  ]);
  await brokers.stop(3);
  brokers.launch(3, ["broker.rack=south"]);
  await brokers.whenAllRunning();
  await create("orders", "1:2:3");
  await create("logs", "1:3");
  await brokers.stop(3);
  const first = await until(({ sample }) => impactIn(sample).unwritable.length > 0);
  monitor.useRacks((await world.settle(checkup.resultFor(first.sample))).racks);
  const later = await until(({ sample }) => impactIn(sample).inOneRack.length === 2);
  expect(impactIn(later.sample)).toMatchObject({ unavailable: [], unwritable: [{ topic: "logs" }] });
  await world.settle(monitor.close());
});
