import { expect, test } from "vitest";
import { IS_FULL } from "../test/support/harness/iterations.ts";
import { QUEUED_REQUESTS_MAX } from "../src/kafka/controller/channel.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { alterPartitionReassignments } from "../src/kafka/protocol/messages/alter-partition-reassignments.ts";
import { createTopics } from "../src/kafka/protocol/messages/create-topics.ts";
import { deleteTopics } from "../src/kafka/protocol/messages/delete-topics.ts";
import { metadata } from "../src/kafka/protocol/messages/metadata.ts";
import { must } from "../src/lib/assert.ts";
import { renderMetrics } from "../src/lib/metrics.ts";
import { Scenario } from "./kafka/scenario.ts";
import { partitionDirectories } from "./kafka/stored-logs.ts";
import { ensureTopic } from "./kafka/topic-churn.ts";
import { filesOfNode } from "./stored-files.ts";

const { NONE, LEADER_NOT_AVAILABLE, REQUEST_TIMED_OUT } = ErrorCode;

function create(s: Scenario, name: string, replicas: readonly number[]): Promise<boolean> {
  return s.world.settle(ensureTopic(s.client, { name, partitions: 1, replicas: 1, assignments: [replicas] }));
}

async function deleteAll(s: Scenario, topicNames: readonly string[], timeoutMs: number): Promise<number[]> {
  const request = { topics: [], topicNames, timeoutMs };
  const { responses } = await s.world.settle(s.client.send(await s.controller(), deleteTopics, 5, request));
  return responses.map(({ errorCode }) => errorCode);
}

async function move(s: Scenario, name: string, replicas: readonly number[]): Promise<void> {
  const topics = [{ name, partitions: [{ partitionIndex: 0, replicas }] }];
  const response = await s.world.settle(
    s.client.send(await s.controller(), alterPartitionReassignments, 0, { timeoutMs: 3000, topics }),
  );
  expect(response.responses[0]?.partitions[0]?.errorCode).toBe(NONE);
}

function controlRequestsAt(s: Scenario, broker: number): number {
  const text = [...renderMetrics(must(s.cluster.running(broker), "broker").families)].join("");
  const lines = text.matchAll(/^\w+requests_total\{.*"(?:LeaderAndIsr|UpdateMetadata|StopReplica)".*\} (\d+)$/gm);
  return [...lines].reduce((sum, [, count]) => sum + Number(count), 0);
}

test("a leader whose restart the controller never saw does not continue, although its last ISR change was written later", async () => {
  await Scenario.play({ topics: ["t"], settings: ["zookeeper.session.timeout.ms=10000"] }, async (s) => {
    const { net } = s.world;
    const controller = await s.controller();
    const [leader, follower] = s.others(controller);
    await create(s, "t", [leader, follower]);
    net.partition([s.cluster.node(leader)], [s.cluster.node(follower)]);
    expect(await s.write(leader, "t", ["first"], { acks: 1 })).toBe(NONE);
    await s.until("the follower is out of sync", () => s.isr("t").length === 1);
    const epoch = must(s.replica(leader, "t"), "replica").leaderEpoch;

    // The follower catches up. The controller's write of the ISR is delayed, and it gets nothing more from ZooKeeper.
    net.heal();
    net.clog(s.cluster.node(controller), "z1", 5000);
    net.partition(["z1"], [s.cluster.node(controller)], { oneWay: true });
    await s.run(4000);
    s.kill(leader);
    s.start(leader);
    await s.run(1500);
    s.kill(controller);

    await s.until("a new controller is ready", () => s.logLines("Controller is ready").length === 2);
    await s.until("the follower leads", () => s.leader("t") === follower, 2000);
    expect(s.logLines("Started a new leader epoch after an undetected replica restart")).toMatchObject([
      { fields: { from: { leader, leaderEpoch: epoch, isr: [leader, follower] }, to: { leader: follower } } },
    ]);
    expect((await s.finish()).get("t-0")).toEqual(["first"]);
  });
});

