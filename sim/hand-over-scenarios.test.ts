import { expect, test } from "vitest";
import { IS_FULL } from "../test/support/harness/iterations.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { TransactionCluster } from "../test/support/simulated/transaction-cluster.ts";
import { BROKER_PORT } from "./kafka/cluster-world.ts";
import { Scenario } from "./kafka/scenario.ts";

const { NONE, NOT_LEADER_OR_FOLLOWER } = ErrorCode;
const MIN_2 = { "min.insync.replicas": "2" };
/** A cut link is reported after 1.8 s, and acted on 400 ms later. */
const QUICK = { shipped: true, controller: 3, settings: ["zookeeper.session.timeout.ms=2400"] };

/** Writes with acks=1 to the leader of each topic, and returns what each has acknowledged. */
async function writeFor(s: Scenario, ms: number, topics: string[]): Promise<Map<string, string[]>> {
  const acknowledged = new Map(topics.map((topic) => [`${topic}-0`, [] as string[]]));
  for (let n = 0; n < ms / 500; n++) {
    for (const topic of topics)
      if ((await s.write(s.leader(topic) ?? 1, topic, [`v${n}`], { acks: 1 })) === NONE)
        acknowledged.get(`${topic}-0`)!.push(`v${n}`);
    await s.run(500);
  }
  return acknowledged;
}

function cut({ world, cluster }: Scenario, one: number, others: readonly number[]): void {
  world.net.partition(
    [cluster.node(one)],
    others.map((id) => cluster.node(id)),
  );
}

/** Starts an acks=1 write at broker 1 every `everyMs`, until the returned function has checked that none is lost. */
function keepWriting(s: Scenario, topic: string, everyMs: number) {
  const client = s.newClient();
  const acknowledged: string[] = [];
  const waitsMs: number[] = [];
  let isStopped = false;
  const write = async (value: string) => {
    const fromMs = s.world.nowMs;
    if ((await s.writing(1, topic, [value], { acks: 1, client })) === NONE) acknowledged.push(value);
    waitsMs.push(s.world.nowMs - fromMs);
  };
  const next = (n: number) => {
    if (isStopped) return;
    void write(`v${n}`);
    s.world.after(everyMs, () => next(n + 1));
  };
  next(0);
  return async () => {
    isStopped = true;
    const stored = (await s.finish()).get(`${topic}-0`)!;
    expect(acknowledged.filter((value) => !stored.includes(value))).toEqual([]);
    return { count: acknowledged.length, waitMsMax: Math.max(...waitsMs) };
  };
}

function untilElectionBegins(s: Scenario): Promise<void> {
  const until = () => s.logLines("Moving leaders away from demoted brokers").length > 0;
  return s.world.run({ until, withinMs: 10_000 });
}

test("a cut-off leader stays for its acks=1 records although acks=all writes wait, and hands over what has none", () =>
  Scenario.play({ ...QUICK, topics: ["mixed", "safe"] }, async (s) => {
    for (const name of ["mixed", "safe"]) await s.topic(name, { settings: MIN_2 });
    const finish = keepWriting(s, "mixed", 100);
    await s.run(300);
    cut(s, 1, [2, 3]);
    for (const name of ["mixed", "safe"]) void s.writing(1, name, ["waits"], { client: s.newClient() });
    await s.run(3000);
    const leaders = [s.leader("mixed"), s.leader("safe")];
    const { count, waitMsMax } = await finish();
    expect(leaders).toEqual([1, 3]);
    expect(count).toBeGreaterThan(30);
    expect(waitMsMax).toBeLessThan(100);
  }));

