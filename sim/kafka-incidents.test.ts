import { afterEach, expect, test } from "vitest";
import { must } from "../src/lib/assert.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { toBrokerId } from "../src/kafka/protocol/ids.ts";
import { createTopics } from "../src/kafka/protocol/messages/create-topics.ts";
import { deleteTopics } from "../src/kafka/protocol/messages/delete-topics.ts";
import { electLeaders } from "../src/kafka/protocol/messages/elect-leaders.ts";
import { ZooKeeperClient } from "../src/zookeeper/client/client.ts";
import { Scenario } from "./kafka/scenario.ts";
import { CLIENT_PORT } from "./zookeeper/client-tap.ts";

/** Published incidents of Apache Kafka, each with its ticket or KIP. */

const { NONE } = ErrorCode;
const LONG_LAG_LIMIT = "replica.lag.time.max.ms=60000";
const PREFERRED = 0;

let zooKeeperClient: ZooKeeperClient | undefined;
afterEach(() => {
  zooKeeperClient = undefined;
});

/** A ZooKeeper client for the script. */
function zooKeeper(s: Scenario): ZooKeeperClient {
  if (zooKeeperClient !== undefined) return zooKeeperClient;
  zooKeeperClient = new ZooKeeperClient(s.client.host, {
    connect: `${member(s).name}:${CLIENT_PORT}`,
    sessionTimeoutMs: 10_000,
  });
  zooKeeperClient.start();
  return zooKeeperClient;
}

function member(s: Scenario): Scenario["cluster"]["members"][number] {
  return must(s.cluster.members[0], "member");
}

/** Checks the condition before every event, to stop at an exact moment. */
function runUntil(s: Scenario, holds: () => boolean): Promise<void> {
  return s.world.run({ until: holds, withinMs: 30_000 });
}

function highWatermark(s: Scenario, broker: number): number | undefined {
  return s.replica(broker, "t")?.log.highWatermark;
}

function end(s: Scenario, broker: number): number | undefined {
  return s.replica(broker, "t")?.log.endOffset;
}

/**
 * KIP-101, first scenario: a follower has a committed record above its own high watermark. The leader epoch changes,
 * and the follower is elected before it fetches again. Truncating to its high watermark would lose the record.
 */
test("a follower keeps committed records above its own high watermark across an epoch change, and has them when it leads", async () => {
  await Scenario.play({ topics: ["t"], settings: [LONG_LAG_LIMIT] }, async (s) => {
    // The controller is the follower, so it learns of the new epoch while it is cut off from the leader.
    const follower = await s.controller();
    const [leader, third] = s.others(follower);
    await s.topic("t", { assignments: [[leader, follower, third]] });
    expect(await s.write(leader, "t", ["first"])).toBe(NONE);
    await s.until("the follower has the high watermark", () => highWatermark(s, follower) === 1);
    const written = s.writing(leader, "t", ["second"]);
    await runUntil(s, () => end(s, follower) === 2);
    s.world.net.partition([s.cluster.node(leader)], [s.cluster.node(follower)], { oneWay: true });
    expect(await s.world.settle(written)).toBe(NONE);
    expect(highWatermark(s, follower)).toBe(1);
    const epoch = must(s.replica(follower, "t"), "replica").leaderEpoch;
    s.kill(third);
    await s.until("an epoch without the third", () => must(s.replica(follower, "t"), "replica").leaderEpoch > epoch);
    await s.run(1000);
    s.kill(leader);
    await s.until("the follower leads", () => s.leader("t") === follower);
    expect((await s.finish()).get("t-0")).toEqual(["first", "second"]);
  });
});

/**
 * KIP-320 (KAFKA-7395): a follower misses two elections, during which its leader truncates a record that the follower
 * has. If it could still fetch, it would append new records after the divergent one.
 */
