import { expect, test } from "vitest";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { deleteRecords } from "../src/kafka/protocol/messages/delete-records.ts";
import { Scenario } from "./kafka/scenario.ts";

const PARTITIONS = Array.from({ length: 70 }, (_, index) => index);
const FSYNC_MS = 200;
const OPTIONS = { topics: ["many", "t"], settings: ["replica.lag.time.max.ms=30000", "replica.fetch.wait.max.ms=500"] };

const truncatedOn3 = (s: Scenario) => s.logLines("Truncated follower log", 3).length;

/** Broker 2 takes over from broker 1, and lacks a record that broker 3 has in each partition. */
async function failOver(s: Scenario): Promise<void> {
  await s.topic("many", { partitions: PARTITIONS.length, assignments: PARTITIONS.map(() => [1, 2, 3]) });
  await s.topic("t", { assignments: [[2, 3]] });
  for (const partition of PARTITIONS) await s.write(1, "many", ["kept"], { partition });
  await s.write(2, "t", ["first"]);
  s.world.net.partition([s.cluster.node(1)], [s.cluster.node(2)]);
  for (const partition of PARTITIONS) await s.write(1, "many", ["tail"], { partition, acks: 1 });
  await s.run(1000);
  s.kill(1);
  s.cluster.node(3).disk.hang({ of: ["sync"], ms: FSYNC_MS });
  await s.until("broker 2 leads", () => s.leader("many") === 2);
}

test("a follower's truncations make no other partition wait for an fsync", async () => {
  await Scenario.play(OPTIONS, async (s) => {
    await failOver(s);
    let writes = 0;
    for (; truncatedOn3(s) < PARTITIONS.length && writes < 100; writes++) {
      expect(await s.write(2, "t", [`${writes}`], { timeoutMs: FSYNC_MS / 2 })).toBe(ErrorCode.NONE);
      await s.run(FSYNC_MS);
    }
    // Each write stands for the time of one fsync, so the truncations took less than one each.
    expect(writes).toBeGreaterThan(1);
    expect(writes).toBeLessThan(PARTITIONS.length);
    expect(s.logLines("Keeping a follower's uncommitted records for a day", 3)).toHaveLength(PARTITIONS.length);
    s.cluster.node(3).disk.thaw();
    expect((await s.finish()).get("many-0")).toEqual(["kept"]);
  });
});

test("a change of leader does not wait for truncations that have not begun", async () => {
  await Scenario.play(OPTIONS, async (s) => {
    await failOver(s);
    await s.until("the first are truncated", () => truncatedOn3(s) > 0);
    await s.stop(2);
    await s.until("broker 3 leads", () => PARTITIONS.every((index) => s.leader("many", index) === 3));
    expect(truncatedOn3(s)).toBeLessThan(PARTITIONS.length);
    s.cluster.node(3).disk.thaw();
    await s.finish();
  });
});

test("no offset is used twice if all brokers crash just after DeleteRecords has emptied a partition", async () => {
  const settings = ["replica.high.watermark.checkpoint.interval.ms=60000"];
  await Scenario.play({ topics: ["t"], settings }, async (s) => {
    await s.topic("t", { assignments: [[1, 2, 3]] });
    await s.write(1, "t", ["a", "b", "c"]);
    const topics = [{ name: "t", partitions: [{ partitionIndex: 0, offset: 3 }] }];
    const deleteAll = (leader: number) =>
      s.world.settle(s.client.send(leader, deleteRecords, 2, { topics, timeoutMs: 5000 }));
    await deleteAll(1);
    await s.run(500);
    for (const broker of [1, 2, 3]) s.kill(broker);
    for (const broker of [2, 3]) s.start(broker);
    await s.until("broker 2 leads", () => s.leader("t") === 2);
    expect(s.replica(2, "t")?.log.endOffset).toBe(3);
    expect(await s.write(2, "t", ["d"])).toBe(ErrorCode.NONE);
    // As in Kafka, the crash has undone the deletion, which was not checkpointed yet.
    await deleteAll(2);
    expect((await s.finish()).get("t-0")).toEqual(["d"]);
  });
});
