// @tier gate
import { expect, test } from "vitest";
import { copyDisk, restoreDisk } from "../../../sim/operators/disk-copy.ts";
import { append, jobs } from "../../../test/support/clusters/queue.ts";
import { recoverCommand } from "../../../test/support/commands/recover-command.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { ClusterAdmin } from "../../kafka/client/admin/cluster-admin.ts";
import { MARGIN_STEP } from "../../kafka/loss/resume-offset.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { alterReplicaLogDirs } from "../../kafka/protocol/messages/alter-replica-log-dirs.ts";
import { startLoadedBroker } from "../../run/node/kafka-broker.ts";
import { isOffline, partitionsWhere } from "../health/predicates.ts";
import { surveyCluster } from "../health/survey.ts";
import { withoutRefusingLeaders } from "../health/survey-unserved.ts";
import { diagnose } from "./diagnose.ts";

const NOT_LEADER = `code: ${ErrorCode.NOT_LEADER_OR_FOLLOWER},`;
const QUIET = { findings: [], losses: 0, offline: [] };
const LOST = {
  findings: [expect.stringMatching(/^Broker 2 has lost the only replica .*: t-0\.$/)],
  losses: 1,
  offline: ["t-0"],
};
const ACCEPTED = { findings: [expect.stringMatching(/^t-0 went on at offset 1000000 after /)], offline: [] };

/** Broker 2 has the only replica of t, and one of two of another topic. */
async function setUp(hooks?) {
  const settings = ["odradek.fast.failover.enable=false"];
  const brokers = new SimulatedBrokers(2, {
    settings,
    startBroker: (host, loaded) => startLoadedBroker(host, loaded, undefined, hooks),
  });
  for (const id of brokers.ids) await brokers.start(id);
  const { world, clientNode } = brokers;
  const client = brokers.client();
  const admin = new ClusterAdmin(client);
  const create = (name, replicas) => world.settle(admin.createTopic({ name, assignment: [replicas] }));
  const write = (topic) => world.settle(append(client, { topic, partition: 0 }, jobs(3)));
  await create("t", [2]);
  await create("replicated", [1, 2]);
  for (const topic of ["t", "replicated"]) await write(topic);
  // The leaders measure their rates meanwhile.
  await world.run({ forMs: 11_000 });

  async function restart(change = () => Promise.resolve()) {
    await brokers.stop(2);
    brokers.kill(2);
    await change(brokers.node(2).start().disk);
    await brokers.start(2);
  }
  async function reports(id = 2) {
    await world.run({ forMs: 6000 });
    const target = { bootstrap: [{ host: "kafka1", port: 9092 }], zookeeper: undefined };
    const cluster = await world.settle(
      surveyCluster(clientNode.host, target, { timeoutMs: 2000, thorough: false, asksLeaders: true }),
    );
    const all = diagnose({ nodes: [], cluster }).flatMap(({ findings }) => findings);
    const metric = brokers.broker(id).families.find(({ name }) => name === "odradek_repair_losses_total");
    return {
      findings: all
        .filter(({ code }) => ["only-replica-lost", "replicas-awaited", "recent-loss"].includes(code))
        .map(({ message }) => message),
      losses: Number([...metric.lines()].at(-1).split(" ")[1]),
      offline: partitionsWhere(cluster.topics.map(withoutRefusingLeaders), isOffline),
    };
  }
  const log = () => brokers.node(2).log.lines().join("\n");
  const end = async (topic) => (await world.settle(admin.offsets([{ topic, partition: 0 }], "latest")))[0].offset;
  const accept = async (topic = "t", options = {}) =>
    expect(await world.settle(recoverCommand(brokers, { topic: [topic], ...options }))).toMatchObject({ code: 0 });
  return { brokers, settings, world, admin, create, write, restart, reports, log, end, accept };
}

test.each(["/kafka", "/kafka/t-0"])(
  "after the loss of %s, t is offline until the operator accepts it",
  async (path) => {
    const { world, write, restart, reports, log, accept } = await setUp();
    await restart((disk) => world.settle(disk.removeDirectory(path)));
    expect(await reports()).toEqual(LOST);
    expect(log()).toMatch(/Records are lost: no in-sync replica of the partition has its log any more.*t-0/);
    await expect(write("t")).rejects.toThrow(NOT_LEADER);
    await write("replicated");
    await restart();
    expect(await reports()).toEqual(LOST);
    await accept();
    expect(await reports()).toMatchObject(ACCEPTED);
    await write("t");
  },
);

