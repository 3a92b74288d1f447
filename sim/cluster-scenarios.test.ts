import { expect, test } from "vitest";
import { must } from "../src/lib/assert.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { everyNth, shortOrFull, IS_FULL } from "../test/support/harness/iterations.ts";
import { LOG_DIRECTORY } from "./kafka/cluster-world.ts";
import { IdempotentProducer } from "./kafka/producers.ts";
import { PartitionReader } from "./kafka/reader.ts";
import { Scenario } from "./kafka/scenario.ts";
import { removeTopic } from "./kafka/topic-churn.ts";

const { NONE, NOT_ENOUGH_REPLICAS, NOT_ENOUGH_REPLICAS_AFTER_APPEND, NOT_LEADER_OR_FOLLOWER } = ErrorCode;
const UNCLEAN = { "unclean.leader.election.enable": "true" };
const SAFE = { "min.insync.replicas": "2" };
const LENIENT = { "min.insync.replicas": "1" };

test("an isolated leader acknowledges no acks=all write, and truncates its unreplicated records when it rejoins", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await s.topic("t", { settings: SAFE });
    expect(await s.write(1, "t", ["both1", "both2"])).toBe(NONE);
    s.cutOff(1);
    expect(await s.write(1, "t", ["lost1"])).not.toBe(NONE);
    expect(await s.write(1, "t", ["lost2"], { acks: 1 })).toBe(NONE);
    await s.until("another leads", () => s.leader("t") !== 1);
    const next = must(s.leader("t"), "leader");
    expect(await s.write(next, "t", ["new1", "new2"])).toBe(NONE);
    expect(await s.write(1, "t", ["lost3"])).not.toBe(NONE);
    expect(s.replica(1, "t")?.isLeader).toBe(true);
    s.world.net.heal();
    await s.until("the old leader follows", () => s.replica(1, "t")?.isLeader === false);
    expect(await s.write(1, "t", ["refused"])).toBe(NOT_LEADER_OR_FOLLOWER);
    expect((await s.finish()).get("t-0")).toEqual(["both1", "both2", "new1", "new2"]);
    expect(s.logLines("Truncated follower log", 1)).not.toEqual([]);
  });
});

test("a leader that was paused past its session timeout acknowledges nothing when it resumes", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await s.topic("t", { settings: SAFE });
    expect(await s.write(1, "t", ["both"])).toBe(NONE);
    s.cluster.node(1).pause();
    const late = s.writing(1, "t", ["late"], { timeoutMs: 30_000 });
    await s.until("another leads", () => s.leader("t") !== 1);
    expect(await s.write(must(s.leader("t"), "leader"), "t", ["new"])).toBe(NONE);
    s.cluster.node(1).resume();
    expect(await s.world.settle(late)).not.toBe(NONE);
    await s.until("it follows", () => s.replica(1, "t")?.isLeader === false);
    expect((await s.finish()).get("t-0")).toEqual(["both", "new"]);
  });
});

test("logs that diverged over several epochs are truncated to their common prefix, in several OffsetsForLeaderEpoch rounds", async () => {
  await Scenario.play({ topics: ["t"], unclean: ["t"], settings: ["replica.lag.time.max.ms=60000"] }, async (s) => {
    const { net } = s.world;
    // The controller is the second leader, so it learns of its own election while the third broker is cut off from it.
    const second = await s.controller();
    const [first, third] = s.others(second);
    await s.topic("t", { assignments: [[first, second, third]], settings: UNCLEAN });
    expect(await s.write(first, "t", ["all"])).toBe(NONE);
    net.partition([s.cluster.node(second)], [s.cluster.node(third)]);
    s.kill(first);
    await s.until("the second leads", () => s.leader("t") === second);
    expect(await s.write(second, "t", ["second"], { acks: 1 })).toBe(NONE);
    s.kill(second);
    await s.until("the third leads", () => s.leader("t") === third);
    expect(await s.write(third, "t", ["third"], { acks: 1 })).toBe(NONE);
    s.kill(third);
    await s.run(6000);
    s.start(third);
    await s.until("the third leads again", () => s.leader("t") === third);
    expect(await s.write(third, "t", ["third-again"], { acks: 1 })).toBe(NONE);
    s.kill(third);
    await s.run(6000);
    net.heal();
    s.start(second);
    await s.until("the second leads uncleanly", () => s.leader("t") === second);
    expect(await s.write(second, "t", ["second-again"], { acks: 1 })).toBe(NONE);
    s.start(third);
    s.start(first);
    expect((await s.finish()).get("t-0")).toEqual(["all", "second", "second-again"]);
    expect(s.logLines("Requesting the end offset of an older leader epoch", third)).not.toEqual([]);
  });
});

