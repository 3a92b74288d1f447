import { expect, test } from "vitest";
import { everyNth } from "../test/support/harness/iterations.ts";
import { consentToLoss } from "../test/support/simulated/consent.ts";
import { apis } from "../src/kafka/protocol/apis.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { must } from "../src/lib/assert.ts";
import { LOG_DIRECTORY } from "./kafka/cluster-world.ts";
import { DAMAGE_FOUND, DAMAGE_REPORTS, RECORDS_LOST as LOST } from "./kafka/log-coverage.ts";
import { Scenario } from "./kafka/scenario.ts";
import { recordsOf, storedLogs } from "./kafka/stored-logs.ts";
import { kafkaClient } from "./kafka/transaction-clients.ts";
import { filesOfNode } from "./stored-files.ts";

const { NONE, NOT_LEADER_OR_FOLLOWER } = ErrorCode;
const DIRECTORY = `${LOG_DIRECTORY}/t-0`;
const SEGMENT = `${DIRECTORY}/00000000000000000000.log`;
const VALUES = Array.from({ length: 20 }, (_, index) => `value-${10 + index}`);

/** Writes the values to three replicas, kills all brokers, and flips a bit in each listed broker's given batch. */
async function crash(s: Scenario, flips: Readonly<Record<number, number>>): Promise<void> {
  await s.topic("t");
  expect(await s.write(1, "t", VALUES)).toBe(NONE);
  for (const id of [1, 2, 3]) s.kill(id);
  for (const [id, batch] of Object.entries(flips)) flip(s, Number(id), batch);
}

function flip(s: Scenario, broker: number, batch: number): void {
  const { disk } = s.cluster.node(broker);
  disk.corrupt(SEGMENT, (must(disk.peek(SEGMENT), SEGMENT).length / VALUES.length) * batch + 70);
}

const valuesOn = (s: Scenario, broker: number): string[] => [
  ...recordsOf(must(storedLogs(filesOfNode(s.cluster.node(broker))).get("t-0"), "log")).values(),
];

test.each(
  everyNth(2, [
    ["an early batch, before the sessions expire", 2, 0],
    ["an early batch, after the sessions expired", 2, 8000],
    ["the last batch", 19, 8000],
  ]),
)("a damaged leader that starts first loses nothing, even if it restarts again: %s", async (_, batch, downMs) => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await crash(s, { 1: batch });
    await s.run(downMs);
    for (let life = 0; life < 2; life++) {
      s.kill(1);
      s.start(1);
      await s.run(4000);
      expect(await s.write(1, "t", ["refused"], { acks: 1 })).toBe(NOT_LEADER_OR_FOLLOWER);
    }
    expect(s.logLines("Damaged replica is waiting", 1)).not.toEqual([]);
    expect((await s.finish()).get("t-0")).toEqual(VALUES);
    const names = filesOfNode(s.cluster.node(1)).list(DIRECTORY);
    expect(names.filter(({ name }) => name.includes("damage"))).toMatchObject([{ name: /\.damaged$/ }]);
    expect(s.logLines(LOST)).toEqual([]);
  });
});

test("replicas that are all damaged in different places heal each other", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await crash(s, { 1: 2, 2: 9, 3: 19 });
    expect((await s.finish()).get("t-0")).toEqual(VALUES);
  });
});

test("if every replica has lost the same batch, the partition goes on without it and reports it", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await crash(s, { 1: 2, 2: 2, 3: 2 });
    for (const id of [1, 2, 3]) s.start(id);
    await s.until("all are in sync", () => s.isr("t").length === 3);
    expect(s.logLines(LOST)).toMatchObject([{ fields: { offsets: "2-2" } }]);
    expect(await s.write(must(s.leader("t"), "leader"), "t", ["next"])).toBe(NONE);
    for (const id of [1, 2, 3]) expect(s.replica(id, "t")?.log.endOffset).toBe(VALUES.length + 1);
  });
});

test("the only replica serves the records around the damage and reports what is missing", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await s.topic("t", { assignments: [[1]] });
    expect(await s.write(1, "t", VALUES)).toBe(NONE);
    s.kill(1);
    flip(s, 1, 0);
    s.start(1);
    await s.until("it leads", () => s.leader("t") === 1);
    expect(s.logLines(LOST)).toMatchObject([{ fields: { offsets: "0-0" } }]);
    expect(valuesOn(s, 1)).toEqual(VALUES.slice(1));
  });
});