test.each(["stop", "kill"])("a partition skips offsets once if a %s follows the consent at once", async (how) => {
  const { brokers, world, write, restart, reports, end } = await setUp();
  await restart((disk) => world.settle(disk.removeDirectory("/kafka")));
  expect(await reports()).toEqual(LOST);
  expect((await world.settle(recoverCommand(brokers, { timeout: 0 }))).stderr).toContain("the loss is recorded");
  await brokers[how](2);
  await brokers.start(2);
  await write("t");
  await restart();
  await write("t");
  expect(await end("t")).toBe(MARGIN_STEP + 6);
});

test("a consent does not cover the next loss, after which the partition goes on beyond the first gap", async () => {
  const { world, write, restart, reports, end, accept } = await setUp();
  for (const count of [1, 2]) {
    await restart((disk) => world.settle(disk.removeDirectory("/kafka")));
    expect(await reports()).toEqual(LOST);
    await accept();
    await write("t");
    expect(await end("t")).toBe(count * MARGIN_STEP + 3);
  }
});

test("a move to another log directory waits until the loss is accepted, and the offsets are skipped", async () => {
  const { brokers, settings, world, write, restart, reports, end, accept } = await setUp();
  await restart((disk) => world.settle(disk.removeDirectory("/kafka")));
  expect(await reports()).toEqual(LOST);
  settings.push("log.dirs=/kafka,/more");
  await restart();
  expect(await reports()).toEqual(LOST);
  await brokers.send(2, alterReplicaLogDirs, 1, {
    dirs: [{ path: "/more", topics: [{ name: "t", partitions: [0] }] }],
  });
  expect(await reports()).toEqual(LOST);
  const { disk } = brokers.node(2).host;
  await accept();
  await world.run({ until: () => disk.statSync("/more/t-0") !== undefined, withinMs: 30_000 });
  await write("t");
  expect(await end("t")).toBe(MARGIN_STEP + 3);
});

test.each(["stop", "kill"])("a partition whose brokers all %s and lose their disks stays offline too", async (how) => {
  const { brokers, world, write, accept } = await setUp();
  for (const id of [2, 1]) await brokers[how](id);
  for (const id of [1, 2]) brokers.replace(id);
  for (const id of [1, 2]) await brokers.start(id);
  await world.run({ forMs: 10_000 });
  await expect(write("replicated")).rejects.toThrow(NOT_LEADER);
  await accept("replicated");
  await write("replicated");
});

test.each([1, 2])("it also stays offline if broker %i restarts before the other one is back", async (first) => {
  const { brokers, world, write } = await setUp();
  for (const id of [2, 1]) await brokers.stop(id);
  for (const id of [1, 2]) brokers.replace(id);
  await brokers.start(first);
  await world.run({ forMs: 10_000 });
  brokers.kill(first);
  for (const id of [first, 3 - first]) await brokers.start(id);
  await world.run({ forMs: 10_000 });
  await expect(write("replicated")).rejects.toThrow(NOT_LEADER);
});

test("it also stays offline if its brokers die at once, whichever of them led it", async () => {
  const { brokers, world, create, write } = await setUp();
  await create("reversed", [2, 1]);
  await write("reversed");
  for (const id of [1, 2]) brokers.kill(id);
  await world.run({ forMs: 60_000 });
  for (const id of [1, 2]) brokers.replace(id);
  for (const id of [1, 2]) await brokers.start(id);
  await world.run({ forMs: 10_000 });
  for (const topic of ["replicated", "reversed"]) await expect(write(topic)).rejects.toThrow(NOT_LEADER);
});

test("it also stays offline if a broker is killed between creating a log and marking it", async () => {
  const { brokers, world, write } = await setUp();
  for (const id of [2, 1]) await brokers.stop(id);
  for (const id of [1, 2]) brokers.replace(id);
  const { disk } = brokers.node(2).start();
  for (const path of ["/kafka", "/kafka/t-0", "/kafka/replicated-0"]) disk.makeDirectorySync(path);
  for (const id of [1, 2]) await brokers.start(id);
  await world.run({ forMs: 10_000 });
  for (const topic of ["t", "replicated"]) await expect(write(topic)).rejects.toThrow(NOT_LEADER);
});

test("it also stays offline if its other replica was down, and never had it", async () => {
  const { brokers, world, create, write } = await setUp();
  await brokers.stop(1);
  await create("meanwhile", [2, 1]);
  await write("meanwhile");
  await brokers.stop(2);
  brokers.replace(2);
  for (const id of [1, 2]) await brokers.start(id);
  await world.run({ forMs: 10_000 });
  await expect(write("meanwhile")).rejects.toThrow(NOT_LEADER);
});