test("after an unclean election, the old leader's longer log is truncated to match", async () => {
  await Scenario.play({ topics: ["t"], unclean: ["t"] }, async (s) => {
    await s.topic("t", { settings: { ...UNCLEAN, ...LENIENT } });
    expect(await s.write(1, "t", ["all"])).toBe(NONE);
    s.kill(2);
    s.kill(3);
    await s.until("broker 1 is in sync alone", () => s.isr("t").join() === "1");
    expect(await s.write(1, "t", ["a", "b", "c"])).toBe(NONE);
    s.kill(1);
    await s.run(6000);
    s.start(2);
    await s.until("broker 2 leads", () => s.leader("t") === 2);
    expect(await s.write(2, "t", ["other"])).toBe(NONE);
    s.start(1);
    s.start(3);
    expect((await s.finish()).get("t-0")).toEqual(["all", "other"]);
  });
});

test("after an unclean election back to the longer log, the shorter one is truncated to the start of its own epoch", async () => {
  await Scenario.play({ topics: ["t"], unclean: ["t"], settings: ["replica.lag.time.max.ms=60000"] }, async (s) => {
    await s.topic("t", { assignments: [[1, 2]], settings: UNCLEAN });
    expect(await s.write(1, "t", ["all"])).toBe(NONE);
    s.world.net.partition([s.cluster.node(1)], [s.cluster.node(2)]);
    expect(await s.write(1, "t", ["a", "b", "c"], { acks: 1 })).toBe(NONE);
    s.kill(1);
    await s.until("broker 2 leads", () => s.leader("t") === 2);
    expect(await s.write(2, "t", ["x"], { acks: 1 })).toBe(NONE);
    s.kill(2);
    await s.run(6000);
    s.world.net.heal();
    s.start(1);
    await s.until("broker 1 leads uncleanly", () => s.leader("t") === 1);
    expect(await s.write(1, "t", ["d"], { acks: 1 })).toBe(NONE);
    s.start(2);
    expect((await s.finish()).get("t-0")).toEqual(["all", "a", "b", "c", "d"]);
  });
});

test("without unclean elections, a partition stays offline until its last in-sync replica returns, and loses nothing", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await s.topic("t", { settings: LENIENT });
    s.kill(2);
    s.kill(3);
    await s.until("broker 1 is in sync alone", () => s.isr("t").join() === "1");
    expect(await s.write(1, "t", ["a", "b"])).toBe(NONE);
    s.kill(1);
    await s.run(6000);
    s.start(2);
    s.start(3);
    await s.run(10_000);
    expect(s.leader("t")).toBeUndefined();
    s.start(1);
    await s.until("broker 1 leads", () => s.leader("t") === 1);
    expect((await s.finish()).get("t-0")).toEqual(["a", "b"]);
  });
});

test("a follower that was down while the leader's log start passed its log end restarts from the new log start", async () => {
  await Scenario.play({ topics: ["t"], settings: ["log.retention.check.interval.ms=500"] }, async (s) => {
    await s.topic("t", { settings: { "retention.bytes": "3000", "segment.bytes": "1024" } });
    expect(await s.write(1, "t", ["first"])).toBe(NONE);
    s.kill(3);
    const filling = (index: number): string => `v${index}.`.padEnd(200, "x");
    expect(
      await s.write(
        1,
        "t",
        Array.from({ length: 60 }, (_, index) => filling(index)),
      ),
    ).toBe(NONE);
    await s.until("old segments are gone", () => (s.replica(1, "t")?.log.startOffset ?? 0) > 10);
    s.start(3);
    await s.until("all are in sync", () => s.isr("t").join() === "1,2,3");
    expect(s.logLines("Fetch offset out of range", 3)).not.toEqual([]);
    await s.finish();
  });
});

/**
 * A follower gets two records in one fetch response, truncates the second, and later leads. Its tail cache must not hide
 * the first record from readers.
 */
