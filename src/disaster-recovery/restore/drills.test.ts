// @tier gate
import { expect, test } from "vitest";
import { backupClusters, renumberRestores } from "../../../test/support/simulated/backup-clusters.ts";
import { alterScramUser } from "../../kafka/client/admin/scram-users.ts";
import { joinGroup } from "../../kafka/protocol/messages/join-group.ts";
import { readUserNames } from "../backup/user-names.ts";

const SECURED = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"];
const failure = (code: number | string, text: string) => ({ code, stderr: expect.stringContaining(text) });

async function withBackup() {
  const clusters = await backupClusters({ settings: SECURED });
  const { source, world } = clusters;
  await source.succeed("topics create t --partitions 1 --config cleanup.policy=compact");
  for (const key of "abcdef") await source.write("t", key.repeat(900));
  await source.commit("g", "t", 4);
  await source.succeed("acls add --principal shop --topic t --operation Read");
  await source.succeed("backup /b");
  const deleteTopic = async () => {
    await world.settle(source.admin.cluster.deleteTopics(["t"]));
    await world.run({ forMs: 500 });
  };
  const stateOf = async (cluster: typeof source) => [
    await cluster.content("t"),
    await cluster.configs("t"),
    await cluster.offsets("g"),
  ];
  return { ...clusters, deleteTopic, stateOf, original: await stateOf(source) };
}

test("a dry run counts what the real run restores, and does not even create the offsets topic", async () => {
  const { source, target, world } = await withBackup();
  const password = { mechanism: "SCRAM-SHA-256", password: "secret", iterations: 4096 } as const;
  await world.settle(alterScramUser(source.admin.client, "shop", { set: [password] }));
  await source.succeed("quotas set --user shop producer_byte_rate=1000");
  await source.succeed("topics alter t --partitions 2");
  await source.succeed("topics create u --partitions 1");
  await source.succeed("backup /b --zookeeper zookeeper:2181");
  await target.succeed("topics create t --partitions 1");
  const everything = async () => [
    await world.settle(target.admin.cluster.topics({ internal: true })),
    await world.settle(readUserNames(target.admin.client)),
    await target.configs("t"),
    await target.values("t"),
    await target.succeed("acls list"),
    await target.succeed("quotas list"),
  ];
  const before = await everything();
  const restore = "restore /b --zookeeper zookeeper:2181/target";
  expect((await target.succeed(`${restore} --metadata-only --dry-run`)).stdout).toContain(
    "Would restore the configs of 1 topic, 1 user, 1 ACL and 1 quota.",
  );
  const dry = await target.succeed(`${restore} --dry-run`);
  await world.run({ forMs: 1000 });
  expect(await everything()).toEqual(before);
  expect((await target.succeed(restore)).stdout).toBe(dry.stdout.replace("Would restore", "Restored"));
});

test("--as restores beside the live topic, and leaves its running group and the ACLs alone", async () => {
  const { source, brokers, world, stateOf, original } = await withBackup();
  await source.succeed("acls remove --principal shop --yes");
  const protocols = [{ name: "range", metadata: Buffer.alloc(0) }];
  await brokers.send(1, joinGroup, 0, {
    groupId: "g",
    memberId: "",
    sessionTimeoutMs: 60_000,
    protocolType: "test",
    protocols,
  });
  const groups = await world.settle(source.admin.groups.list());
  expect(await source.odradek("restore /b")).toMatchObject(failure("ERR_RESTORE", "--as"));
  expect((await source.succeed("restore /b --topic t --as drill")).stdout).toContain("0 groups, 0 users, 0 ACLs");
  expect([await source.content("drill"), await source.configs("drill")]).toEqual(original.slice(0, 2));
  expect([await stateOf(source), await world.settle(source.admin.groups.list())]).toEqual([original, groups]);

  for (const [options, text] of [
    ["--as u", "need exactly one --topic"],
    ["--copy 1 --topic t --topic u", "need exactly one --topic"],
    ["--topic t --as t", "the topic's own name"],
    ["--topic t --as a/b", "may hold ASCII letters"],
    ["--topic t --as __consumer_offsets", "an internal topic"],
    ["--topic t --as u --offset-gap 1", "cannot be used with"],
    ["--topic t --copy 2", "topic t has only copy 1"],
    ["--topic none", "odradek backup /b --list"],
  ])
    expect((await source.odradek(`restore /b ${options}`)).stderr).toContain(text);
  expect((await source.topics()).toSorted()).toEqual(["drill", "t"]);
});

