import { expect, test } from "vitest";
import { everyNth } from "../test/support/harness/iterations.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { Scenario } from "./kafka/scenario.ts";

const { NONE, NOT_LEADER_OR_FOLLOWER } = ErrorCode;
const ACKS_1 = { acks: 1, timeoutMs: 40_000 } as const;

/** Plays a script on a topic "t" that broker 1 leads, and whose first record all replicas have. */
function play(options: { controller?: number; replicas?: number[] }, script: (s: Scenario) => Promise<void>) {
  const { controller = 3, replicas = [1, 2, 3] } = options;
  return Scenario.play({ shipped: true, controller, topics: ["t"] }, async (s) => {
    await s.topic("t", { assignments: [replicas] });
    expect(await s.write(1, "t", ["before"])).toBe(NONE);
    await script(s);
  });
}

/** Sends a record to broker 1 while the nodes are paused. Returns its error code, and how long after the pause that came. */
async function writeDuringPause(s: Scenario, pauseMs: number, nodes = [s.cluster.node(1)]) {
  for (const node of nodes) node.pause();
  const writing = s.writing(1, "t", ["during"], ACKS_1);
  await s.run(pauseMs);
  for (const node of nodes) node.resume();
  return timed(s, writing);
}

async function timed(s: Scenario, writing: Promise<number | undefined>) {
  const { clock } = s.client.host;
  const startMs = clock.monotonicMs();
  const code = await s.world.settle(writing);
  return { code, seconds: Math.floor((clock.monotonicMs() - startMs) / 1000) };
}

const PAUSES = [
  { pauseMs: 25_000, controller: 1 },
  { pauseMs: 10_000, controller: 3 },
];

test.for(everyNth(2, PAUSES))(
  "a leader that was replaced in a pause refuses its backlog: %o",
  ({ pauseMs, controller }) =>
    play({ controller }, async (s) => {
      expect((await writeDuringPause(s, pauseMs)).code).toBe(NOT_LEADER_OR_FOLLOWER);
      expect((await s.finish()).get("t-0")).toEqual(["before"]);
    }),
);

test.for([5200, 5700, 6200])("a leader that wakes after %i ms, as its session ends, loses no record", (pauseMs) =>
  play({}, async (s) => {
    const acknowledged = (await writeDuringPause(s, pauseMs)).code === NONE ? ["before", "during"] : ["before"];
    for (let n = 0; n < 20; n++) {
      if ((await s.write(1, "t", [`after-${n}`], ACKS_1)) === NONE) acknowledged.push(`after-${n}`);
      await s.run(20);
    }
    expect((await s.finish()).get("t-0")).toEqual(expect.arrayContaining(acknowledged));
  }),
);

test("a replaced leader that wakes without ZooKeeper learns from the other brokers", () =>
  play({}, async (s) => {
    // A broker's first acks=1 writes would wait for the followers in any case.
    await s.write(1, "t", ["first"], ACKS_1);
    await s.run(600);
    s.world.net.partition([s.cluster.node(1)], s.cluster.members);
    expect((await writeDuringPause(s, 10_000)).code).toBe(NOT_LEADER_OR_FOLLOWER);
  }));

test("a single replica acknowledges at once after a pause", () =>
  play({ replicas: [1] }, async (s) => {
    expect(await writeDuringPause(s, 10_000)).toEqual({ code: NONE, seconds: 0 });
    expect((await s.finish()).get("t-0")).toEqual(["before", "during"]);
  }));

test("a whole cluster that wakes acknowledges at once", () =>
  play({}, async (s) => {
    const all = [...s.cluster.members, ...s.cluster.brokers];
    expect(await writeDuringPause(s, 25_000, all)).toEqual({ code: NONE, seconds: 0 });
  }));

test("without ZooKeeper, a woken leader needs only its followers, and waits 10 s at most for a dead one", () =>
  play({}, async (s) => {
    for (const member of s.cluster.members) member.kill();
    expect(await writeDuringPause(s, 10_000)).toEqual({ code: NONE, seconds: 0 });
    s.kill(2);
    expect(await writeDuringPause(s, 10_000)).toEqual({ code: NONE, seconds: 10 });
    expect(await timed(s, s.writing(1, "t", ["after"], ACKS_1))).toEqual({ code: NONE, seconds: 0 });
  }));

test("a leader whose wall clock alone shows a pause waits for a silent follower until ZooKeeper confirms it", () =>
  play({}, async (s) => {
    s.cluster.node(2).pause();
    s.cluster.node(1).clock.step(60_000);
    expect(await timed(s, s.writing(1, "t", ["a"], ACKS_1))).toEqual({ code: NONE, seconds: 2 });
  }));

test("a leadership that begins after the broker has registered again waits for no follower", () =>
  play({}, async (s) => {
    await writeDuringPause(s, 10_000);
    await s.run(1000);
    await s.topic("new");
    s.cutOff(1);
    expect(await timed(s, s.writing(1, "new", ["a"], ACKS_1))).toEqual({ code: NONE, seconds: 0 });
  }));

test("a short pause delays no write", () =>
  play({}, async (s) => {
    s.cluster.node(2).pause();
    expect(await writeDuringPause(s, 2000)).toEqual({ code: NONE, seconds: 0 });
  }));

test("no acks=1 record is lost when the woken broker gets its partition back", () => {
  const settings = ["auto.leader.rebalance.enable=true", "leader.imbalance.check.interval.seconds=5"];
  return Scenario.play({ shipped: true, controller: 3, settings, topics: ["t"] }, async (s) => {
    await s.topic("t");
    await writeDuringPause(s, 10_000);
    const acknowledged: string[] = [];
    for (let n = 0; n < 500 && s.replica(2, "t")?.isLeader === true; n++) {
      // The preferred replica is always a little behind.
      if (n % 3 === 0) s.world.net.clog(s.cluster.node(2), s.cluster.node(1), 100);
      if ((await s.write(2, "t", [`v${n}`], ACKS_1)) === NONE) acknowledged.push(`v${n}`);
      await s.run(35);
    }
    await s.until("broker 1 leads again", () => s.leader("t") === 1, 1000);
    expect(acknowledged.length).toBeGreaterThan(10);
    expect((await s.finish()).get("t-0")).toEqual(expect.arrayContaining(acknowledged));
  });
});

test("a broker that is cut off just after the automatic rebalance still takes acks=1 records for its other partitions", () => {
  const settings = ["auto.leader.rebalance.enable=true", "leader.imbalance.check.interval.seconds=5"];
  return Scenario.play({ shipped: true, controller: 3, settings, topics: ["t"] }, async (s) => {
    await s.topic("t");
    await s.topic("other", { assignments: [[2, 3, 1]] });
    await s.write(2, "other", ["first"], ACKS_1);
    await writeDuringPause(s, 10_000);
    await s.until("broker 1 leads again", () => s.leader("t") === 1, 20_000);
    s.cutOff(2);
    const { code, seconds } = await timed(s, s.writing(2, "other", ["a"], ACKS_1));
    expect(code).toBe(NONE);
    expect(seconds).toBeLessThanOrEqual(2);
  });
});