test("a follower that truncates part of one fetch response serves the rest of it when it leads", async () => {
  await Scenario.play({ topics: ["t"], settings: ["replica.lag.time.max.ms=60000"] }, async (s) => {
    const [first, next, late] = [1, 2, 3];
    await s.topic("t");
    // A follower caches its batches only while somebody reads them.
    const limits = { offset: 0, maxOffset: 1, maxBytes: 1000, minOneMessage: true };
    await s.world.settle(s.replica(late, "t")!.log.read(limits));
    expect(await s.write(first, "t", ["all"])).toBe(NONE);
    s.cluster.node(late).pause();
    // "one" completes the paused follower's pending fetch, so "two" and "dropped" arrive together.
    expect(await s.write(first, "t", ["one", "two"], { acks: 1 })).toBe(NONE);
    await s.until("the next leader has both", () => s.replica(next, "t")?.log.endOffset === 3);
    s.world.net.partition([s.cluster.node(first)], [s.cluster.node(next)]);
    expect(await s.write(first, "t", ["dropped"], { acks: 1 })).toBe(NONE);
    s.cluster.node(late).resume();
    await s.until("the late one has all", () => s.replica(late, "t")?.log.endOffset === 4);
    s.kill(first);
    await s.until("it has truncated its log", () => s.logLines("Truncated follower log", late).length > 0);
    expect(await s.write(next, "t", ["new"])).toBe(NONE);
    s.kill(next);
    await s.until("the late one leads", () => s.leader("t") === late);
    const reader = new PartitionReader(s.newClient(), {
      topic: "t",
      partition: 0,
      retained: false,
      mayBeTruncated: false,
      maxWaitMs: 100,
      maxBytes: 1_000_000,
    });
    reader.start();
    await s.until("all is read", () => reader.position === 4);
    await s.world.settle(reader.stop());
    expect([...reader.seen.values()]).toEqual(["all", "one", "two", "new"]);
    expect((await s.finish()).get("t-0")).toEqual(["all", "one", "two", "new"]);
  });
});

test.runIf(IS_FULL)(
  "an ISR change whose response is lost in a controller crash is retried with the next controller",
  async () => {
    await Scenario.play({ topics: ["t"], members: 3 }, async (s) => {
      const controller = await s.controller();
      const [leader, follower] = s.others(controller);
      await s.topic("t", { assignments: [[leader, follower, controller]] });
      const loseFollower = async (value: string): Promise<void> => {
        s.world.net.partition([s.cluster.node(follower)], [s.cluster.node(leader)]);
        expect(await s.write(leader, "t", [value], { acks: 1 })).toBe(NONE);
      };
      await loseFollower("first");
      await s.until("the follower is out", () => s.isr("t").length === 2);
      s.world.net.heal();
      await s.until("the follower is back", () => s.isr("t").length === 3);
      const written = s.logLines("Altered ISRs", controller).length;
      await loseFollower("second");
      s.world.net.clog(s.cluster.node(controller), s.cluster.node(leader), 60_000);
      await s.until(
        "the controller has written the ISR",
        () => s.logLines("Altered ISRs", controller).length > written,
      );
      expect(s.isr("t").length).toBe(3);
      s.kill(controller);
      await s.until("the next controller", () => s.logLines("Controller is ready").length > 1);
      // The next controller may be the follower that the leader cannot reach.
      s.world.net.heal();
      await s.until("the leader has its response", () => !s.isr("t").includes(controller));
      expect(await s.write(leader, "t", ["alone"])).toBe(NONE);
      expect((await s.finish()).get("t-0")).toEqual(["first", "second", "alone"]);
    });
  },
);

test("an ISR shrinks to one and recovers; below min.insync.replicas only acks=all writes are rejected", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await s.topic("t", { settings: SAFE });
    s.cluster.node(2).pause();
    const waiting = s.writing(1, "t", ["two-of-three"], { timeoutMs: 10_000 });
    await s.until("broker 2 is out", () => s.isr("t").join() === "1,3");
    expect(await s.world.settle(waiting)).toBe(NONE);
    s.cluster.node(3).pause();
    const after = s.writing(1, "t", ["one-of-three"], { timeoutMs: 10_000 });
    await s.until("broker 1 is left alone", () => s.isr("t").join() === "1");
    expect(await s.world.settle(after)).toBe(NOT_ENOUGH_REPLICAS_AFTER_APPEND);
    expect(await s.write(1, "t", ["refused"])).toBe(NOT_ENOUGH_REPLICAS);
    expect(await s.write(1, "t", ["to-the-leader"], { acks: 1 })).toBe(NONE);
    s.cluster.node(2).resume();
    s.cluster.node(3).resume();
    await s.until("all are in sync", () => s.isr("t").join() === "1,2,3");
    expect(await s.write(1, "t", ["to-all"])).toBe(NONE);
    expect((await s.finish()).get("t-0")).toEqual(["two-of-three", "one-of-three", "to-the-leader", "to-all"]);
  });
});

