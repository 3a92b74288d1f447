// @tier gate
import { expect, test } from "vitest";
import { backupClusters } from "../../../test/support/simulated/backup-clusters.ts";
import { diskUse } from "../../../test/support/simulated/disk-use.ts";
import { deletePartitionRecords } from "../../admin/partitions.ts";
import { alterScramUser } from "../../kafka/client/admin/scram-users.ts";
import { joinGroup } from "../../kafka/protocol/messages/join-group.ts";
import { prepareMetrics, renderMetrics } from "../../lib/metrics.ts";
import { encodeJson, requireManifest } from "../backup/format/manifest.ts";

const failure = (code: number | string, text: string) => ({ code, stderr: expect.stringContaining(text) });

/** Topic t is on broker 2, and the source's groups are on broker 1. */
async function withRestoredTarget() {
  const clusters = await backupClusters({ source: 2, settings: ["unclean.leader.election.enable=true"] });
  const { source, world } = clusters;
  await world.settle(source.admin.cluster.createTopic({ name: "__consumer_offsets", assignment: [[1]] }));
  await source.succeed("topics create t --replica-assignment 2");
  const deleteBefore = ({ admin }: typeof source, offset: number) =>
    world.settle(deletePartitionRecords(admin.client, [{ topic: "t", partition: 0, offset }], 5000));
  const add = async (values: string) => {
    await source.write("t", values);
    await source.succeed("backup /b --keep 1s");
  };
  /** The source deletes all its records, and the backup prunes them. */
  const replaceWith = async (values: string) => {
    await deleteBefore(source, -1);
    await add(values);
    await world.run({ forMs: 1500 });
    await source.succeed("backup /b --keep 1s");
  };
  await add("a b");
  return { ...clusters, deleteBefore, add, replaceWith };
}

test("goes on in an emptied partition, but only if this copy's restore wrote its last record", async () => {
  const { source, target, deleteBefore, add } = await withRestoredTarget();
  await target.succeed("restore /b");
  await deleteBefore(target, 2);
  await add("c");
  await target.succeed("restore /b");
  expect(await target.values("t")).toBe("c");
  expect((await target.succeed("backup /target")).stdout).toContain("0 groups");
  expect(await target.odradek("restore /b --keep-records")).toMatchObject(failure(1, "has already deleted restored"));

  await target.write("t", "foreign");
  await deleteBefore(target, 4);
  await add("d e");
  await source.succeed("backup /other");
  for (const directory of ["/b", "/other"])
    expect(await target.odradek(`restore ${directory}`)).toMatchObject(
      failure("ERR_RESTORE", "has had records before"),
    );
});

test("the restore's own group is not in the lag metrics", async () => {
  const { target, brokers, world } = await withRestoredTarget();
  await target.succeed("restore /b");
  await target.commit("g", "t", 1);
  expect(await world.settle(target.admin.groups.list())).toHaveLength(2);
  const { families } = brokers.broker(3);
  await world.settle(prepareMetrics(families));
  const labels = [...renderMetrics(families)].join("").match(/consumergroup="[^"]*"/g);
  expect([...new Set(labels)]).toEqual(['consumergroup="g"']);
});

test("--advance-groups moves only groups without members, and only forwards", async () => {
  const { source, target, brokers, add } = await withRestoredTarget();
  const groups = ["idle", "ahead", "running"];
  for (const group of groups) await source.commit(group, "t", 1);
  await add("c d");
  await target.succeed("restore /b");
  await target.commit("ahead", "t", 4);
  const protocols = [{ name: "range", metadata: Buffer.alloc(0) }];
  await brokers.send(3, joinGroup, 0, {
    groupId: "running",
    memberId: "",
    sessionTimeoutMs: 60_000,
    protocolType: "test",
    protocols,
  });
  for (const group of groups) await source.commit(group, "t", 3);
  await add("e");
  expect((await target.succeed("restore /b --advance-groups")).stderr).toContain("Group running has members");
  for (const [group, offset] of Object.entries({ idle: 3, ahead: 4, running: 1 }))
    expect(await target.offsets(group)).toBe(`t-0@${offset}`);

  await source.succeed("topics create u --partitions 1");
  await source.commit("running", "u", 0);
  await add("f");
  for (const command of ["restore /b --dry-run", "restore /b"])
    expect(await target.odradek(command)).toMatchObject(failure(1, "Stop its consumers"));
});

