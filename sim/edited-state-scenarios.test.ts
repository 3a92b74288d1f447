import { expect, test } from "vitest";
import { doctor } from "../src/cli/odradek/health/doctor.ts";
import { status } from "../src/cli/odradek/health/status.ts";
import { withZooKeeper } from "../src/cli/kafka/with-zookeeper.ts";
import { overviewOf } from "../src/console/routes/cluster/views.ts";
import { openContext } from "../src/console/server/context.ts";
import { topicSummaries } from "../src/console/views/topics.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { leaderAndIsr } from "../src/kafka/protocol/messages/leader-and-isr.ts";
import { updateMetadata } from "../src/kafka/protocol/messages/update-metadata.ts";
import { paths } from "../src/kafka/znodes/paths.ts";
import {
  getData,
  remove,
  sendOne,
  setData,
  ZkCode,
  type ZkReply,
  type ZkRequest,
} from "../src/kafka/znodes/requests.ts";
import { ZooKeeperSession } from "../src/kafka/znodes/zookeeper-session.ts";
import { must } from "../src/lib/assert.ts";
import { PrintedIo } from "../test/support/commands/admin-io.ts";
import { watched } from "../test/support/simulated/watched-console.ts";
import { consentToLoss } from "../test/support/simulated/consent.ts";
import { kafkaClient } from "./kafka/transaction-clients.ts";
import { Scenario } from "./kafka/scenario.ts";
import { recordsOf, storedLogs } from "./kafka/stored-logs.ts";
import { restoreDisk } from "./operators/disk-copy.ts";
import { filesOfNode } from "./stored-files.ts";

const { NONE } = ErrorCode;
const RENEWED = "Started a new leader epoch for a partition state that was edited in ZooKeeper";
const IGNORING = "Ignoring partition states that changed without a new leader epoch; clients may not be served";
const STATE = paths.partitionState("t", 0);

function zookeeper(s: Scenario, request: ZkRequest): Promise<ZkReply> {
  const connect = must(s.cluster.brokerProperties(s.cluster.node(1)).get("zookeeper.connect"), "the ensemble").value;
  return s.world.settle(
    withZooKeeper(connect, 10_000, s.client.host, (client) => new ZooKeeperSession(client).run(sendOne(request))),
  );
}

async function stored(s: Scenario) {
  return JSON.parse(String((await zookeeper(s, getData(STATE))).data));
}

/** With blanks and another order of the keys, as a person writes it. */
async function edit(s: Scenario, change: object): Promise<void> {
  const entries = Object.entries({ ...(await stored(s)), ...change }).toReversed();
  await zookeeper(s, setData(STATE, Buffer.from(JSON.stringify(Object.fromEntries(entries), null, 1))));
}

async function failOver(s: Scenario): Promise<void> {
  const before = s.logLines("Controller is ready").length;
  await zookeeper(s, remove(paths.controller));
  await s.until("a new controller is ready", () => s.logLines("Controller is ready").length > before);
}

async function restart(s: Scenario, broker: number): Promise<void> {
  await s.stop(broker);
  s.start(broker);
}

/** In place of `finish`, whose checks of the znodes' history reject the operator's own writes. */
async function expectOnReplicas(s: Scenario, replicas: readonly number[], values: readonly string[]): Promise<void> {
  for (const id of replicas) s.start(id);
  await s.convergence.agreed({ preferred: false });
  for (const id of replicas) {
    const log = must(storedLogs(filesOfNode(s.cluster.node(id))).get("t-0"), "log");
    expect([...recordsOf(log).values()]).toEqual(values);
  }
}

const FOLLOW_UPS = {
  "deletes /controller": failOver,
  "restarts the broker": (s: Scenario) => restart(s, 2),
};

const EDITS = [
  { isr: [2] },
  { isr: [2], leader_epoch: 0 },
  { isr: [2], leader_epoch: 40 },
  { isr: [2], controller_epoch: 40 },
  { isr: [2], leader: -1, leader_epoch: 0 },
];

