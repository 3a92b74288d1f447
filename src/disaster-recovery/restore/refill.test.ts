// @tier gate
import { expect, test } from "vitest";
import { copyDisk, restoreDisk } from "../../../sim/operators/disk-copy.ts";
import { backupClusters } from "../../../test/support/simulated/backup-clusters.ts";
import { consentToLoss } from "../../../test/support/simulated/consent.ts";
import { deletePartitionRecords } from "../../admin/partitions.ts";
import { joinGroup } from "../../kafka/protocol/messages/join-group.ts";
import { resumeRetention, suspendedKeys } from "../../kafka/marks/suspended-retention.ts";
import { readConsumerOffset, writeConsumerOffset } from "../../kafka/znodes/operations.ts";
import { encodeJson, requireManifest } from "../backup/format/manifest.ts";

const REFILL = "restore /b --topic t";
const failure = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) });

/** Topic t has partition 0 on broker 1, and partition 1 on broker 2. That one holds "c d e f" from offset 2 on. */
async function withBackup({ config = "flush.ms=9999", target = 0 } = {}) {
  const clusters = await backupClusters({ source: 2, target, settings: ["unclean.leader.election.enable=true"] });
  const { source, world, brokers, operator, put } = clusters;
  const deleteBefore = (offset: number) =>
    world.settle(deletePartitionRecords(source.admin.client, [{ topic: "t", partition: 1, offset }], 5000));
  await world.settle(source.admin.cluster.createTopic({ name: "__consumer_offsets", assignment: [[1]] }));
  await source.succeed(`topics create t --replica-assignment 1,2 --config ${config}`);
  await source.write("t", "x y");
  for (const values of ["a b", "c d", "e f"]) await source.write("t", values, 1);
  await deleteBefore(2);
  await source.commit("g", "t", 1);
  await source.commit("g", "t", 3, 1);
  await source.succeed("backup /b");
  await source.write("t", "newer");
  const loseDisk = async (): Promise<void> => {
    await brokers.stop(2);
    brokers.replace(2);
    await brokers.start(2);
    await world.run({ forMs: 2000 });
  };
  /** As if the backup were from Kafka 2.7.1, or the IDs had changed. */
  const forgetIds = async (topicId: string | null = null): Promise<void> => {
    const manifest = await world.settle(requireManifest(operator.host.disk, "/b"));
    for (const copy of manifest.topics) copy.topicId = topicId;
    put("/b/backup.json", encodeJson(manifest));
  };
  /** The offset of a refilled partition's nth record. Those lie behind the gap of the loss. */
  const offsetOf = async (index: number, topic = "t", partition = 1) =>
    (await source.records(topic, partition))[index].offset;
  return { ...clusters, offsetOf, deleteBefore, forgetIds, loseDisk };
}

test("refills a lost partition once, and moves a group to the record that it had reached", async () => {
  const { source, target, loseDisk, offsetOf } = await withBackup({
    config: "message.timestamp.type=LogAppendTime",
    target: 1,
  });
  const content = await source.content("t", 1);
  await source.commit("g", "t", 3);
  await source.commit("g", "t", 5, 1);
  await loseDisk();
  expect((await source.succeed(REFILL)).stderr).toMatch(/t-0 has lost nothing.*t-1 was refilled with 4 records/s);
  expect(await source.content("t", 1)).toEqual(content);
  expect(await source.configs("t")).toEqual({ "message.timestamp.type": "LogAppendTime" });
  await source.write("t", "later", 1);
  for (const command of [REFILL, "backup /b", REFILL]) await source.succeed(command);
  await target.succeed("restore /b");
  for (const cluster of [source, target])
    expect([await cluster.values("t"), await cluster.values("t", 1)]).toEqual(["x y newer", "c d e f later"]);
  for (const cluster of [source, target]) expect(await cluster.offsets("g")).toBe(`t-0@3 t-1@${await offsetOf(3)}`);

  await loseDisk();
  for (const command of [REFILL, "backup /b", REFILL]) await source.succeed(command);
  expect(await source.values("t", 1)).toBe("c d e f later");
  await source.write("t", "last", 1);
  for (const command of ["backup /b", `${REFILL} --append`]) await source.succeed(command);
  expect(await source.values("t", 1)).toBe("c d e f later last");
});