test.each([
  ["while the others are in sync", false],
  ["as the last in-sync replica", true],
])("a broker that returns first with an empty disk loses nothing: %s", async (_, alone) => {
  await Scenario.play({ topics: ["t", "empty"] }, async (s) => {
    for (const topic of ["t", "empty"]) await s.topic(topic);
    expect(await s.write(1, "t", VALUES.slice(0, 10))).toBe(NONE);
    if (alone) await s.stop(2);
    expect(await s.write(1, "t", VALUES.slice(10))).toBe(NONE);
    for (const id of [1, 2, 3]) s.kill(id);
    await s.run(8000);
    s.cluster.node(1).replace();
    s.start(1);
    if (alone) {
      await s.run(4000);
      expect(await s.write(1, "t", ["refused"], { acks: 1 })).toBe(NOT_LEADER_OR_FOLLOWER);
      s.start(2);
      await s.run(4000);
      expect(s.leader("t")).toBeUndefined();
    }
    expect((await s.finish()).get("t-0")).toEqual(VALUES);
    expect(s.logLines(LOST)).toEqual([]);
  });
});

test("two brokers with empty disks hand over to the third", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await s.topic("t");
    expect(await s.write(1, "t", VALUES)).toBe(NONE);
    for (const id of [1, 2, 3]) s.kill(id);
    await s.run(8000);
    for (const id of [1, 2]) s.cluster.node(id).replace();
    for (const id of [1, 2]) s.start(id);
    await s.run(4000);
    expect((await s.finish()).get("t-0")).toEqual(VALUES);
  });
});

test("the last in-sync replica waits for the others until an operator accepts the loss", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await crash(s, { 1: 0 });
    await s.run(8000);
    s.start(1);
    await s.run(20_000);
    expect(s.leader("t")).toBeUndefined();
    expect(s.logLines("Damaged replica is waiting")[0]?.fields["action"]).toContain(
      "odradek recover --topic t --lost 2,3",
    );
    const client = kafkaClient(s.cluster, s.cluster.clients[0], "operator");
    await s.world.settle(consentToLoss(client, "t").finally(() => client.close()));
    await s.until("it leads", () => s.leader("t") === 1);
    expect(valuesOn(s, 1)).toEqual(VALUES.slice(1));
  });
});

test("a follower that is killed just after truncating flushed records does not report them as lost", async () => {
  const settings = ["log.flush.interval.messages=1", "log.flush.offset.checkpoint.interval.ms=500"];
  await Scenario.play({ topics: ["t"], settings }, async (s) => {
    await s.topic("t");
    expect(await s.write(1, "t", VALUES.slice(0, 10))).toBe(NONE);
    s.cutOff(1);
    expect(await s.write(1, "t", VALUES.slice(10), { acks: 1 })).toBe(NONE);
    await s.until("another broker leads", () => (s.leader("t") ?? 1) !== 1);
    const checkpoint = () => s.cluster.node(1).disk.peek(`${LOG_DIRECTORY}/recovery-point-offset-checkpoint`);
    await s.until("the recovery point is checkpointed", () => checkpoint()?.includes("t 0 20\n") === true, 60_000);
    s.world.net.heal();
    await s.world.run({ until: () => s.replica(1, "t")?.log.endOffset === 10, withinMs: 30_000 });
    s.kill(1);
    expect((await s.finish()).get("t-0")).toEqual(VALUES.slice(0, 10));
    expect(s.logLines(DAMAGE_FOUND)).toEqual([]);
  });
});

const SHORT_WAIT = ["odradek.recovery.wait.ms=5000"];

/** All brokers go down after checkpointing their high watermarks, and each keeps the given number of batches. */
async function cutPower(s: Scenario, kept: readonly number[]): Promise<void> {
  await s.topic("t");
  expect(await s.write(1, "t", VALUES)).toBe(NONE);
  await s.run(6000);
  for (const [index, batches] of kept.entries()) {
    s.kill(index + 1);
    const { content } = s.cluster.node(index + 1).disk.files.file(SEGMENT);
    content.resize(Math.floor((content.size / VALUES.length) * batches));
  }
}

test.each(
  everyNth(2, [
    ["before the sessions expire", 0, [1, 2]],
    ["after the sessions expired", 8000, [1, 2]],
    ["without the old leader", 0, [3, 2]],
  ]),
)("after a power cut, the most complete of a majority leads: %s", async (_, downMs, returning) => {
  await Scenario.play({ topics: ["t"], unsynced: true, settings: SHORT_WAIT }, async (s) => {
    await cutPower(s, returning[0] === 1 ? [5.5, 12, 16] : [16, 12, 5.5]);
    await s.run(downMs);
    s.start(returning[0]);
    if (downMs > 0) await s.run(10_000);
    expect(s.leader("t")).toBeUndefined();
    s.start(returning[1]);
    await s.until("two are in sync", () => s.isr("t").length === 2, 15_000);
    expect(await s.write(2, "t", ["next"])).toBe(NONE);
    expect((await s.finish()).get("t-0")).toEqual([...VALUES.slice(0, 12), "next"]);
    expect(s.logLines("Set records aside; they are not served")).toMatchObject([{ fields: { offsets: "12-15" } }]);
    expect([...DAMAGE_REPORTS, "Repaired a damaged replica"].flatMap((message) => s.logLines(message))).toEqual([]);
  });
});

