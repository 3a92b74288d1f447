import { expect, test } from "vitest";
import { withZooKeeper } from "../src/cli/kafka/with-zookeeper.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { alterPartitionReassignments } from "../src/kafka/protocol/messages/alter-partition-reassignments.ts";
import { electLeaders } from "../src/kafka/protocol/messages/elect-leaders.ts";
import { encodeMove } from "../src/kafka/znodes/moves.ts";
import { partitionSetOf } from "../src/kafka/znodes/partition-set.ts";
import { paths } from "../src/kafka/znodes/paths.ts";
import { create, exists, remove, sendOne, setData, ZkCode, type ZkRequest } from "../src/kafka/znodes/requests.ts";
import { ZooKeeperSession } from "../src/kafka/znodes/zookeeper-session.ts";
import { BROKER_PORT } from "./kafka/cluster-world.ts";
import { Scenario, type ScenarioOptions } from "./kafka/scenario.ts";

const { NONE, NOT_LEADER_OR_FOLLOWER, PREFERRED_LEADER_NOT_AVAILABLE } = ErrorCode;
/** It has no replica, so that slow replicas do not delay its requests. */
const CONTROLLER = 4;
const ACKS_1 = { acks: 1 } as const;

/** By default, broker 1 leads t-0, and brokers 2 and 3 follow. */
function play(
  script: (s: Scenario) => Promise<void>,
  options: Partial<ScenarioOptions> = {},
  replicas = [1, 2, 3],
): Promise<void> {
  return Scenario.play({ shipped: true, brokers: 4, controller: CONTROLLER, topics: ["t"], ...options }, async (s) => {
    await s.topic("t", { assignments: [replicas] });
    await script(s);
  });
}

/** Writes to broker 1 every 10 ms. Its followers get the records up to 150 ms late. */
async function startLoad(s: Scenario) {
  const { world, cluster } = s;
  const client = s.newClient();
  const acknowledged: string[] = [];
  let waitMsMax = 0;
  let isStopped = false;
  const write = async (value: string) => {
    const fromMs = world.nowMs;
    if ((await s.writing(1, "t", [value], { ...ACKS_1, client })) === NONE) acknowledged.push(value);
    waitMsMax = Math.max(waitMsMax, world.nowMs - fromMs);
  };
  const stalled = new Set<number>();
  const next = (n: number) => {
    if (isStopped) return;
    void write(`v${n}`);
    for (const id of [2, 3])
      if (stalled.has(id) || n % 16 === 0) world.net.clog(cluster.node(1), cluster.node(id), 150);
    world.after(10, () => next(n + 1));
  };
  next(0);
  await s.run(1060);
  return {
    /** From now on, these followers get nothing. */
    async stall(...ids: number[]) {
      for (const id of ids) stalled.add(id);
      await s.run(320);
    },
    async finish() {
      await s.run(300);
      isStopped = true;
      const stored = new Set((await s.finish()).get("t-0"));
      expect(acknowledged.length).toBeGreaterThan(50);
      return { lost: acknowledged.filter((value) => !stored.has(value)).length, waitMsMax };
    },
  };
}

async function reassign(s: Scenario, replicas: readonly number[] | null): Promise<void> {
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, replicas }] }];
  const response = await s.world.settle(
    s.client.send(CONTROLLER, alterPartitionReassignments, 0, { timeoutMs: 3000, topics }),
  );
  expect(response.responses[0]?.partitions[0]?.errorCode).toBe(NONE);
}

async function elect(s: Scenario) {
  const request = { electionType: 0, topicPartitions: [{ topic: "t", partitions: [0] }], timeoutMs: 3000 };
  const response = await s.world.settle(s.client.send(CONTROLLER, electLeaders, 2, request));
  return response.replicaElectionResults[0]!.partitionResult[0]!;
}