test("follows a pruned backup, and reports the records that were pruned before it got them", async () => {
  const { source, target, deleteBefore, add, replaceWith } = await withRestoredTarget();
  await replaceWith("c d");
  await target.succeed("restore /b");
  await source.commit("g", "t", 3);
  await replaceWith("e f");
  await target.succeed("restore /b");
  expect([await target.values("t"), await target.offsets("g")]).toEqual(["c d e f", "t-0@1"]);

  await deleteBefore(target, 4);
  await add("g");
  await target.succeed("restore /b");
  await add("missed");
  await replaceWith("h i");
  expect(await target.odradek("restore /b")).toMatchObject(failure(1, "t-0 goes on without 1 record"));
  await source.commit("g", "t", 9);
  await add("j");
  await target.succeed("restore /b --advance-groups");
  expect([await target.values("t"), await target.offsets("g")]).toEqual(["g h i j", "t-0@6"]);
});

test("names deleted records, and --skip-deleted also leaves out those deleted between its runs", async () => {
  const { source, target, deleteBefore, add } = await withRestoredTarget();
  await deleteBefore(source, 1);
  await add("c");
  expect((await target.succeed("restore /b --dry-run")).stderr).toContain(
    "1 record that had been deleted from the source (t-0 before offset 1)",
  );
  await target.succeed("restore /b --skip-deleted");
  await add("d e");
  await deleteBefore(source, 4);
  await source.commit("g", "t", 5);
  await add("f");
  for (let run = 0; run < 2; run++) await target.succeed("restore /b --skip-deleted");
  expect([await target.values("t"), await target.offsets("g")]).toEqual(["b c e f", "t-0@3"]);
});

test("--skip-deleted says that it cannot apply to a backup that lacks the source's log start", async () => {
  const { target, world, operator, put } = await withRestoredTarget();
  const notices = async () => (await target.succeed("restore /b --skip-deleted --dry-run")).stderr;
  expect(await notices()).not.toContain("despite --skip-deleted");
  const manifest = await world.settle(requireManifest(operator.host.disk, "/b"));
  manifest.topics[0].partitions[0].sourceStart = undefined;
  put("/b/backup.json", encodeJson(manifest));
  expect(await notices()).toContain("despite --skip-deleted");
});

test("refills from a pruned backup, also after a run with other options that only moved the groups", async () => {
  const { source, brokers, world, operator, deleteBefore, add, replaceWith } = await withRestoredTarget();
  const slow = "d".repeat(900);
  await replaceWith(`c ${slow} e`);
  await deleteBefore(source, 3);
  await source.commit("g", "t", 4);
  await add("f");
  await brokers.stop(2);
  brokers.replace(2);
  await brokers.start(2);
  await world.run({ forMs: 2000 });
  void source.begin("restore /b --topic t --skip-deleted --throttle 1K");
  await world.run({ forMs: 1500 });
  operator.kill();
  expect([await source.values("t"), await source.offsets("g")]).toEqual(["", "t-0@1"]);
  for (let run = 0; run < 2; run++) await source.succeed("restore /b --topic t");
  expect([await source.values("t"), await source.offsets("g")]).toEqual([`c ${slow} e f`, "t-0@2"]);
});

test("neither offers nor restores a copy that was pruned", async () => {
  const { source, target, world, add, replaceWith } = await withRestoredTarget();
  await world.settle(source.admin.cluster.deleteTopics(["t"]));
  await world.run({ forMs: 500 });
  await source.succeed("topics create t --partitions 1");
  await add("x");
  await replaceWith("y");
  expect((await source.succeed("backup /b --list")).stdout).toMatch(/t +1 .* pruned\s+t +2 .* current/);
  expect(await target.odradek("restore /b --topic t --copy 1")).toMatchObject(failure("ERR_BACKUP", "was pruned"));
  expect((await target.succeed("restore /b")).stderr).not.toContain("--copy");
  expect(await target.values("t")).toBe("y");
});

/** The target has all files but the last. A run begins a new file once the source has deleted a part of the one before. */
async function withFiles(files: number) {
  const clusters = await withRestoredTarget();
  const { source, target, deleteBefore } = clusters;
  for (let file = 1; file <= files; file++) {
    if (file === files) await target.succeed("restore /b");
    await deleteBefore(source, 2 * file - 1);
    await source.write("t", "a b");
    await source.commit("g", "t", 2 * file - 1);
    await source.succeed("backup /b --keep 30d");
  }
  return clusters;
}