test("a follower that fetches in a stale epoch is fenced, and appends nothing after its divergent records", async () => {
  await Scenario.play({ topics: ["t"], settings: [LONG_LAG_LIMIT] }, async (s) => {
    const { net } = s.world;
    const second = await s.controller();
    const [first, late] = s.others(second);
    await s.topic("t", { assignments: [[first, second, late]] });
    expect(await s.write(first, "t", ["all"])).toBe(NONE);
    net.partition([s.cluster.node(first)], [s.cluster.node(second)]);
    expect(await s.write(first, "t", ["dropped"], { acks: 1 })).toBe(NONE);
    await s.until("the late one has it", () => end(s, late) === 2);
    // From now on it is cut off from the controller and ZooKeeper, and reaches only the first leader.
    const isolateLate = (): void =>
      net.partition([s.cluster.node(late)], [...s.cluster.members, s.cluster.node(second)]);
    isolateLate();
    s.kill(first);
    await s.until("the second leads, alone", () => s.leader("t") === second && s.isr("t").join() === String(second));
    expect(await s.write(second, "t", ["kept"], { acks: 1 })).toBe(NONE);
    net.heal();
    isolateLate();
    s.start(first);
    await s.until("the first is in sync", () => s.isr("t").includes(first));
    s.kill(second);
    await s.until("the first leads again", () => s.replica(first, "t")?.isLeader === true);
    expect(s.replica(late, "t")?.leaderEpoch).toBeLessThan(must(s.replica(first, "t"), "replica").leaderEpoch);
    expect(await s.write(first, "t", ["new"], { acks: 1 })).toBe(NONE);
    await s.run(3000);
    expect(end(s, late)).toBe(2);
    expect(s.logLines("Follower fenced by a newer leader epoch", late)).not.toEqual([]);
    expect((await s.finish()).get("t-0")).toEqual(["all", "kept", "new"]);
  });
});

/**
 * Partition.maybeExpandIsr: a leader commits a record without a lagging follower. The next leader has the record but an
 * older high watermark, which the lagging follower has reached. That must not admit it to the ISR.
 */
test("a follower joins the ISR only with all that the previous leader committed, even if the high watermark lags", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    const { net } = s.world;
    const [next, leader, lagging] = [1, 2, 3];
    await s.topic("t", { assignments: [[next, leader, lagging]] });
    expect(await s.write(next, "t", ["first"])).toBe(NONE);
    s.kill(next);
    await s.until("broker 2 leads", () => s.leader("t") === leader);
    s.start(next);
    await s.until("all are in sync", () => s.isr("t").length === 3);
    // Make the next leader the controller: the others are cut off from ZooKeeper during the election.
    const nodes = [s.cluster.node(leader), s.cluster.node(lagging)];
    net.partition(nodes, [member(s)]);
    await s.world.settle(zooKeeper(s).delete("/controller"));
    await s.until("it is the controller", () => s.logLines("Controller is ready", next).length > 0);
    net.heal();
    await s.run(1000);
    net.partition([s.cluster.node(leader)], [s.cluster.node(lagging)]);
    expect(await s.write(leader, "t", ["second"], { acks: 1 })).toBe(NONE);
    const altered = s.logLines("Altered ISRs", next).length;
    await runUntil(s, () => s.logLines("Altered ISRs", next).length > altered);
    net.partition([s.cluster.node(leader)], [s.cluster.node(next)], { oneWay: true });
    await s.until("the second record is committed", () => highWatermark(s, leader) === 2);
    expect([end(s, next), highWatermark(s, next), end(s, lagging)]).toEqual([2, 1, 1]);
    const expanded = s.logLines("Expanding ISR", next).length;
    const elected = s.client.send(next, electLeaders, 2, {
      electionType: PREFERRED,
      topicPartitions: [{ topic: "t", partitions: [0] }],
      timeoutMs: 3000,
    });
    await runUntil(s, () => s.logLines("Expanding ISR", next).length > expanded);
    expect(s.isr("t")).toEqual([next, leader]);
    expect(end(s, lagging)).toBe(2);
    await s.world.settle(elected);
    expect((await s.finish()).get("t-0")).toEqual(["first", "second"]);
  });
});

/**
 * Starts a topic's deletion while the controller cannot reach one replica, then calls `disable` on the controller. The
 * next controller completes the deletion and recreates the topic. Returns that controller's id.
 */