// With 10 ms each way, the controller's read of the report is served after 30 ms, and its write is sent within 55 ms.
test.each([
  { pausedAfterMs: 35, code: NONE, leaders: [1] },
  ...(IS_FULL ? [{ pausedAfterMs: 5, code: NONE, leaders: [1] }] : []),
  // The successor depends on which follower has reported the cut first.
  { pausedAfterMs: 55, code: NOT_LEADER_OR_FOLLOWER, leaders: [2, 3] },
])(
  "an acks=1 write races an election whose controller pauses after $pausedAfterMs ms",
  ({ pausedAfterMs, code, leaders }) =>
    Scenario.play({ ...QUICK, topics: ["t"] }, async (s) => {
      await s.topic("t", { settings: MIN_2 });
      s.world.net.options.latencyMs = [10, 10];
      cut(s, 1, [2, 3]);
      await untilElectionBegins(s);
      await s.run(pausedAfterMs - 1);
      const written = s.writing(1, "t", ["a"], { acks: 1 });
      await s.run(1);
      s.cluster.node(3).pause();
      await s.run(700);
      s.cluster.node(3).resume();
      await s.run(700);
      expect(await s.world.settle(written)).toBe(code);
      expect(leaders).toContain(s.leader("t"));
      expect((await s.finish()).get("t-0")).toEqual(code === NONE ? ["a"] : []);
    }),
);

test.each(["requests", "replies"])(
  "a leader whose ZooKeeper %s are late acknowledges nothing that an election takes",
  (late) =>
    Scenario.play({ shipped: true, controller: 3, topics: ["t"] }, async (s) => {
      const [broker, member] = [s.cluster.node(1), s.cluster.members[0]!];
      await s.topic("t", { settings: MIN_2 });
      cut(s, 1, [2, 3]);
      // With late replies, the leader does not even know of its fault when it is replaced.
      await s.run(4400);
      if (late === "requests") s.world.net.clog(broker, member, 2200);
      else s.world.net.clog(member, broker, 2200);
      await untilElectionBegins(s);
      expect(await s.write(1, "t", ["a"], { acks: 1 })).toBe(NOT_LEADER_OR_FOLLOWER);
      expect((await s.finish()).get("t-0")).toEqual([]);
    }),
);

test("followers that are always a little behind catch up, and take over from a leader that cannot verify transactions", () =>
  Scenario.play({ ...QUICK, topics: ["t"] }, async (s) => {
    const { world, cluster } = s;
    await s.topic("t", { settings: MIN_2 });
    world.net.options.latencyMs = [20, 30];
    const finish = keepWriting(s, "t", 30);
    s.replica(1, "t")!.recordVerification();
    for (const id of [2, 3]) world.net.drop([cluster.node(1)], cluster.node(id), BROKER_PORT);
    await s.run(3500);
    const leader = s.leader("t");
    expect((await finish()).waitMsMax).toBeLessThan(2000);
    expect(leader).toBe(2);
  }));

test.runIf(IS_FULL)("a write that a hung disk completes after the hand-over is not acknowledged", () =>
  Scenario.play(
    { ...QUICK, settings: [...QUICK.settings, "log.flush.interval.messages=1"], topics: ["t"] },
    async (s) => {
      await s.topic("t", { settings: MIN_2 });
      const finish = keepWriting(s, "t", 100);
      await s.run(500);
      s.cluster.node(1).disk.hang({ of: ["write", "sync"], blocks: false });
      await s.world.run({ until: () => !s.replica(1, "t")!.isLeader, withinMs: 10_000 });
      s.cluster.node(1).disk.thaw();
      await s.run(1000);
      expect(s.leader("t")).toBe(2);
      expect((await finish()).count).toBeGreaterThan(3);
    },
  ),
);

test.runIf(IS_FULL)("the replicas learn of a hand-over although ZooKeeper's reply to the controller is lost", () =>
  Scenario.play({ shipped: true, controller: 3, topics: ["t"] }, async (s) => {
    await s.topic("t", { settings: MIN_2 });
    s.world.net.options.latencyMs = [10, 10];
    cut(s, 1, [2, 3]);
    await untilElectionBegins(s);
    await s.run(45);
    s.world.net.clog(s.cluster.members[0]!, s.cluster.node(3), 3500);
    await s.until("a follower leads", () => s.leader("t") !== 1 && s.leader("t") !== undefined, 6000);
    await s.finish();
  }),
);