test.runIf(IS_FULL)("a rolling restart hands over leadership, and producers resume within a second", async () => {
  await Scenario.play({ topics: ["t"], members: 3 }, async (s) => {
    await s.topic("t", { partitions: 6, settings: SAFE });
    const producers = Array.from(
      { length: 6 },
      (_, partition) =>
        new IdempotentProducer(s.newClient(), {
          name: `p${partition}`,
          topic: "t",
          partition,
          window: 1,
          pauseMsMax: 40,
          valueBytesMax: 250,
          largeBytes: 0,
        }),
    );
    for (const producer of producers) producer.start();
    for (const broker of s.cluster.brokerIds) {
      await s.run(1000);
      await s.stop(broker);
      await s.run(500);
      s.start(broker);
      await s.until("all are in sync", () => producers.every((_, partition) => s.isr("t", partition).length === 3));
    }
    for (const producer of producers) {
      await s.world.settle(producer.stop());
      expect(producer.created).toBeGreaterThan(100);
      expect(
        [...producer.responseCounts.keys()].filter(
          (code) => code !== undefined && code !== NONE && code !== NOT_LEADER_OR_FOLLOWER,
        ),
      ).toEqual([]);
      expect(producer.longestGapMs).toBeLessThan(1000);
    }
    expect(s.logLines("Controlled shutdown succeeded").length).toBe(3);
    const logs = await s.finish();
    for (const [partition, { created }] of producers.entries())
      expect(logs.get(`t-${partition}`)).toEqual(
        Array.from({ length: created }, (_, index) => `p${partition}:${index}`),
      );
  });
});

for (const part of everyNth(3, ["leader", "follower", "controller"] as const)) {
  test(`a ${part} that is killed and restarted within 100 ms loses nothing, and the ISR recovers`, async () => {
    await Scenario.play({ topics: ["t"] }, async (s) => {
      const controller = await s.controller();
      const [first, second] = s.others(controller);
      await s.topic("t", {
        assignments: [part === "controller" ? [first, controller, second] : [first, second, controller]],
        settings: SAFE,
      });
      const producer = new IdempotentProducer(s.newClient(), {
        name: "p",
        topic: "t",
        partition: 0,
        window: 1,
        pauseMsMax: 20,
        valueBytesMax: 250,
        largeBytes: 0,
      });
      producer.start();
      const struck = { leader: first, follower: second, controller }[part];
      for (const ms of [1, 30, 99]) {
        await s.run(700);
        s.kill(struck);
        await s.run(ms);
        s.start(struck);
        const before = producer.acknowledged.size;
        await s.until("records are acknowledged again", () => producer.acknowledged.size > before + 20);
        await s.until("all are in sync", () => s.isr("t").length === 3);
      }
      await s.world.settle(producer.stop());
      expect((await s.finish()).get("t-0")).toEqual(
        Array.from({ length: producer.created }, (_, index) => `p:${index}`),
      );
    });
  });
}

test("a broker that lost power and its session recovers its records from the other two", async () => {
  await Scenario.play({ topics: ["t"], settings: ["log.segment.bytes=4096"] }, async (s) => {
    await s.topic("t", { settings: SAFE });
    const producer = new IdempotentProducer(s.newClient(), {
      name: "p",
      topic: "t",
      partition: 0,
      window: 1,
      pauseMsMax: shortOrFull(60, 10),
      valueBytesMax: 250,
      largeBytes: 0,
    });
    producer.start();
    for (const broker of shortOrFull([1], [1, 2, 1])) {
      await s.run(1500);
      s.cluster.node(broker).powerLoss();
      await s.until("two are in sync", () => s.isr("t").length === 2 && !s.isr("t").includes(broker));
      await s.run(4500);
      s.start(broker);
      await s.until("all are in sync", () => s.isr("t").length === 3);
    }
    await s.world.settle(producer.stop());
    expect((await s.finish()).get("t-0")).toEqual(Array.from({ length: producer.created }, (_, index) => `p:${index}`));
  });
});