test.runIf(IS_FULL)(
  "a broker that was unreachable for long gets the current state, deletions included, in a few requests",
  async () => {
    const topics = ["kept", "returned", "remade", "added"];
    await Scenario.play({ topics, recreated: ["remade", "returned"] }, async (s) => {
      const controller = await s.controller();
      const [away, other] = s.others(controller);
      for (const name of ["kept", "returned", "remade", "gone"]) {
        await create(s, name, [other, away]);
        expect(await s.write(other, name, ["old"])).toBe(NONE);
      }
      const before = controlRequestsAt(s, away);
      s.world.net.partition([s.cluster.node(controller)], [s.cluster.node(away)]);

      for (let round = 0; round < 20; round++) {
        await create(s, `brief-${round}`, [other, away]);
        await move(s, `brief-${round}`, [other]);
        expect(await deleteAll(s, [`brief-${round}`], 3000)).toEqual([NONE]);
      }
      for (const name of ["returned", "remade", "gone"]) await move(s, name, [other]);
      await move(s, "returned", [other, away]);
      expect(await deleteAll(s, ["remade", "gone"], 3000)).toEqual([NONE, NONE]);
      for (const name of ["remade", "added"]) {
        await create(s, name, [other, away]);
        expect(await s.write(other, name, ["new"], { acks: 1 })).toBe(NONE);
      }

      s.world.net.heal();
      const isInSync = (name: string): boolean =>
        s.replica(away, name)?.log.endOffset === 1 && s.isr(name).length === 2;
      await s.until("its first backlog has arrived", () => s.replica(away, "added") !== undefined);
      expect(controlRequestsAt(s, away) - before).toBeGreaterThan(QUEUED_REQUESTS_MAX);
      expect(controlRequestsAt(s, away) - before).toBeLessThanOrEqual(QUEUED_REQUESTS_MAX + 6);
      await s.until("it is in sync", () => topics.every(isInSync));
      const described = await s.world.settle(s.client.describe(away, null));
      expect(described.topics.map(({ name }) => String(name)).toSorted()).toEqual(topics.toSorted());
      const logs = partitionDirectories(filesOfNode(s.cluster.node(away))).filter((name) => !name.endsWith("-delete"));
      expect(logs.toSorted()).toEqual(topics.map((name) => `${name}-0`).toSorted());
      expect(Object.fromEntries(await s.finish())).toEqual({
        "kept-0": ["old"],
        "returned-0": ["old"],
        "remade-0": ["new"],
        "added-0": ["new"],
      });
    });
  },
);

test("topics can be created again as soon as DeleteTopics has responded, also automatically through another broker", async () => {
  const topics = ["asked", "automatic"];
  await Scenario.play({ topics, recreated: topics, settings: ["auto.create.topics.enable=true"] }, async (s) => {
    const controller = await s.controller();
    const [slow, other] = s.others(controller);
    s.cluster.node(slow).disk.options.latencyMs = [20, 50];
    for (const name of topics) {
      await create(s, name, [other, slow]);
      expect(await s.write(other, name, ["old"])).toBe(NONE);
    }
    s.world.net.clog(s.cluster.node(controller), s.cluster.node(slow), 1000);
    expect(await deleteAll(s, topics, 10_000)).toEqual([NONE, NONE]);

    const asked = { name: "asked", numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] };
    const automatic = { topics: [{ name: "automatic" }], allowAutoTopicCreation: true };
    const [created, described] = await s.world.settle(
      Promise.all([
        s.client.send(controller, createTopics, 4, { topics: [asked], timeoutMs: 3000 }),
        s.client.send(slow, metadata, 7, automatic),
      ]),
    );
    expect([created.topics[0]?.errorCode, described.topics[0]?.errorCode]).toEqual([NONE, LEADER_NOT_AVAILABLE]);
    for (const name of topics) {
      await s.until("it has a leader", () => s.leader(name) !== undefined);
      expect(await s.write(must(s.leader(name), "leader"), name, ["new"])).toBe(NONE);
    }
    expect(Object.fromEntries(await s.finish())).toEqual({ "asked-0": ["new"], "automatic-0": ["new"] });
  });
});

test.runIf(IS_FULL)(
  "DeleteTopics times out while a registered broker is unresponsive, but does not wait for one that is down",
  async () => {
    await Scenario.play({ topics: [] }, async (s) => {
      const controller = await s.controller();
      const [away] = s.others(controller);
      for (const name of ["slow", "blocked"]) await create(s, name, [controller, away]);
      s.cluster.node(away).pause();
      expect(await deleteAll(s, ["slow"], 500)).toEqual([REQUEST_TIMED_OUT]);
      s.cluster.node(away).resume();
      await s.stop(away);
      expect(await deleteAll(s, ["blocked"], 1000)).toEqual([NONE]);
      s.start(away);
      await s.until("both are deleted", () => s.logLines("Deleted topic").length === 2);
      await s.finish();
    });
  },
);

test.runIf(IS_FULL)(
  "a deletion just after a move, or across the restart of a broker that has done its part, logs no error",
  async () => {
    await Scenario.play({ topics: [] }, async (s) => {
      const controller = await s.controller();
      const [slow, other] = s.others(controller);
      const assignments = [
        [controller, slow],
        [controller, slow],
      ];
      await s.world.settle(ensureTopic(s.client, { name: "moved", partitions: 2, replicas: 2, assignments }));
      s.world.net.clog(s.cluster.node(controller), s.cluster.node(slow), 1000);
      await move(s, "moved", [controller]);
      expect(await deleteAll(s, ["moved"], 3000)).toEqual([NONE]);

      await create(s, "waiting", [other, slow]);
      await s.stop(slow);
      expect(await deleteAll(s, ["waiting"], 3000)).toEqual([NONE]);
      await s.run(500);
      await s.stop(other);
      for (const broker of [other, slow]) s.start(broker);
      await s.until("both are deleted", () => s.logLines("Deleted topic").length === 2);
      await s.finish();
      expect(s.logLines("Failed to change replica state")).toEqual([]);
    });
  },
);