test.runIf(IS_FULL).each([
  { zooKeeper: "runs", afterMs: 0, withinMs: 600 },
  { zooKeeper: "is down", afterMs: 0, withinMs: 7000 },
  { zooKeeper: "is down", afterMs: 7000, withinMs: 100 },
])(
  "a broker without followers takes its first acks=1 write after $afterMs ms, while ZooKeeper $zooKeeper",
  ({ zooKeeper, afterMs, withinMs }) =>
    Scenario.play({ shipped: true, topics: ["t"] }, async (s) => {
      await s.topic("t");
      for (const id of [2, 3]) s.cluster.node(id).pause();
      if (zooKeeper === "is down") s.cluster.members[0]!.kill();
      await s.run(afterMs);
      const fromMs = s.world.nowMs;
      const write = () => s.write(1, "t", ["a"], { acks: 1 });
      // A broker that finds itself isolated fails the writes that wait, and their producers try again.
      if ((await write()) !== NONE) expect(await write()).toBe(NONE);
      expect(s.world.nowMs - fromMs).toBeLessThan(withinMs);
    }),
);

test("one cut link moves the controller, but no leader, and loses nothing", () => {
  const topics = ["here", "there", "pair", "strict"];
  return Scenario.play({ shipped: true, topics }, async (s) => {
    const a = await s.controller();
    const [b, c] = s.others(a);
    await s.topic("here", { assignments: [[a, b, c]], settings: MIN_2 });
    await s.topic("there", { assignments: [[b, a, c]], settings: MIN_2 });
    await s.topic("pair", { assignments: [[b, a]] });
    await s.topic("strict", { assignments: [[b, a]], settings: MIN_2 });
    cut(s, a, [b]);
    const acknowledged = await writeFor(s, 7500, topics);
    expect(s.logLines("Elected as controller").at(-1)?.broker).toBe(c);
    expect(topics.map((topic) => s.leader(topic))).toEqual([a, b, b, b]);
    expect(topics.map((topic) => s.isr(topic))).toEqual([s.others(b), s.others(a), [b], s.others(c)]);
    expect(await s.finish()).toEqual(acknowledged);
  });
});

test("a leader that is cut from all brokers keeps its acks=1 records, and commits them without the controller", () =>
  Scenario.play({ shipped: true, topics: ["lenient", "strict", "idle"] }, async (s) => {
    await s.topic("lenient", { settings: { "min.insync.replicas": "1" } });
    await s.topic("strict", { settings: MIN_2 });
    await s.topic("idle", { settings: MIN_2 });
    cut(s, 1, [2, 3]);
    const acknowledged = await writeFor(s, 7500, ["lenient", "strict"]);
    expect([s.isr("lenient"), s.leader("strict"), s.leader("idle")]).toEqual([[1], 1, 2]);
    expect(await s.write(1, "lenient", ["all"])).toBe(NONE);
    const { topics } = await s.world.settle(s.client.describe(2, ["lenient"]));
    expect(topics[0]?.partitions[0]?.isrNodes).toEqual([1]);
    acknowledged.get("lenient-0")!.push("all");
    expect(await s.finish()).toEqual(acknowledged.set("idle-0", []));
  }));

test("two brokers that are cut from each other each go on alone", () =>
  Scenario.play({ shipped: true, brokers: 2, topics: ["one", "two"] }, async (s) => {
    await s.topic("one", { assignments: [[1, 2]] });
    await s.topic("two", { assignments: [[2, 1]] });
    cut(s, 1, [2]);
    const acknowledged = await writeFor(s, 7500, ["one", "two"]);
    expect([s.isr("one"), s.isr("two")]).toEqual([[1], [2]]);
    expect(await s.finish()).toEqual(acknowledged);
  }));

test("a full log directory moves only its own leaders, and only to directories with room", () => {
  const settings = ["odradek.disk.reserve.bytes=1000000"];
  return Scenario.play({ shipped: true, logDirectories: 2, settings, topics: ["full", "other"] }, async (s) => {
    for (const name of ["full", "other"]) await s.topic(name);
    for (const id of [1, 2]) s.cluster.node(id).disk.leaveFree(s.directoryOf(id, "full"), 900_000);
    await s.run(4000);
    expect([s.leader("full"), s.leader("other")]).toEqual([3, 1]);
    expect([await s.write(3, "full", ["a"]), await s.write(1, "other", ["a"])]).toEqual([NONE, NONE]);
  });
});