test("a partition that waits for its disk is refilled once the loss is accepted", async () => {
  const { source, world, loseDisk } = await withBackup({ config: "unclean.leader.election.enable=false" });
  await loseDisk();
  expect((await source.odradek(`${REFILL} --timeout 2000`)).stderr).toMatch(/t-1.*accept that loss first/);
  await world.settle(consentToLoss(source.admin.client, "t", { partition: 1 }));
  await world.run({ forMs: 6000 });
  await source.succeed(REFILL);
  expect(await source.values("t", 1)).toBe("c d e f");
});

test("takes records and lost offsets from the copy that a scheduled backup has retired, also without topic IDs", async () => {
  const { source, world, brokers, forgetIds, loseDisk, offsetOf } = await withBackup();
  await brokers.stop(2);
  expect(await source.odradek("backup /b --timeout 1000")).toMatchObject({ code: 1 });
  await brokers.start(2);
  await loseDisk();
  await world.settle(source.admin.groups.delete(["g"]));
  expect((await source.succeed("backup /b")).stderr).toContain(`odradek ${REFILL}`);
  await forgetIds();
  expect((await source.succeed(REFILL)).stderr).toContain("lacks any records from offset 6 on");
  expect([await source.values("t", 1), await source.offsets("g")]).toEqual([
    "c d e f",
    `t-0@1 t-1@${await offsetOf(1)}`,
  ]);
});

test("writes behind newer records only with --append, and never in a compacted topic", async () => {
  const { source, loseDisk } = await withBackup();
  await loseDisk();
  await source.write("t", "new", 1);
  expect(await source.odradek(REFILL)).toMatchObject(failure("it has 1 newer record. Add --append"));
  await source.succeed(`${REFILL} --partition 0 --append`);
  expect(await source.odradek(`${REFILL} --partition 2`)).toMatchObject({ code: "UNKNOWN_TOPIC_OR_PARTITION" });
  await source.succeed("topics alter t --set cleanup.policy=compact");
  expect(await source.odradek(`${REFILL} --append`)).toMatchObject(failure("compaction would replace"));
  await source.succeed(`${REFILL} --as old`);
  expect(await source.values("old", 1)).toBe("c d e f");
  expect(await source.values("t", 1)).toBe("new");
  await source.succeed("topics alter t --set cleanup.policy=delete");
  for (let run = 0; run < 2; run++) await source.succeed(`${REFILL} --append`);
  expect([await source.values("t", 1), await source.offsets("g")]).toEqual(["new c d e f", "t-0@1 t-1@0"]);
});

test("waits for an open transaction, and needs --append once the partition's start has been deleted", async () => {
  const { source, world, loseDisk, deleteBefore } = await withBackup();
  await loseDisk();
  const producer = await source.openTransaction("t", "open");
  await world.settle(producer.send({ topic: "t", partition: 1, key: null, value: Buffer.from("open") }));
  expect((await source.odradek(`${REFILL} --timeout 1000`)).stderr).toContain("still open there. Wait for it");
  await world.settle(producer.abort());
  await deleteBefore(1);
  expect(await source.odradek(REFILL)).toMatchObject(failure("Add --append to refill it anyway"));
  await source.succeed(`${REFILL} --append`);
  expect(await source.values("t", 1)).toBe("c d e f");
});

test("translates an offset in ZooKeeper", async () => {
  const { source, loseDisk, offsetOf } = await withBackup();
  await source.inZooKeeper(writeConsumerOffset("old", "t", 1, 5));
  await source.succeed("backup /b --zookeeper zookeeper:2181");
  await loseDisk();
  for (let run = 0; run < 2; run++) await source.succeed(`${REFILL} --zookeeper zookeeper:2181`);
  expect(await source.inZooKeeper(readConsumerOffset("old", "t", 1))).toBe(await offsetOf(3));
});