test("a backup leaves out a half-restored topic, and a restore passes over a copy of one", async () => {
  renumberRestores();
  const { source, target, world, operator, deleteTopic, stateOf, original } = await withBackup();
  const states = async () =>
    JSON.parse((await source.succeed("backup /b --list --json")).stdout).copies.map(({ state }) => state);
  await deleteTopic();
  void source.begin("restore /b --topic t --throttle 1K");
  await world.run({ forMs: 2500 });
  operator.kill();
  expect((await source.succeed("backup /b")).stderr).toContain("Topic t is left out until its restore has finished");
  expect(await states()).toEqual(["current"]);

  await source.write("t", "meanwhile");
  for (const command of ["backup /b", "backup /b", "backup /b --check"])
    expect((await source.odradek(command)).code).toBe(1);
  expect(await target.odradek("restore /b")).toMatchObject(failure("ERR_BACKUP_INCOMPLETE", "They are in copy 2"));
  await target.succeed("restore /b --topic t --copy 1 --dry-run");
  expect(await states()).toEqual(["replaced", "half-restored"]);
  await deleteTopic();
  for (const cluster of [source, target]) {
    const { stderr } = await cluster.succeed("restore /b --allow-incomplete");
    expect(await stateOf(cluster)).toEqual(original);
    await cluster.succeed(`restore /b ${/--topic t --copy 2.*/.exec(stderr)[0]}`);
    expect(await cluster.values("NAME")).toContain("meanwhile");
  }
});

test("a backup whose only copy of a topic is half-restored is incomplete until that restore has finished", async () => {
  const { source, target, world, operator, deleteTopic, stateOf, original } = await withBackup();
  await deleteTopic();
  void source.begin("restore /b --topic t --throttle 1K");
  await world.run({ forMs: 2500 });
  operator.kill();
  for (const command of ["backup /new", "backup /new --check"]) {
    const { code, stdout } = await source.odradek(`${command} --json`);
    expect([code, stdout]).toEqual([1, expect.stringContaining("Copy 1 of topic t was taken during an unfinished")]);
  }
  expect(await target.odradek("restore /new")).toMatchObject(failure("ERR_BACKUP_INCOMPLETE", "unfinished restore"));
  for (const command of ["restore /b --topic t", "backup /new", "backup /new --check"]) await source.succeed(command);
  await target.succeed("restore /new");
  expect(await stateOf(target)).toEqual(original);
});

test("a record that arrives before the restore's first does not take its place", async () => {
  renumberRestores();
  const { target, world } = await withBackup();
  await target.succeed("topics create t --partitions 1");
  const running = target.begin("restore /b");
  await world.run({ forMs: 700 });
  await target.write("t", "early");
  expect(await world.settle(running)).toMatchObject(failure("ERR_RESTORE", "another producer wrote to t-0"));
  expect(await target.values("t")).toBe("early");
});

test("a restore first tells its plan, and keeps the quota that another sets after it has made that plan", async () => {
  const { source, target, world } = await backupClusters();
  await source.succeed("topics create t --partitions 1");
  await source.write("t", `a b ${"c".repeat(10_000)}`);
  await source.commit("g", "t", 2);
  await source.succeed("quotas set --user shop producer_byte_rate=1000");
  await source.succeed("backup /b");
  const running = target.begin("restore /b --throttle 1K --json");
  await world.run({ forMs: 2000 });
  expect(await target.topics()).toEqual(["t"]);
  await target.succeed("quotas set --user shop producer_byte_rate=7777");
  await target.commit("g", "t", 0);

  const { stdout, stderr } = await world.settle(running, 300_000);
  expect(stderr).toMatch(/Plan:\n {2}- Create 1 topic: t\..*Add 1 quota.* copied/s);
  expect(JSON.parse(stdout)).toMatchObject({
    restored: { records: 3, groups: 1, quotas: 0 },
    notices: [expect.stringContaining("has skipped"), expect.stringContaining("stays 7777, not 1000")],
  });
  expect((await target.succeed("quotas list")).stdout).toContain("7777");
  expect(await target.offsets("g")).toBe("t-0@2");
});