test.each([2, 3])(
  "after a power cut, replica %i can lead although a broker without a replica returned first",
  async (id) => {
    await Scenario.play({ topics: ["t"], unsynced: true }, async (s) => {
      await s.topic("t", { assignments: [[2, 3]] });
      expect(await s.write(2, "t", VALUES)).toBe(NONE);
      for (const broker of [1, 2, 3]) s.kill(broker);
      await s.run(20_000);
      s.start(1);
      await s.run(5000);
      s.start(id);
      await s.until("it leads", () => s.leader("t") === id, 15_000);
      expect(s.isr("t")).toEqual([id]);
      expect((await s.finish()).get("t-0")).toEqual(VALUES);
    });
  },
);

/** The last broker has no replica and returns first. Broker 1 keeps the fewest records, and the last replica all. */
async function cutPowerOf(s: Scenario, replicas: number, settings = {}): Promise<void> {
  const ids = s.cluster.brokerIds.slice(0, replicas);
  await s.topic("t", { assignments: [ids.toReversed()], settings });
  expect(await s.write(replicas, "t", VALUES)).toBe(NONE);
  await s.run(6000);
  for (const id of s.cluster.brokerIds) s.kill(id);
  for (const id of ids.slice(0, Math.max(1, replicas - 1))) {
    const { content } = s.cluster.node(id).disk.files.file(SEGMENT);
    content.resize((content.size / VALUES.length) * 5 * id);
  }
  await s.run(5000);
  s.start(replicas + 1);
  await s.run(1000);
}

const UNCLEAN = { "unclean.leader.election.enable": "true" };

test.each(
  everyNth(3, [
    [1, [1], {}, 5],
    [2, [1, 2], {}, 20],
    [2, [2], {}, 20],
    [2, [1], UNCLEAN, 5],
    [3, [1, 2], UNCLEAN, 10],
    [4, [1, 2, 3], {}, 15],
    [4, [3, 2, 4], {}, 20],
  ]),
)("after a power cut, %i replicas go on only when %j are back (%j)", async (replicas, returning, settings, kept) => {
  await Scenario.play({ topics: ["t"], unsynced: true, brokers: replicas + 1, settings: SHORT_WAIT }, async (s) => {
    await cutPowerOf(s, replicas, settings);
    for (const id of returning) {
      expect(s.leader("t")).toBeUndefined();
      s.start(id);
      await s.run(8000);
    }
    await s.until("they are in sync", () => s.isr("t").length === returning.length);
    expect((await s.finish()).get("t-0")).toEqual(VALUES.slice(0, kept));
  });
});

test("one of two replicas waits for the other if a power cut left a hole in its log", async () => {
  await Scenario.play({ topics: ["t"], unsynced: true, settings: SHORT_WAIT }, async (s) => {
    await s.topic("t", { assignments: [[1, 2]] });
    expect(await s.write(1, "t", VALUES)).toBe(NONE);
    await s.run(6000);
    for (const id of [1, 2]) s.kill(id);
    s.cluster.node(1).disk.files.file(SEGMENT).content.zero(512, 1024);
    s.start(1);
    await s.run(20_000);
    expect(s.leader("t")).toBeUndefined();
    expect((await s.finish()).get("t-0")).toEqual(VALUES);
  });
});

test("a replica that a reassignment is adding makes no majority with a short one", async () => {
  await Scenario.play({ topics: ["t"], unsynced: true, settings: SHORT_WAIT }, async (s) => {
    await cutPowerOf(s, 2);
    await s.world.settle(s.client.describe(3, []));
    const topics = [{ name: "t", partitions: [{ partitionIndex: 0, replicas: [2, 1, 3] }] }];
    s.start(1);
    await s.world.settle(s.client.send(3, apis.alterPartitionReassignments, 0, { timeoutMs: 2000, topics }));
    await s.run(15_000);
    expect(s.replica(3, "t")).toBeDefined();
    expect(s.leader("t")).toBeUndefined();
    expect((await s.finish()).get("t-0")).toEqual(VALUES);
  });
});

test("a short replica goes on when the other of two returns with an empty disk", async () => {
  await Scenario.play({ topics: ["t"], unsynced: true }, async (s) => {
    await cutPowerOf(s, 2);
    s.start(1);
    await s.run(8000);
    expect(s.leader("t")).toBeUndefined();
    s.cluster.node(2).replace();
    expect((await s.finish()).get("t-0")).toEqual(VALUES.slice(0, 5));
  });
});