test.each([false, true])(
  "a refill that is killed again and again writes each record once (producers: %s)",
  async (hasProducers) => {
    const { source, world, operator, loseDisk, offsetOf } = await withBackup();
    for (let n = 0; n < 20; n++) await source.write("t", String(n).padEnd(900, "."), 1);
    await source.succeed("backup /b");
    const values = await source.values("t", 1);
    await source.commit("g", "t", 20, 1);
    await loseDisk();
    const command = hasProducers ? `${REFILL} --append` : REFILL;
    for (const [rate, forMs] of [
      ["1K", 1100],
      ["10K", 1500],
      ["10K", 2000],
    ] as const) {
      void source.begin(`${command} --throttle ${rate}`);
      await world.run({ forMs });
      if (hasProducers) await source.write("t", "new", 1);
      await world.run({ forMs: 200 });
      operator.kill();
      expect((await source.succeed("backup /b")).stderr).not.toContain("Gone");
    }
    const written = (await source.records("t", 1)).length;
    expect([written > 7, written < 24]).toEqual([true, true]);
    await source.succeed(command);
    expect((await source.values("t", 1)).replaceAll("new ", "")).toBe(values);
    expect(await source.offsets("g")).toBe(`t-0@1 t-1@${hasProducers ? 0 : await offsetOf(18)}`);
    const { topics } = await world.settle(requireManifest(operator.host.disk, "/b"));
    const live = await source.configs("t");
    expect(suspendedKeys(live)).toEqual(hasProducers ? ["retention.ms", "retention.bytes"] : []);
    for (const configs of [resumeRetention(live), topics.at(-1)?.configs])
      expect(configs).toEqual({ "flush.ms": "9999" });
  },
);

test("fails when another producer writes during a refill", async () => {
  const { source, world, loseDisk } = await withBackup();
  const large = "g".repeat(2000);
  await source.write("t", large, 1);
  await source.succeed("backup /b");
  await loseDisk();
  const running = source.begin(`${REFILL} --throttle 1K`);
  await world.run({ forMs: 1400 });
  await source.write("t", "new", 1);
  expect(await world.settle(running)).toMatchObject(failure("another producer wrote to it meanwhile"));
  expect(await source.values("t", 1)).toBe(`c d e f new ${large}`);
  expect(await source.configs("t")).toEqual({ "flush.ms": "9999" });
});

test("waits for a group's consumers to stop, and translates the other groups' offsets only once", async () => {
  const { source, world, brokers, loseDisk, offsetOf } = await withBackup();
  await source.commit("idle", "t", 5, 1);
  await loseDisk();
  const protocols = [{ name: "range", metadata: Buffer.alloc(0) }];
  await brokers.send(1, joinGroup, 0, {
    groupId: "g",
    memberId: "",
    sessionTimeoutMs: 10_000,
    protocolType: "test",
    protocols,
  });
  expect(await source.odradek(REFILL)).toMatchObject(failure("Stop its consumers"));
  expect(await source.values("t", 1)).toBe("");
  await world.run({ forMs: 20_000 });
  await source.succeed(REFILL);
  expect([await source.offsets("g"), await source.offsets("idle")]).toEqual([
    `t-0@1 t-1@${await offsetOf(1)}`,
    `t-1@${await offsetOf(3)}`,
  ]);
});

test.each([true, false])("appends the tail that an outdated replica lacks (topic IDs: %s)", async (hasIds) => {
  const { source, world, brokers, forgetIds } = await withBackup();
  await source.succeed("topics create u --replica-assignment 2:1");
  await world.settle((await source.openTransaction("u", "aborted")).abort());
  await source.write("u", "a b");
  await brokers.stop(1);
  await source.write("u", "c d");
  await source.odradek("backup /b --topic u --timeout 1000");
  if (!hasIds) await forgetIds("changed");
  await brokers.stop(2);
  await brokers.start(1);
  await world.run({ forMs: 10_000 });
  expect(await source.values("u")).toBe("a b");
  await source.commit("h", "u", 5);
  for (let run = 0; run < 2; run++) await source.succeed("restore /b --topic u");
  expect([await source.values("u"), await source.offsets("h")]).toEqual(["a b c d", "u-0@5"]);
});