test("a partition waits for consent if its last in-sync replica has lost its disk, and then keeps the other's records", async () => {
  const { brokers, world, create, write, restart, accept } = await setUp();
  await create("empty", [1, 2]);
  await world.run({ forMs: 1000 });
  // An earlier loss does not count, because this replica has caught up since.
  await restart((disk) => world.settle(disk.removeDirectory("/kafka")));
  await world.run({ forMs: 10_000 });
  for (const id of [2, 1]) await brokers.stop(id);
  brokers.kill(2);
  brokers.replace(1);
  for (const id of [1, 2]) await brokers.start(id);
  await world.run({ forMs: 10_000 });
  for (const topic of ["empty", "replicated"]) {
    await expect(write(topic)).rejects.toThrow(NOT_LEADER);
    await accept(topic);
    await write(topic);
  }
  const { log } = brokers.broker(2).partitions.find(({ topic }) => topic === "replicated");
  expect([log.startOffset, log.gaps.all[0].from]).toEqual([0, 3]);
});

test("a broker that boots first with a new disk is not the last in-sync replica, so nothing waits or skips", async () => {
  const { brokers, world, end } = await setUp();
  for (const id of [1, 2]) brokers.kill(id);
  brokers.replace(1);
  await world.run({ forMs: 10_000 });
  for (const id of [1, 2]) {
    await brokers.start(id);
    await world.run({ forMs: 10_000 });
  }
  const { inSync, log } = brokers.broker(2).partitions.find(({ topic }) => topic === "replicated");
  expect([await end("replicated"), log.endOffset, inSync.length]).toEqual([3, 3, 2]);
});

test("after a power cut, the report names the broker that a partition waits for, and recover ends the wait", async () => {
  const { brokers, world, write, reports, accept } = await setUp();
  await write("replicated");
  for (const id of [1, 2]) {
    brokers.node(id).powerLoss();
    brokers.kill(id);
  }
  await world.run({ forMs: 10_000 });
  await brokers.start(1);
  expect((await reports(1)).findings).toEqual([
    expect.stringMatching(/^Broker 1 may lack .* with broker 2: replicated-0\.$/),
  ]);
  await accept("replicated", { lost: [2] });
  expect((await reports(1)).findings).toEqual([expect.stringMatching(/^replicated-0 went on at offset \d{7} after /)]);
});

test("empty partitions go on when their brokers gain a log directory", async () => {
  const { brokers, settings, world, create, write } = await setUp();
  await create("alone", [2]);
  await create("shared", [1, 2]);
  await world.run({ forMs: 10_000 });
  for (const id of [2, 1]) await brokers.stop(id);
  settings.push("log.dirs=/kafka,/more");
  for (const id of [1, 2]) await brokers.start(id);
  await world.run({ forMs: 10_000 });
  for (const topic of ["alone", "shared"]) await write(topic);
});

const UNCLEAN = [{ kind: "set", name: "unclean.leader.election.enable", value: "true" }];

test.each([
  ["odradek recover", ({ accept }) => accept()],
  ["unclean elections", ({ world, admin }) => world.settle(admin.alterConfigs({ type: "topic", name: "t" }, UNCLEAN))],
])("a loss that is accepted by %s stays accepted, and is still reported", async (_, accept) => {
  const scene = await setUp();
  const { world, write, restart, reports, end } = scene;
  await restart((disk) => world.settle(disk.removeDirectory("/kafka")));
  expect(await reports()).toEqual(LOST);
  await accept(scene);
  expect(await reports()).toMatchObject(ACCEPTED);
  await restart();
  expect(await reports()).toMatchObject(ACCEPTED);
  await write("t");
  expect(await end("t")).toBe(MARGIN_STEP + 3);
});

test("a container without a volume accepts the loss by itself", async () => {
  const { world, write, restart, reports } = await setUp({ wrapRoutes: (routes) => routes, hasTemporaryLogs: true });
  await restart((disk) => world.settle(disk.removeDirectory("/kafka")));
  await write("t");
  expect(await reports()).toMatchObject(ACCEPTED);
});

test("a broker that is alone, and so its own controller, keeps the partition offline too", async () => {
  const { brokers, world, write, accept } = await setUp();
  await brokers.stop(1);
  await world.run({ forMs: 1000 });
  brokers.replace(2);
  await brokers.start(2);
  await expect(write("t")).rejects.toThrow(NOT_LEADER);
  await accept();
  await write("t");
});

