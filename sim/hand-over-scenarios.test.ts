import { expect, test } from "vitest";
import { IS_FULL } from "../test/support/harness/iterations.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { TransactionCluster } from "../test/support/simulated/transaction-cluster.ts";
import { Scenario } from "./kafka/scenario.ts";

const { NONE } = ErrorCode;
const MIN_2 = { "min.insync.replicas": "2" };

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
    await s.topic("lenient");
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
    expect([s.leader("t"), s.isr("t")]).toEqual([1, [1, 2, 3]]);
    s.kill(1);
    await s.until("a follower leads", () => s.leader("t") === 2, 8000);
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