test("does not refill deleted records, a recreated topic, or another cluster's topic", async () => {
  const { source, target, world, deleteBefore } = await withBackup({ target: 1 });
  await deleteBefore(6);
  expect(await source.odradek(REFILL)).toMatchObject({
    code: "ERR_USAGE",
    stderr: expect.stringContaining("replaces"),
  });
  expect(await source.odradek(`${REFILL} --append`)).toMatchObject(failure("does not bring back deleted records"));
  expect(await source.values("t", 1)).toBe("");

  await world.settle(source.admin.cluster.deleteTopics(["t"]));
  await world.run({ forMs: 2000 });
  for (const cluster of [source, target]) {
    await cluster.succeed("topics create t --partitions 2");
    await cluster.write("t", "x y");
    expect((await cluster.odradek(REFILL)).stderr).toMatch(/created again.*confirm with --yes/s);
    expect(await cluster.odradek(`${REFILL} --append`)).toMatchObject({ code: "ERR_RESTORE" });
    expect(await cluster.values("t", 1)).toBe("");
  }
});

test("writes nothing from a damaged file", async () => {
  const { source, operator, loseDisk } = await withBackup();
  await loseDisk();
  operator.disk.corrupt("/b/topics/1-t/1/00000000000000000000.log", 12);
  expect(await source.odradek(REFILL)).toMatchObject({ code: "ERR_BACKUP_DAMAGED" });
  expect([await source.values("t", 1), await source.offsets("g")]).toEqual(["", "t-0@1 t-1@3"]);
});

test("changes nothing if a compacted topic would refuse records without a key, and names a command that helps", async () => {
  const { source, loseDisk } = await withBackup();
  await source.send("t", [{ key: null, value: Buffer.from("keyless"), timestamp: 1 }], 1);
  await source.succeed("topics alter t --set cleanup.policy=compact");
  await source.succeed("backup /b");
  await loseDisk();
  const refused = await source.odradek(REFILL);
  expect(refused).toMatchObject(failure("some have no key"));
  expect([await source.values("t", 1), await source.offsets("g")]).toEqual(["", "t-0@1 t-1@3"]);
  expect(await source.configs("t")).toEqual({ "flush.ms": "9999", "cleanup.policy": "compact" });
  await source.succeed(/"odradek (.*)"/.exec(refused.stderr)[1]);
  await source.succeed(REFILL);
  expect(await source.values("t", 1)).toBe("c d e f keyless");
});

test("says that a failed refill leaves temporary configs, which the next run replaces", async () => {
  const { source, world, brokers, loseDisk } = await withBackup({ config: "cleanup.policy=compact,delete" });
  await loseDisk();
  const running = source.begin(`${REFILL} --timeout 2000`);
  await world.run({ forMs: 500 });
  await brokers.stop(2);
  expect((await world.settle(running)).stderr).toMatch(/1 topic \(t\) with temporary configs.*same command again/);
  await brokers.start(2);
  await source.succeed(REFILL);
  expect(await source.values("t", 1)).toBe("c d e f");
  expect(await source.configs("t")).toEqual({ "cleanup.policy": "compact,delete" });
});

test("suspends retention after --append, even if other runs without it begin and end the refill", async () => {
  const { source, world, operator, loseDisk } = await withBackup({ config: "retention.bytes=5000" });
  await loseDisk();
  for (const command of [REFILL, `${REFILL} --append`]) {
    void source.begin(command);
    await world.run({ forMs: 500 });
    operator.kill();
  }
  expect((await source.succeed(REFILL)).stderr).toContain("odradek retention confirm");
  const configs = await source.configs("t");
  expect(suspendedKeys(configs)).toContain("retention.bytes");
  expect(resumeRetention(configs)).toEqual({ "retention.bytes": "5000" });
});