test("the report ends when the disk is back", async () => {
  const { restart, reports, log, end } = await setUp();
  await restart((disk) => disk.renameSync("/kafka", "/disk"));
  expect(await reports()).toEqual(LOST);
  await restart((disk) => {
    disk.renameSync("/kafka", "/hidden");
    disk.renameSync("/disk", "/kafka");
  });
  expect(await reports()).toEqual(QUIET);
  expect(await end("t")).toBe(3);
  expect(log()).toMatch(/older copy.*topics with one replica: they go on without/);
});

test("an only replica on an older copy of its disk skips the offsets that it may lack", async () => {
  const { brokers, restart, reports, write } = await setUp();
  let copy;
  await restart(() => void (copy = copyDisk(brokers.node(2))));
  await reports();
  await write("t");
  await restart(() => restoreDisk(brokers.node(2), copy));
  expect((await reports()).findings).toEqual([expect.stringMatching(/^t-0 went on at offset 1000003 after a repair/)]);
});

test("an empty disk has not lost a topic that was created while it was down, or one that is deleted since", async () => {
  const { world, admin, create, write, restart, reports } = await setUp();
  await restart(async (disk) => {
    disk.renameSync("/kafka", "/disk");
    await create("meanwhile", [2]);
  });
  await create("later", [2]);
  for (const topic of ["meanwhile", "later"]) await write(topic);
  expect(await reports()).toEqual(LOST);
  await world.settle(admin.deleteTopics(["t"]));
  await create("t", [2]);
  await write("t");
  expect((await reports()).findings).toEqual([]);
});

test("partitions that were given to a dead broker that was still registered are not lost", async () => {
  const { brokers, world, admin, create, write, reports } = await setUp();
  brokers.kill(2);
  await create("unseen", [2]);
  await world.settle(admin.createPartitions({ topic: "t", count: 3 }));
  await brokers.start(2);
  await write("unseen");
  expect(brokers.broker(2).metadata.partition("unseen", 0).leaderEpoch).toBeGreaterThan(0);
  expect(await reports()).toEqual(QUIET);
});

test("the loss is reported although an interrupted start has already claimed the empty directory", async () => {
  const { world, restart, reports } = await setUp();
  await restart(async (disk) => {
    disk.renameSync("/kafka", "/disk");
    await world.settle(disk.makeDirectory("/kafka"));
    disk.renameSync("/disk/meta.properties", "/kafka/meta.properties");
  });
  expect(await reports()).toEqual(LOST);
});

test.each([
  ["/kafka", false],
  ["/kafka/t-0", false],
  ["/kafka/t-0", true],
])(
  "the loss of %s is found although the broker was killed before it could mark it (log created: %s)",
  async (path, isCreated) => {
    const { brokers, world, reports } = await setUp();
    await brokers.stop(2);
    brokers.kill(2);
    await world.settle(brokers.node(2).start().disk.removeDirectory(path));
    // The controller cannot reach this port.
    brokers.launch(2, ["advertised.listeners=PLAINTEXT://kafka2:19092"]);
    await brokers.whenAllRunning();
    await world.run({ forMs: 6000 });
    if (isCreated) brokers.node(2).host.disk.makeDirectorySync(path);
    brokers.kill(2);
    await brokers.start(2);
    expect(await reports()).toEqual(LOST);
    expect(brokers.node(2).host.disk.statSync("/kafka/.missing-logs")).toBeUndefined();
  },
);

test("an interrupted deletion of a broker's last replica leaves nothing that a new topic could inherit", async () => {
  const { brokers, world, admin, create, restart, reports } = await setUp();
  await world.settle(admin.deleteTopics(["replicated"]));
  await restart(async (disk) => {
    await world.settle(admin.deleteTopics(["t"]));
    await world.settle(disk.removeDirectory("/kafka/t-0"));
  });
  await world.run({ forMs: 6000 });
  brokers.kill(2);
  await create("t", [2]);
  await brokers.start(2);
  expect(await reports()).toEqual(QUIET);
});

test("a replica is not lost if the broker has deleted it, and has not yet rewritten its checkpoints", async () => {
  const { world, admin, restart, reports } = await setUp();
  await restart(async (disk) => {
    await world.settle(admin.deleteTopics(["t"]));
    await world.settle(disk.removeDirectory("/kafka/t-0"));
  });
  expect(await reports()).toEqual(QUIET);
});