test.each([
  ...EDITS.flatMap((change) => Object.keys(FOLLOW_UPS).map((followUp) => [change, followUp] as const)),
  [{ isr: [1] }, "deletes /controller"] as const,
])("the last in-sync replica is lost; the operator names the other with %j, and %s", (change, followUp) =>
  Scenario.play({ topics: ["t"], unclean: ["t"], controller: 3 }, async (s) => {
    await s.topic("t", { assignments: [[1, 2]] });
    expect(await s.write(1, "t", ["kept"])).toBe(NONE);
    await s.stop(2);
    expect(await s.write(1, "t", ["lost"])).toBe(NONE);
    await s.stop(1);
    s.start(2);
    await s.until("the replica knows that there is no leader", () => s.replica(2, "t")?.isRunning === true);
    const { leader_epoch: lastEpoch } = await stored(s);

    await edit(s, { leader: 2, ...change });
    await FOLLOW_UPS[followUp](s);
    await s.until("it leads alone", () => s.leader("t") === 2 && s.isr("t").length === 1, 5000);
    expect(s.replica(2, "t")?.leaderEpoch).toBeGreaterThan(lastEpoch);
    expect(await s.write(2, "t", ["next"])).toBe(NONE);
    await expectOnReplicas(s, [1, 2], ["kept", "next"]);
    expect(s.logLines(IGNORING)).toEqual([]);
  }),
);

const ANCESTRY = [STATE, paths.partition("t", 0), paths.partitions("t")];
const SET_ASIDE = "Set records aside; they are not served";

/** Removes the state and its ancestors up to `root`. */
async function deleteState(s: Scenario, root: string): Promise<void> {
  if (root !== STATE) await zookeeper(s, remove(paths.partitionLoss("t", 0)));
  for (const path of ANCESTRY.slice(0, ANCESTRY.indexOf(root) + 1))
    expect((await zookeeper(s, remove(path))).code).toBe(ZkCode.OK);
  await failOver(s);
}

test.each(ANCESTRY)("%s is deleted twice, and each time the replica that has stopped first returns alone", (root) =>
  Scenario.play({ topics: ["t"], controller: 3 }, async (s) => {
    await s.topic("t", { assignments: [[1, 2]] });
    await restart(s, 1);
    await s.until("both are in sync", () => s.isr("t").length === 2);
    expect(await s.write(s.leader("t"), "t", ["before"])).toBe(NONE);
    const kept = ["before"];
    for (const round of [1, 2]) {
      await s.stop(1);
      await s.until("the second replica leads alone", () => s.leader("t") === 2 && s.isr("t").length === 1);
      expect(await s.write(2, "t", [`late-${round}`])).toBe(NONE);
      const { endOffset: lastEnd } = must(s.replica(2, "t"), "replica").log;
      await s.stop(2);
      const { leader_epoch: lastEpoch } = await stored(s);
      await deleteState(s, root);

      s.start(1);
      await s.until("the first replica leads", () => s.replica(1, "t")?.isLeader === true);
      expect(s.replica(1, "t")?.leaderEpoch).toBeGreaterThan(lastEpoch);
      expect(s.replica(1, "t")?.log.endOffset).toBeGreaterThanOrEqual(lastEnd);
      expect(s.replica(1, "t")?.losses.last?.cause).toBe("deleted-state");
      kept.push(`after-${round}`);
      expect(await s.write(1, "t", kept.slice(-1))).toBe(NONE);
      await expectOnReplicas(s, [1, 2], kept);
      expect(s.logLines(SET_ASIDE, 2)).toHaveLength(round);
    }
  }),
);