test("replacing every server in turn with an empty one of the same name and id loses no record", async () => {
  await Scenario.play(
    { topics: ["t"], members: 3, settings: ["log.segment.bytes=4096", "replica.lag.time.max.ms=60000"] },
    async (s) => {
      await s.topic("t", { settings: SAFE });
      const producer = new IdempotentProducer(s.newClient(), {
        name: "p",
        topic: "t",
        partition: 0,
        window: 1,
        pauseMsMax: shortOrFull(300, 10),
        valueBytesMax: 250,
        largeBytes: 0,
      });
      producer.start();
      for (const id of s.cluster.brokerIds) {
        await s.run(1000);
        const server = [s.cluster.node(id), must(s.cluster.members[id - 1], "member")];
        for (const node of server) node.replace();
        // Its session must expire before another broker can register the same id.
        await s.until("it leaves the ISR", () => s.isr("t").length === 2 && !s.isr("t").includes(id));
        for (const node of server) s.cluster.restart(node);
        await s.until("all are in sync", () => s.isr("t").length === 3);
      }
      await s.world.settle(producer.stop());
      expect((await s.finish()).get("t-0")).toEqual(
        Array.from({ length: producer.created }, (_, index) => `p:${index}`),
      );
    },
  );
});

/**
 * The controller, which is also the leader, crashes with a batch that only its followers have written. It restarts,
 * takes over its old session and is elected again, so no broker ever sees it fail.
 */
test("a controller that restarts undetected does not keep leading in the same epoch without records that it lost", async () => {
  await Scenario.play({ topics: ["t"], settings: ["replica.lag.time.max.ms=60000"] }, async (s) => {
    const { world, cluster } = s;
    const leader = await s.controller();
    const others = s.others(leader);
    const node = cluster.node(leader);
    await s.topic("t", { assignments: [[leader, ...others]] });
    expect(await s.write(leader, "t", ["first"])).toBe(NONE);
    const epoch = must(s.replica(leader, "t"), "replica").leaderEpoch;
    // The batch is large enough to be queued, so the followers get it before the leader's disk does.
    node.disk.options.latencyMs = [2000, 2000];
    const kept = "kept".repeat(25_000);
    const written = s.writing(leader, "t", [kept], { acks: 1 });
    await world.run({
      until: () => others.every((broker) => s.replica(broker, "t")?.log.endOffset === 2),
      withinMs: 1000,
    });
    world.net.partition(
      others.map((broker) => cluster.node(broker)),
      cluster.members,
    );
    s.kill(leader);
    node.disk.options.latencyMs = [0.02, 0.2];
    s.start(leader);
    await world.settle(written);
    await s.until("it is the controller again", () => s.logLines("Controller is ready", leader).length > 1);
    world.net.heal();
    await s.until("there is a leader", () => s.leader("t") !== undefined);
    expect(s.leader("t")).not.toBe(leader);
    expect(must(s.replica(must(s.leader("t"), "leader"), "t"), "replica").leaderEpoch).toBeGreaterThan(epoch);
    await s.until("all are in sync", () => s.isr("t").length === 3);
    expect(await s.write(must(s.leader("t"), "leader"), "t", ["last"])).toBe(NONE);
    expect((await s.finish()).get("t-0")?.map((value) => value.slice(0, 4))).toEqual(["firs", "kept", "last"]);
  });
});

/**
 * The leader loses its whole log in a power failure, and restarts within its session timeout. If it stayed in the ISR
 * as the preferred leader, the others would truncate to its log end.
 */