test.each([2, 20])("reads only the new file behind %d old ones, and verifies it first", async (files) => {
  const { target, operator, put } = await withFiles(files);
  const path = `/b/topics/1-t/0/${String(2 * files).padStart(20, "0")}.log`;
  const intact = operator.disk.peek(path);
  // Only the file's checksum covers a batch's leader epoch.
  operator.disk.corrupt(path, 15);
  expect(await target.odradek("restore /b")).toMatchObject(failure("ERR_BACKUP_DAMAGED", "nothing was restored"));
  put(path, intact);
  const { readBytes } = await diskUse([operator], /\.log$/, () => target.succeed("restore /b --advance-groups"));
  expect(readBytes).toBe(2 * intact.length);
  expect(await target.records("t")).toHaveLength(2 * files + 2);
  expect(await target.offsets("g")).toBe(`t-0@${2 * files - 1}`);
});

test("writes no unverified file if the topic is deleted while the backup is read", async () => {
  const { target, operator, world } = await withFiles(2);
  operator.disk.hang({ under: "/b/topics", ms: 5000 });
  const running = target.begin("restore /b");
  await world.run({ forMs: 2000 });
  await world.settle(target.admin.cluster.deleteTopics(["t"]));
  expect(await world.settle(running)).toMatchObject(failure("ERR_RESTORE", "t-0 lost records"));
  await target.succeed("restore /b");
  expect(await target.values("t")).toBe("a b a b a b");
});

test("a recreated topic stops alone, and a retention that the source has raised is named", async () => {
  const { source, target, world, add } = await withRestoredTarget();
  await source.succeed("topics create u --partitions 1");
  await source.write("u", "old");
  await add("c");
  await target.succeed("restore /b");
  await source.succeed("topics delete u");
  await source.succeed("topics alter t --set retention.ms=-1");
  await world.run({ forMs: 1000 });
  await source.succeed("topics create u --partitions 1");
  await source.write("u", "new");
  await add("d");
  const result = await target.odradek("restore /b");
  for (const text of ["Topic u was not restored", "Topic t deletes records here"])
    expect(result).toMatchObject(failure(1, text));
  expect([await target.values("t"), await target.values("u")]).toEqual(["a b c d", "old"]);

  await target.succeed("topics delete u");
  await target.succeed("topics alter t --set retention.ms=-1");
  await world.run({ forMs: 1000 });
  expect((await target.succeed("restore /b")).stderr).not.toContain("deletes records");
  expect(await target.values("u")).toBe("new");

  await target.write("u", "an application's");
  await add("e");
  expect((await target.odradek("restore /b")).stderr).not.toContain("recreated");
  expect(await target.values("t")).toBe("a b c d");
});

test("names the access that the source has withdrawn, but not the target's own", async () => {
  const settings = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"];
  const { source, target, world } = await backupClusters({ settings });
  const mechanism = "SCRAM-SHA-256";
  const setPassword = ({ admin }: typeof source, user: string, password: string) =>
    world.settle(alterScramUser(admin.client, user, { set: [{ mechanism, password, iterations: 4096 }] }));
  const feed = async () => {
    await source.succeed("backup /b --zookeeper zookeeper:2181");
    const { stderr } = await target.succeed("restore /b --zookeeper zookeeper:2181/target");
    return stderr.match(/(?<=still has )[^.]+/g);
  };
  await source.succeed("topics create t --partitions 1");
  await source.write("t", "a");
  for (const user of ["changed", "deleted", "same"]) await setPassword(source, user, "first");
  await source.succeed("acls add --principal User:same --operation Read --topic t");
  await setPassword(target, "own", "first");
  await target.succeed("acls add --principal User:own --operation Read --topic t");
  expect([await feed(), await feed()]).toEqual([null, null]);

  await setPassword(source, "changed", "second");
  await world.settle(alterScramUser(source.admin.client, "deleted", { remove: [mechanism] }));
  await source.succeed("acls remove --principal User:same --yes");
  expect(await feed()).toEqual([
    "ACLs that the source has removed: Allow User:same Read on Topic t",
    "users that the source has deleted: deleted",
    "passwords that the source has changed: changed",
  ]);
});