test.each([
  ["stopped", [1, 2]],
  ["running", [1, 2]],
  ["stopped", [1]],
  ["running", [1]],
])("the state znode is deleted while the brokers are %s, and the replicas %j have every record", (brokers, replicas) =>
  Scenario.play({ topics: ["t"], controller: 3 }, async (s) => {
    await s.topic("t", { assignments: [replicas] });
    await restart(s, 1);
    await s.until(
      "all are in sync",
      () => s.replica(1, "t")?.isRunning === true && s.isr("t").length === replicas.length,
    );
    await s.until("there is a leader", () => s.leader("t") !== undefined);
    expect(await s.write(s.leader("t"), "t", ["before"])).toBe(NONE);
    const { leader_epoch: lastEpoch } = await stored(s);
    if (brokers === "stopped") for (const id of replicas) await s.stop(id);
    await deleteState(s, paths.partitions("t"));
    for (const id of replicas) s.start(id);
    const hasNewEpoch = (id: number): boolean => s.replica(id, "t")?.leaderEpoch > lastEpoch;
    await s.until("all are in sync", () => replicas.every(hasNewEpoch) && s.isr("t").length === replicas.length);
    expect(await s.write(s.leader("t"), "t", ["after"])).toBe(NONE);
    await expectOnReplicas(s, replicas, ["before", "after"]);
    expect(s.logLines(SET_ASIDE)).toEqual([]);
    // An only replica can lack nothing.
    expect(s.replica(1, "t")?.log.endOffset === 2).toBe(replicas.length === 1);
  }),
);

test("a replica that returns on an empty disk after the deletion does not displace the other's records", () =>
  Scenario.play({ topics: ["t"], controller: 3 }, async (s) => {
    await s.topic("t", { assignments: [[1, 2]] });
    expect(await s.write(1, "t", ["before"])).toBe(NONE);
    for (const id of [1, 2]) await s.stop(id);
    await deleteState(s, paths.partitions("t"));
    restoreDisk(s.cluster.node(1), []);
    s.start(1);
    await s.run(10_000);
    s.start(2);
    await s.run(10_000);
    expect(s.leader("t"), "the partition waits for consent").toBeUndefined();
    await s.world.settle(consentToLoss(kafkaClient(s.cluster, s.cluster.clients[0], "operator"), "t"));
    await s.until("both are in sync", () => s.isr("t").length === 2);
    await expectOnReplicas(s, [1, 2], ["before"]);
  }));

test.each([
  [{ leader: 2 }, 2],
  [{ leader: 3, isr: [1] }, 3],
  [{ isr: [1] }, 1],
])("a working partition is edited with %j, and /controller is deleted", (change, leader) =>
  Scenario.play({ topics: ["t"] }, async (s) => {
    await s.topic("t", { settings: { "min.insync.replicas": "1" } });
    expect(await s.write(1, "t", ["before"])).toBe(NONE);
    await edit(s, change);
    await failOver(s);
    await s.until("the new epoch has begun", () => s.replica(leader, "t")?.leaderEpoch === 1, 2000);
    expect(await s.write(leader, "t", ["after"])).toBe(NONE);
    await expectOnReplicas(s, [1, 2, 3], ["before", "after"]);
  }),
);

test("a leader without a replica is named as the cause", () =>
  Scenario.play({ topics: ["t"], controller: 3 }, async (s) => {
    await s.topic("t", { assignments: [[1, 2]] });
    await edit(s, { leader: 3, isr: [3] });
    await failOver(s);
    await s.until("a replica reports it", () => s.logLines(IGNORING).length > 0, 7000);
    expect(s.logLines(IGNORING)[0]?.fields.action).toContain("Broker 3 has no replica, so name one of 1, 2");
    const io = new PrintedIo(s.client.host);
    await s.world.settle(doctor({ dir: "/nowhere", timeout: 2000, bootstrap: s.cluster.node(3).name }, io));
    expect(io.stdout).toContain("whose leader is not a replica");
    expect(io.stdout).not.toContain("Wait for");
  }));

test("failovers without an edit change no state, and no broker complains", () =>
  Scenario.play({ topics: ["t"] }, async (s) => {
    await s.topic("t");
    await restart(s, 3);
    await s.until("all replicas are in sync", () => s.isr("t").length === 3);
    const before = await zookeeper(s, getData(STATE));
    for (let round = 0; round < 3; round++) await failOver(s);
    await s.run(10_000);
    expect((await zookeeper(s, getData(STATE))).stat).toEqual(before.stat);
    expect([...s.logLines(RENEWED), ...s.logLines(IGNORING)]).toEqual([]);
  }));