async function recreated(
  s: Scenario,
  controller: number,
  [leader, follower]: readonly [number, number],
  disable: () => void,
): Promise<number> {
  await s.topic("t", { assignments: [[leader, follower]] });
  expect(await s.write(leader, "t", ["first-topic"])).toBe(NONE);
  s.world.net.partition([s.cluster.node(controller)], [s.cluster.node(follower)]);
  await s.world.settle(s.client.send(controller, deleteTopics, 5, { topics: [], topicNames: ["t"], timeoutMs: 500 }));
  await s.until("the reachable replica is deleted", () => s.replica(leader, "t") === undefined);
  expect(s.logLines("Deleted topic")).toEqual([]);
  disable();
  await s.until("another controller has deleted the topic", () =>
    s.logLines("Deleted topic").some(({ broker }) => broker !== controller),
  );
  const next = must(s.logLines("Controller is ready").at(-1), "controller").broker;
  expect(next).not.toBe(controller);
  const assignments = [{ partitionIndex: 0, brokerIds: [leader, follower].map(toBrokerId) }];
  const created = await s.world.settle(
    s.client.send(next, createTopics, 4, {
      topics: [{ name: "t", numPartitions: -1, replicationFactor: -1, assignments, configs: [] }],
      timeoutMs: 3000,
    }),
  );
  expect(created.topics[0]?.errorCode).toBe(NONE);
  await s.until("it has a leader", () => s.replica(leader, "t")?.isLeader === true);
  // Produce requests fail with UNKNOWN_TOPIC_OR_PARTITION until the metadata arrives too.
  await s.run(500);
  expect(await s.write(leader, "t", ["second-topic"])).toBe(NONE);
  return next;
}

/** Checks that the broker has the recreated topic and knows the current controller. */
async function isUntouched(s: Scenario, broker: number, controller: number): Promise<void> {
  expect([s.replica(broker, "t")?.isRunning, end(s, broker)]).toEqual([true, 1]);
  await s.world.settle(s.client.describe(broker, []));
  expect(s.client.controllerId).toBe(controller);
  expect((await s.finish()).get("t-0")).toEqual(["second-topic"]);
}

/**
 * STALE_CONTROLLER_EPOCH (ReplicaManager.scala): a deposed controller's queued StopReplica reaches a broker after the
 * next controller has recreated the topic.
 */
test("a deposed controller's delayed requests are rejected, and a recreated topic survives", async () => {
  await Scenario.play({ topics: ["t"], recreated: ["t"] }, async (s) => {
    const { net } = s.world;
    const zombie = await s.controller();
    const [leader, follower] = s.others(zombie);
    const cutOff = (): void => net.partition([s.cluster.node(zombie)], [s.cluster.node(leader), ...s.cluster.members]);
    const next = await recreated(s, zombie, [leader, follower], cutOff);
    // The old controller reaches the follower again, and still does not know that it was replaced.
    net.heal();
    cutOff();
    await s.until(
      "the broker answers it",
      () => s.logLines("Broker is responding to the controller again", zombie).length > 0,
    );
    await s.run(3000);
    expect(s.logLines("Resigned as controller", zombie)).toEqual([]);
    await isUntouched(s, follower, next);
  });
});

test("a controller that was paused past its session timeout undoes none of its successor's work, and resigns", async () => {
  await Scenario.play({ topics: ["t"], recreated: ["t"] }, async (s) => {
    const zombie = await s.controller();
    const [leader, follower] = s.others(zombie);
    const next = await recreated(s, zombie, [leader, follower], () => s.cluster.node(zombie).pause());
    s.world.net.heal();
    s.cluster.node(zombie).resume();
    await s.until("it resigns", () => s.logLines("Resigned as controller", zombie).length > 0);
    await s.run(3000);
    await isUntouched(s, follower, next);
  });
});