async function zookeeper(s: Scenario, request: ZkRequest) {
  const reply = await s.world.settle(
    withZooKeeper(`${s.cluster.members[0]!.name}:2181`, 10_000, s.client.host, (client) =>
      new ZooKeeperSession(client).run(sendOne(request)),
    ),
  );
  expect(reply.code).toBe(ZkCode.OK);
  return reply;
}

async function electByZnode(s: Scenario): Promise<void> {
  const data = Buffer.from(JSON.stringify({ version: 1, partitions: [{ topic: "t", partition: 0 }] }));
  await zookeeper(s, create(paths.preferredElection, data));
}

async function movesZnode(s: Scenario): Promise<string> {
  return paths.moves(1, (await zookeeper(s, exists(paths.broker(1)))).stat!.czxid);
}

/** Broker 1 then looks like Apache's to the controller, and hears of no move. */
async function removeMovesZnode(s: Scenario): Promise<void> {
  await zookeeper(s, remove(await movesZnode(s)));
}

/** Returns how long it took until the successor led. */
async function timeMove(s: Scenario, successor: number, begin: () => unknown): Promise<number> {
  const fromMs = s.world.nowMs;
  await begin();
  await s.world.run({ until: () => s.leader("t") === successor, withinMs: 10_000 });
  return s.world.nowMs - fromMs;
}

const stop = (s: Scenario): unknown => s.cluster.terminate(1);
const REBALANCES = ["auto.leader.rebalance.enable=true", "leader.imbalance.check.interval.seconds=1"];

test.each([
  { kind: "a clean stop", move: stop },
  { kind: "a preferred election", move: (s) => reassign(s, [2, 1, 3]).then(() => elect(s)) },
  { kind: "an election through the znode", move: (s) => reassign(s, [2, 1, 3]).then(() => electByZnode(s)) },
  { kind: "the automatic rebalance", move: (s) => reassign(s, [2, 1, 3]), settings: REBALANCES },
  { kind: "a reassignment", move: (s) => reassign(s, [2, 3]) },
  { kind: "a clean stop that no controller announces", move: (s) => removeMovesZnode(s).then(() => stop(s)) },
  {
    kind: "a move without fast failover",
    move: (s) => reassign(s, [2, 3]),
    settings: ["odradek.fast.failover.enable=false"],
  },
] satisfies { kind: string; move: (s: Scenario) => unknown; settings?: string[] }[])(
  "$kind loses no acks=1 record, although the followers lag",
  ({ move, settings = [] }) =>
    play(
      async (s) => {
        const load = await startLoad(s);
        await timeMove(s, 2, () => move(s));
        const { lost, waitMsMax } = await load.finish();
        expect(lost).toBe(0);
        expect(waitMsMax).toBeLessThan(500);
        expect(s.logLines("Followers lack acks=1 records of partitions whose leader is to move")).toEqual([]);
      },
      { settings },
    ),
);

test("a cancelled reassignment loses no acks=1 record of a new replica that leads", () =>
  play(
    async (s) => {
      // It keeps the reassignment from ending.
      s.cluster.node(5).pause();
      await reassign(s, [1, 5]);
      await s.until("broker 1 is in sync", () => s.isr("t").includes(1));
      await timeMove(s, 1, () => elect(s));
      await s.run(10_000);
      const load = await startLoad(s);
      await timeMove(s, 2, () => reassign(s, null));
      expect((await load.finish()).lost).toBe(0);
    },
    { brokers: 5 },
    [2, 3],
  ));

test.each([
  { kind: "a clean stop", move: stop },
  { kind: "a reassignment", move: (s: Scenario) => reassign(s, [2, 3]) },
])("$kind passes over a follower that does not catch up", ({ move }) =>
  play(async (s) => {
    const load = await startLoad(s);
    await load.stall(2);
    expect(await timeMove(s, 3, () => move(s))).toBeLessThan(1200);
    expect((await load.finish()).lost).toBe(0);
  }),
);