test("under a controller that starts no new epoch, the broker and the commands report the partition, until the advice is followed", () =>
  Scenario.play({ topics: ["t"], controller: 3 }, async (s) => {
    await s.topic("t", { assignments: [[1, 2]] });
    const run = async (command: typeof status) => {
      const io = new PrintedIo(s.client.host);
      const options = { dir: "/nowhere", timeout: 2000, bootstrap: s.cluster.node(3).name, json: true };
      return { code: await s.world.settle(command(options, io)), ...JSON.parse(io.stdout) };
    };
    const context = openContext(s.client.host, { bootstrap: [{ host: s.cluster.node(3).name, port: 9092 }] });
    const offlineInConsole = async () => {
      const observed = await s.world.settle(watched(context, 6));
      const { topics } = await s.world.settle(topicSummaries(context.admin, () => Promise.resolve(observed.sample)));
      return [overviewOf(observed, []).offline, topics[0]?.offline];
    };
    expect(await run(status)).toMatchObject({ code: 0, offline: [] });

    // What Apache's controller sends after a failover. The ISR is full, so the metadata looks healthy.
    await edit(s, { leader: 2 });
    const header = { controllerId: 3, controllerEpoch: 1, brokerEpoch: -1, ungroupedPartitionStates: [] };
    const state = { partitionIndex: 0, controllerEpoch: 1, leader: 2, leaderEpoch: 0, zkVersion: 1 };
    const partitionStates = [{ ...state, isr: [1, 2], replicas: [1, 2], offlineReplicas: [] }];
    const topicStates = [{ topicName: "t", partitionStates }];
    const liveBrokers = s.cluster.brokerIds.map((id) => ({
      id,
      rack: null,
      endpoints: [{ host: s.cluster.node(id).name, port: 9092, listener: "PLAINTEXT", securityProtocol: 0 }],
    }));
    const controller = s.newClient();
    for (const id of [1, 2])
      await s.world.settle(controller.send(id, leaderAndIsr, 4, { ...header, topicStates, liveLeaders: [] }));
    for (const id of [1, 2, 3])
      await s.world.settle(controller.send(id, updateMetadata, 6, { ...header, topicStates, liveBrokers }));

    await s.until("the named leader reports it", () => s.logLines(IGNORING, 2).length > 0, 7000);
    expect(s.logLines(IGNORING, 2)[0]?.fields).toMatchObject({
      partitions: ["t-0"],
      action: "Set leader_epoch above 0 in each partition's state znode, and then delete /controller",
    });
    expect(await run(status)).toMatchObject({ code: 1, offline: ["t-0"], impact: { unavailable: ["t-0"] } });
    expect(await offlineInConsole()).toEqual([1, 1]);
    expect((await run(doctor)).findings).toContainEqual(
      expect.objectContaining({
        code: "unserved-partitions",
        fix: "The leader's log gives the cause, and what to do.",
      }),
    );

    // A leader in the first epoch may still be creating a large topic's logs, so a command gives it time.
    const patient = status(
      { dir: "/nowhere", timeout: 2000, bootstrap: s.cluster.node(3).name },
      new PrintedIo(s.client.host),
    );
    await s.run(3000);
    await edit(s, { leader_epoch: 1 });
    await failOver(s);
    expect(await s.world.settle(patient)).toBe(0);
    const ended = "No longer ignoring the controller's partition states";
    await s.until("the report ends", () => s.logLines(ended, 2).length === 1, 3000);
    expect(await s.write(2, "t", ["next"])).toBe(NONE);
    expect(await run(status)).toMatchObject({ code: 0, offline: [] });
    expect(await offlineInConsole()).toEqual([0, 0]);
    await s.world.settle(context.close());
  }));