test("reports a loss that a backup run has seen, and that compaction has hidden since", async () => {
  const config = "unclean.leader.election.enable=false";
  const { source, target, world, loseDisk } = await withBackup({ config, target: 1 });
  await loseDisk();
  // A gap's marker would outlast compaction.
  await world.settle(consentToLoss(source.admin.client, "t", { partition: 1, margin: 0 }));
  await world.run({ forMs: 6000 });
  await source.succeed("backup /b");
  await source.succeed("topics alter t --set cleanup.policy=compact --set segment.ms=100");
  for (let round = 0; round < 2; round++) {
    await source.write("t", "k k k k k k k k", 1);
    await world.run({ forMs: 20_000 });
  }
  const result = await source.odradek(REFILL);
  expect(result).toMatchObject(failure("t-1 is left as it is, but a backup run found that it had lost records"));
  expect(result.stderr).toContain("t-0 has lost nothing");
  await target.succeed(`${REFILL} ${/--copy \d+/.exec(result.stderr)[0]}`);
  expect(await target.values("t", 1)).toBe("c d e f");
});

test.each([null, "changed"])("tells an emptied topic from a recreated one (stored ID: %s)", async (id) => {
  const { source, world, forgetIds, loseDisk, offsetOf } = await withBackup();
  await source.succeed("topics create u --replica-assignment 2");
  await world.settle((await source.openTransaction("u", "aborted")).abort());
  await world.run({ forMs: 500 });
  await source.write("u", "a b c");
  await source.succeed("backup /b");
  await source.commit("h", "u", 3);
  await forgetIds(id);
  await loseDisk();
  for (let run = 0; run < 2; run++) await source.succeed("restore /b --topic u");
  expect([await source.values("u"), await source.offsets("h")]).toEqual(["a b c", `u-0@${await offsetOf(1, "u", 0)}`]);

  await world.settle(source.admin.cluster.deleteTopics(["u"]));
  await world.run({ forMs: 2000 });
  await source.succeed("topics create u --partitions 1");
  for (let run = 0; run < 2; run++)
    expect((await source.succeed("restore /b --topic u")).stderr).not.toContain("refilled");
  expect(await source.values("u")).toBe("a b c");
});

test("counts the committed records that an outdated replica has aborted", async () => {
  const { source, world, brokers } = await withBackup();
  await world.settle(source.admin.cluster.createTopic({ name: "__transaction_state", assignment: [[2]] }));
  await source.succeed("topics create u --replica-assignment 2:1");
  const producer = await source.openTransaction("u", "committed");
  await source.write("u", "a");
  await brokers.stop(1);
  await world.settle(producer.commit());
  await source.write("u", "b");
  await source.odradek("backup /b --topic u --timeout 1000");
  // After a commit in a later epoch, the coordinator has no proof of the first one.
  const successor = await source.openTransaction("u", "later");
  await world.settle(successor.commit());
  await brokers.stop(2);
  await brokers.start(1);
  await world.run({ forMs: 10_000 });
  await brokers.start(2);
  await world.run({ forMs: 5000 });
  expect(await source.odradek("restore /b --topic u")).toMatchObject(
    failure("u-0 has aborted 1 record that the backup"),
  );
  expect(await source.values("u")).toBe("a b");
});

test("a refill whose next records have been pruned names the restore that reads the rest", async () => {
  const { source, world, operator, deleteBefore, loseDisk } = await withBackup();
  await source.write("t", "g".repeat(5000), 1);
  await source.succeed("backup /b");
  await deleteBefore(7);
  await source.write("t", "h", 1);
  await source.succeed("backup /b --keep 1d");
  const unpruned = copyDisk(operator);
  await source.succeed("backup /b --keep 1ms");
  const pruned = copyDisk(operator);
  await loseDisk();
  restoreDisk(operator, unpruned);
  void source.begin(`${REFILL} --no-skip-deleted --throttle 1K`);
  await world.run({ forMs: 2000 });
  restoreDisk(operator, pruned);
  const refusal = await source.odradek(`${REFILL} --no-skip-deleted`);
  expect(refusal).toMatchObject(failure("has pruned the next records"));
  await source.succeed(`restore /b ${/restore with (.*) NAME/.exec(refusal.stderr)[1]} rest`);
  expect(await source.values("rest", 1)).toBe("h");
});