test("a clean stop goes ahead after a second if no follower catches up, and says so", () =>
  play(async (s) => {
    const load = await startLoad(s);
    await load.stall(2, 3);
    expect(await timeMove(s, 2, () => stop(s))).toBeLessThan(1200);
    const lines = s.logLines("Followers lack acks=1 records of partitions whose leader is to move");
    expect(lines.map(({ fields }) => fields["followers"])).toEqual([[2, 3]]);
    expect((await load.finish()).lost).toBeGreaterThan(0);
  }));

test("an election is refused while the preferred replica does not catch up, and the leader goes on", () =>
  play(async (s) => {
    await reassign(s, [2, 1, 3]);
    const load = await startLoad(s);
    await load.stall(2);
    const { errorCode, errorMessage } = await elect(s);
    expect([errorCode, s.leader("t")]).toEqual([PREFERRED_LEADER_NOT_AVAILABLE, 1]);
    expect(errorMessage).toContain("try again when it has caught up");
    await s.run(1000);
    const { lost, waitMsMax } = await load.finish();
    expect(lost).toBe(0);
    expect(waitMsMax).toBeLessThan(1100);
  }));

test("another follower that does not catch up delays an election by a second", () =>
  play(async (s) => {
    await reassign(s, [2, 1, 3]);
    const load = await startLoad(s);
    await load.stall(3);
    expect(await timeMove(s, 2, () => elect(s))).toBeLessThan(1200);
    expect((await load.finish()).lost).toBe(0);
  }));

test.each([
  { leader: "does not answer", msMax: 2300, warnings: 1, arrange: (s: Scenario): unknown => s.cluster.node(1).pause() },
  { leader: "takes no part", msMax: 100, warnings: 0, arrange: removeMovesZnode },
  { leader: "has no acks=1 records", msMax: 100, warnings: 0, arrange: (s: Scenario) => s.cluster.node(3).pause() },
])("a leader that $leader is moved within $msMax ms", ({ msMax, warnings, arrange }) =>
  play(async (s) => {
    await reassign(s, [2, 1, 3]);
    await arrange(s);
    expect(await timeMove(s, 2, () => electByZnode(s))).toBeLessThan(msMax);
    expect(s.logLines("Moving leaders that do not answer; their last acks=1 records may be lost")).toHaveLength(
      warnings,
    );
    await s.finish();
  }),
);

test("a leader that is never moved after all holds only that partition, and only for 10 s", () =>
  play(
    async (s) => {
      await s.topic("other");
      await s.write(1, "t", ["first"], ACKS_1);
      await s.run(600);
      const partitions = partitionSetOf([{ topic: "t", partition: 0 }]);
      await zookeeper(s, setData(await movesZnode(s), encodeMove({ kind: "request", partitions, isPreferred: true })));
      const waitMs = async (topic: string) => {
        const fromMs = s.world.nowMs;
        s.world.net.clog(s.cluster.node(1), s.cluster.node(2), 500);
        expect(await s.write(1, topic, ["a"], ACKS_1)).toBe(NONE);
        return s.world.nowMs - fromMs;
      };
      await s.run(9000);
      expect(await waitMs("other")).toBeLessThan(100);
      expect(await waitMs("t")).toBeGreaterThan(400);
      await s.run(600);
      expect(await waitMs("t")).toBeLessThan(100);
      await s.finish();
    },
    { topics: ["t", "other"] },
  ));

test("a leader that the controller cannot tell of its successor finds out when its hold ends", () =>
  play(
    async (s) => {
      await reassign(s, [2, 1, 3]);
      await s.run(100);
      s.world.net.drop([s.cluster.node(CONTROLLER)], s.cluster.node(1), BROKER_PORT);
      await timeMove(s, 2, () => electByZnode(s));
      await s.run(9000);
      expect(await s.write(1, "t", ["a"], ACKS_1)).toBe(NOT_LEADER_OR_FOLLOWER);
      await s.finish();
    },
    { settings: ["odradek.fast.failover.enable=false"] },
  ));