test("a leader that loses power and restarts undetected leads again only after recovering the acknowledged records", async () => {
  await Scenario.play(
    {
      topics: ["t"],
      unsynced: true,
      settings: ["replica.lag.time.max.ms=60000", "replica.fetch.max.bytes=1", "replica.fetch.response.max.bytes=1"],
    },
    async (s) => {
      const leader = await s.controller();
      const node = s.cluster.node(leader);
      await s.topic("t", { assignments: [[leader, ...s.others(leader)]], settings: SAFE });
      const values = Array.from({ length: 400 }, (_, index) => `value-${index}`);
      expect(await s.write(leader, "t", values)).toBe(NONE);
      node.powerLoss();
      s.start(leader);
      // No batch survives, so there is no hole that a repair would fill before the replica follows.
      node.host.disk.openSync(`${LOG_DIRECTORY}/t-0/00000000000000000000.log`, "truncate").closeSync();
      await s.until(
        "another one leads",
        () => ![undefined, leader].includes(s.leader("t")) && (s.replica(leader, "t")?.leaderEpoch ?? -1) > 0,
      );
      expect(must(s.replica(leader, "t"), "replica").log.endOffset).toBeLessThan(values.length);
      await s.run(30);
      const second = must(s.leader("t"), "leader");
      s.kill(second);
      await s.until("the next one leads", () => ![undefined, second].includes(s.leader("t")));
      expect((await s.finish()).get("t-0")).toEqual(values);
    },
  );
});

test("after all brokers die, two that restart elect a leader and accept writes while the third is still registered", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    const first = await s.controller();
    const [second, away] = s.others(first);
    await s.topic("t", { assignments: [[first, away, second]], settings: LENIENT });
    expect(await s.write(first, "t", ["before"])).toBe(NONE);
    for (const broker of [first, second, away]) s.kill(broker);
    s.start(first);
    await s.until("one is the controller", () => s.logLines("Controller is ready", first).length > 1);
    s.start(second);
    await s.until(
      "a live leader",
      () => [first, second].some((broker) => s.replica(broker, "t")?.isLeader === true),
      10_000,
    );
    expect(await s.write(must(s.leader("t"), "leader"), "t", ["after"])).toBe(NONE);
    expect((await s.finish()).get("t-0")).toEqual(["before", "after"]);
  });
});

test("a flipped bit in the leader's closed segment is not replicated, and is repaired from an intact replica", async () => {
  await Scenario.play({ topics: ["t"], settings: ["log.segment.bytes=4096"] }, async (s) => {
    // Broker 3 has a small tail cache, so it must read from disk.
    const [intact, late, corrupt] = [1, 2, 3];
    const values = Array.from({ length: 60 }, (_, index) => `value-${index}`);
    await s.topic("t", { assignments: [[corrupt, intact, late]] });
    expect(await s.write(corrupt, "t", values)).toBe(NONE);
    await s.until("all replicas have all records", () =>
      [corrupt, intact, late].every((broker) => s.replica(broker, "t")?.log.endOffset === values.length),
    );
    s.kill(late);
    await s.until("two are in sync", () => s.isr("t").length === 2);
    emptyReplica(s, late);
    // In its first record.
    s.cluster.node(corrupt).disk.corrupt(`${LOG_DIRECTORY}/t-0/00000000000000000000.log`, 70);
    s.start(late);
    await s.until("it is repaired", () => s.logLines("Repaired a damaged replica", corrupt).length > 0);
    expect(s.leader("t")).toBe(intact);
    expect(s.logLines("Received corrupt records from the leader")).toEqual([]);
    await s.until("all are in sync", () => s.isr("t").length === 3);
    expect((await s.finish()).get("t-0")).toEqual(values);
  });
});

/** Removes the partition's directory from a stopped broker, as an operator might. */
function emptyReplica(s: Scenario, broker: number): void {
  for (const step of s.cluster.node(broker).disk.files.removalSteps(`${LOG_DIRECTORY}/t-0`)) step();
}

test.runIf(IS_FULL)(
  "a topic with 300 partitions on every broker is created within 30 s, and deleted within 30 s",
  async () => {
    await Scenario.play({ topics: [] }, async (s) => {
      for (const { disk } of s.cluster.brokers) disk.options.syncMs = [1, 10];
      const begunMs = s.world.nowMs;
      await s.topic("large", { partitions: 300 });
      await s.until("all are in sync", () =>
        Array.from({ length: 300 }, (_, partition) => s.isr("large", partition).length).every((count) => count === 3),
      );
      expect(s.world.nowMs - begunMs).toBeLessThan(30_000);
      const madeMs = s.world.nowMs;
      await s.world.settle(removeTopic(s.client, "large"));
      await s.until("no replica is left", () =>
        s.convergence.running.every(({ partitions }) => [...partitions].length === 0),
      );
      expect(s.world.nowMs - madeMs).toBeLessThan(30_000);
      expect([...(await s.finish()).keys()]).toEqual([]);
    });
  },
);