test("with odradek.recovery.wait.ms=-1, a partition waits for all its replicas after a power cut", async () => {
  await Scenario.play({ topics: ["t"], unsynced: true, settings: ["odradek.recovery.wait.ms=-1"] }, async (s) => {
    await cutPower(s, [5, 12, 16]);
    for (const id of [1, 2]) s.start(id);
    await s.run(200_000);
    expect(s.leader("t")).toBeUndefined();
    expect((await s.finish()).get("t-0")).toEqual(VALUES.slice(0, 16));
  });
});

test("a power cut that undoes the creation of logs needs no operator", async () => {
  await Scenario.play({ topics: ["old", "t"], settings: SHORT_WAIT }, async (s) => {
    for (const topic of ["old", "t"]) await s.topic(topic);
    for (const id of [1, 2, 3]) {
      s.kill(id);
      for (const step of s.cluster.node(id).disk.files.removalSteps(DIRECTORY)) step();
    }
    for (const id of [1, 2]) s.start(id);
    await s.until("two are in sync", () => s.isr("t").length === 2);
    expect(s.logLines(LOST)).toEqual([]);
  });
});

test("an only replica ends at a sector that a power cut left unwritten, and sets the rest aside", async () => {
  await Scenario.play({ topics: ["t"], unsynced: true }, async (s) => {
    await s.topic("t", { assignments: [[1]] });
    expect(await s.write(1, "t", VALUES)).toBe(NONE);
    await s.run(6000);
    s.kill(1);
    s.cluster.node(1).disk.files.file(SEGMENT).content.zero(512, 1024);
    expect((await s.finish()).get("t-0")).toEqual(VALUES.slice(0, 6));
    expect([s.logLines(LOST).length, s.logLines("Set records aside; they are not served").length]).toEqual([0, 1]);
  });
});

test("a kill while a roll waits for the old segment's write leaves no gap", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await s.topic("t", { assignments: [[1]], settings: { "segment.bytes": "250000" } });
    expect(await s.write(1, "t", ["first"])).toBe(NONE);
    const isRolling = () =>
      s
        .replica(1, "t")
        .log.segments.slice(0, -1)
        .some(({ writtenBytes, sizeBytes }) => writtenBytes < sizeBytes);
    const { disk } = s.cluster.node(1);
    disk.hang({ of: ["write"], blocks: false });
    const clients = Array.from({ length: 8 }, () => s.newClient());
    const writes = clients.map((client, index) => s.writing(1, "t", [`${index}`.repeat(100_000)], { client }));
    await s.world.run({ until: isRolling, withinMs: 1000 });
    expect(isRolling()).toBe(true);
    s.kill(1);
    disk.thaw();
    await s.world.settle(Promise.all(writes));
    await s.world.settle(Promise.all(clients.map((client) => client.close())));
    s.start(1);
    await s.until("it leads again", () => s.leader("t") === 1);
    expect(await s.write(1, "t", ["last"])).toBe(NONE);
    const { endOffset } = s.replica(1, "t").log;
    expect((await s.finish()).get("t-0")).toHaveLength(endOffset);
    expect(s.logLines(DAMAGE_FOUND)).toEqual([]);
  });
});

test("a replica that is cutting out its corrupt first batch is not taken for empty", async () => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await crash(s, { 1: 19, 2: 0, 3: 0 });
    s.start(1);
    await s.run(8000);
    for (const id of [2, 3]) {
      s.start(id);
      s.cluster.node(id).disk.hang({ of: ["sync"], ms: 150 });
    }
    await s.run(15_000);
    for (const id of [2, 3]) s.cluster.node(id).disk.thaw();
    expect(s.logLines(LOST)).toEqual([]);
    expect((await s.finish()).get("t-0")).toEqual(VALUES);
  });
});

test("records that only a late replica has are reported when it returns, whatever high watermark it had saved", async () => {
  await Scenario.play({ topics: ["t"], unsynced: true, settings: SHORT_WAIT }, async (s) => {
    await s.topic("t");
    expect(await s.write(1, "t", VALUES)).toBe(NONE);
    const late = s.cluster.node(3);
    late.disk.files.sync(late.disk.files.file(SEGMENT));
    for (const id of [1, 2, 3]) s.cluster.node(id).powerLoss();
    for (const id of [1, 2]) {
      s.cluster.node(id).disk.files.file(SEGMENT).content.resize(0);
      s.start(id);
    }
    await s.until("two are in sync", () => s.isr("t").length === 2);
    await s.finish();
    expect(s.logLines("Set records aside; they are not served", 3)).toMatchObject([{ fields: { offsets: "0-19" } }]);
  });
});