test("a transaction goes on when its coordinator is cut from its partition's leader", async () => {
  const cluster = await TransactionCluster.start(3, ["zookeeper.session.timeout.ms=2400"]);
  const { brokers } = cluster;
  const coordinator = cluster.leaderId("__transaction_state");
  const [leader, third] = brokers.ids.filter((id) => id !== coordinator) as [number, number];
  await cluster.createTopic("t", [leader, coordinator, third]);
  const producer = await cluster.init();
  brokers.world.net.partition([brokers.node(coordinator)], [brokers.node(leader)]);
  await brokers.world.run({ forMs: 4000 });
  await cluster.write(producer, "t", 0, "a");
  expect(await cluster.end(producer, true)).toBe("NONE");
  await cluster.until(() => cluster.state() === "CompleteCommit");
  expect([cluster.leaderId("t"), await cluster.read("t")]).toEqual([leader, ["a"]]);
});

test("a leader that is cut from all brokers does not shrink below the minimum, so that it can be replaced", () =>
  Scenario.play({ shipped: true, settings: ["replica.lag.time.max.ms=2000"], topics: ["t"] }, async (s) => {
    await s.topic("t", { settings: MIN_2 });
    cut(s, 1, [2, 3]);
    await writeFor(s, 12_000, ["t"]);
    // One follower may leave, if its lag runs out before the other's.
    const [leader, successor] = s.isr("t");
    expect([s.leader("t"), leader, successor]).toEqual([1, 1, expect.any(Number)]);
    s.kill(1);
    await s.until("a follower leads", () => s.leader("t") === successor, 8000);
  }));

test("a follower whose removal has not reached the controller does not take over from a leader with acks=1 records", () =>
  Scenario.play({ shipped: true, controller: 3, topics: ["t"] }, async (s) => {
    await s.topic("t", { settings: MIN_2 });
    cut(s, 1, [2]);
    const acknowledged = await writeFor(s, 4500, ["t"]);
    cut(s, 1, [3]);
    await s.run(8000);
    expect(s.leader("t")).toBe(3);
    expect(await s.finish()).toEqual(acknowledged);
  }));

test("a leader with acks=1 records keeps them although it pauses while the others report it", () =>
  Scenario.play({ shipped: true, topics: ["t"] }, async (s) => {
    await s.topic("t");
    cut(s, 1, [2, 3]);
    const acknowledged = await writeFor(s, 3500, ["t"]);
    s.cluster.node(1).pause();
    await s.run(3500);
    expect(await s.finish()).toEqual(acknowledged);
  }));

test.runIf(IS_FULL)("a successor leads although the controller cannot tell it", () =>
  Scenario.play({ shipped: true, controller: 3, topics: ["t"] }, async (s) => {
    await s.topic("t");
    cut(s, 1, [2, 3]);
    await s.run(2000);
    cut(s, 2, [3]);
    await s.run(7000);
    expect(await s.write(2, "t", ["a"])).toBe(NONE);
    const { topics } = await s.world.settle(s.client.describe(2, ["t"]));
    expect(topics[0]?.partitions[0]?.leaderId).toBe(2);
    expect((await s.finish()).get("t-0")).toEqual(["a"]);
  }),
);

test("both ends of a cut link go on when the third broker dies", () =>
  Scenario.play({ shipped: true, topics: ["one", "two"] }, async (s) => {
    await s.topic("one", { assignments: [[1, 3]] });
    await s.topic("two", { assignments: [[2, 3]] });
    cut(s, 1, [2]);
    await s.run(7000);
    s.kill(3);
    await s.run(2000);
    expect([await s.write(1, "one", ["a"]), await s.write(2, "two", ["a"])]).toEqual([NONE, NONE]);
  }));