/** KAFKA-6082: a controller misses its successor's election, and is then asked to shrink an ISR. */
test("a deposed controller changes nothing in ZooKeeper: its writes fail the /controller_epoch version check", async () => {
  await Scenario.play({ topics: ["t"], settings: ["replica.lag.time.max.ms=1000"] }, async (s) => {
    const { net } = s.world;
    const state = async (): Promise<unknown> => {
      const read = await s.world.settle(zooKeeper(s).getData("/brokers/topics/t/partitions/0/state"));
      return read.ok ? JSON.parse(String(read.value.data)) : undefined;
    };
    const zombie = await s.controller();
    const [leader, next] = s.others(zombie);
    await s.topic("t", { assignments: [[leader, zombie, next]] });
    expect(await s.write(leader, "t", ["first"])).toBe(NONE);
    const before = await state();
    net.partition([member(s)], [s.cluster.node(zombie)], { oneWay: true });
    net.partition([s.cluster.node(leader)], [member(s), s.cluster.node(next)]);
    await s.world.settle(zooKeeper(s).delete("/controller"));
    // The leader knows only the old controller, and asks it to remove the new one from the ISR.
    expect(await s.write(leader, "t", ["second"], { acks: 1 })).toBe(NONE);
    await s.until("the next controller", () => s.logLines("Controller is ready", next).length > 0);
    await s.until("the leader requests an ISR shrink", () => s.logLines("Shrinking ISR", leader).length > 0);
    await s.run(200);
    expect(await state()).toEqual(before);
    expect(s.logLines("Resigned as controller", zombie)).toEqual([]);
    net.heal();
    await s.until("it resigns", () => s.logLines("Resigned as controller", zombie).length > 0);
    expect(s.logLines("Controller moved", zombie)).not.toEqual([]);
    expect((await s.finish()).get("t-0")).toEqual(["first", "second"]);
  });
});

/**
 * KAFKA-2729 ("Cached zkVersion not equal to that in zookeeper"), fixed by KIP-497: a leader misses the election of its
 * successor, and tries to shrink the ISR when its followers stop fetching.
 */
test("a deposed leader neither shrinks the ISR nor acknowledges writes, and becomes a follower without a restart", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    const controller = await s.controller();
    const [preferred, stale] = s.others(controller);
    await s.topic("t", { assignments: [[preferred, stale, controller]] });
    expect(await s.write(preferred, "t", ["first"])).toBe(NONE);
    s.kill(preferred);
    await s.until("another leads", () => s.leader("t") === stale);
    s.start(preferred);
    await s.until("all are in sync", () => s.isr("t").length === 3);
    s.world.net.partition([s.cluster.node(controller)], [s.cluster.node(stale)], { oneWay: true });
    const elected = await s.world.settle(
      s.client.send(controller, electLeaders, 2, {
        electionType: PREFERRED,
        topicPartitions: [{ topic: "t", partitions: [0] }],
        timeoutMs: 3000,
      }),
    );
    expect(elected.replicaElectionResults[0]?.partitionResult[0]?.errorCode).toBe(NONE);
    await s.until("the preferred one leads", () => s.leader("t") === preferred);
    const life = s.cluster.node(stale).lives;
    expect(s.replica(stale, "t")?.isLeader).toBe(true);
    const late = s.writing(stale, "t", ["late"], { timeoutMs: 6000 });
    expect(await s.write(preferred, "t", ["kept"], { acks: 1 })).toBe(NONE);
    await s.until("it wants to shrink the ISR", () => s.logLines("Shrinking ISR", stale).length > 0);
    expect(await s.world.settle(late)).not.toBe(NONE);
    expect(s.replica(stale, "t")?.inSync).toHaveLength(3);
    s.world.net.heal();
    await s.until(
      "all are in sync",
      () => s.leader("t") === preferred && s.isr("t").length === 3 && s.replica(stale, "t")?.isLeader === false,
    );
    expect(s.cluster.node(stale).lives).toBe(life);
    expect((await s.finish()).get("t-0")).toEqual(["first", "kept"]);
  });
});

/** Apache's broker writes before it returns from an append. Ours queues a large batch, and must end up as safe. */
test("a record is not committed while its write waits behind another", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await s.topic("t", { replicas: 1, assignments: [[1]] });
    const { log } = must(s.replica(1, "t"), "replica");
    const { disk } = s.cluster.node(1);
    disk.hang({ under: log.directory, ms: 100, blocks: false });
    const writes = ["a", "b"].map((value) => s.writing(1, "t", [value.repeat(70_000)], { client: s.newClient() }));
    await runUntil(s, () => log.highWatermark > 0);
    expect([log.highWatermark, log.writtenOffset, log.endOffset]).toEqual([1, 1, 2]);
    disk.thaw();
    expect(await s.world.settle(Promise.all(writes))).toEqual([NONE, NONE]);
  });
});
