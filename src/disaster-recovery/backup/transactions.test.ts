import { expect, test } from "vitest";
import { backupClusters } from "../../../test/support/simulated/backup-clusters.ts";

const WHOLE = "transactions are whole";

test("a backup and its check say whether transactions are known to be whole", async () => {
  const { source, target, world, operator } = await backupClusters();
  const output = async (cluster: typeof source, command: string) => {
    const { stdout, stderr } = await cluster.odradek(command);
    return stdout + stderr;
  };
  const expectAll = async (flags: string, text: string) => {
    for (const command of [`backup /b${flags}`, "backup /b --check"])
      expect(await output(source, command)).toContain(text);
  };
  const commit = async (value: string) => world.settle((await source.openTransaction("t", value)).commit());
  for (const topic of ["t", "u"]) await source.succeed(`topics create ${topic} --partitions 1`);
  await source.write("t", "plain");
  for (const command of ["backup /b", "backup /b --check"])
    expect(await output(source, command)).not.toContain("whole");

  await commit("a");
  await expectAll("", WHOLE);
  // A run that adds no record, as during an outage, splits no transaction.
  await expectAll(" --topic t", WHOLE);
  expect(await output(target, "restore /b --dry-run --topic t")).toContain("--topic may leave out");
  const untilMs = source.admin.client.host.clock.wallMs();
  await source.write("t", "later", 0, untilMs + 1);
  await expectAll(" --topic t", "the last run had --topic");
  await expectAll("", WHOLE);
  expect(await output(target, `restore /b --dry-run --until ${new Date(untilMs).toISOString()}`)).toContain(WHOLE);

  await source.write("t", "x".repeat(30_000));
  void source.begin("backup /b --throttle 1K");
  await world.run({ forMs: 15_000 });
  operator.kill();
  expect(await output(source, "backup /b --check")).toContain("the last run did not finish");
  await source.openTransaction("t", "open");
  await source.write("t", "behind");
  await expectAll(" --timeout 1000", "whole: committed records wait behind an open transaction");
});

test("without a pause, a run is whole unless a transaction ends during its cut", async () => {
  const { source, world } = await backupClusters({ target: 0 });
  const backUp = "backup /b --no-whole-transactions";
  for (const topic of ["t", "u"]) await source.succeed(`topics create ${topic} --partitions 1`);
  await world.settle((await source.openTransaction("t", "earlier")).commit());
  const long = await source.openTransaction("t", "open");
  expect((await source.succeed(backUp)).stdout).toContain(WHOLE);

  await source.write("u", "plain");
  const running = source.begin(backUp);
  // Each cut waits half a second for the open transaction.
  await world.run({ forMs: 900 });
  await world.settle(long.commit());
  expect((await world.settle(running)).stdout).toContain("not known to be whole: the last run did not pause them");
  expect((await source.succeed(backUp)).stdout).toContain(WHOLE);
});

test("a login without rights on the cluster takes a whole backup of its own topics", async () => {
  const settings = [
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "allow.everyone.if.no.acl.found=true",
  ];
  const { source, target, world } = await backupClusters({ settings });
  for (const topic of ["shop.a", "shop.b", "other"]) await source.succeed(`topics create ${topic} --partitions 1`);
  await world.settle((await source.openTransaction("shop.a", "a")).commit());
  await source.succeed("acls add --principal ANONYMOUS --cluster --operation ClusterAction");
  const { stdout, stderr } = await source.succeed("backup /b --topic shop.*");
  expect(stdout).toMatch(/holds 2 topics.*transactions are whole/);
  expect(stderr).toContain("Going on without ZooKeeper");
  await target.succeed("restore /b");
  expect(await target.values("shop.a")).toBe("a");
});

test("compaction casts doubt on transactions only if it may have used records behind the cut", async () => {
  const { source, world } = await backupClusters({ target: 0, settings: ["log.cleaner.backoff.ms=200"] });
  const configs = "--config cleanup.policy=compact --config segment.bytes=3000 --config min.cleanable.dirty.ratio=0.01";
  await source.succeed(`topics create t --partitions 1 ${configs}`);
  await world.settle((await source.openTransaction("t", "a", "a")).commit());
  const replace = async () => {
    for (let count = 0; count < 3; count++) await source.write("t", "x".repeat(2000));
    await world.run({ forMs: 500 });
  };
  await replace();
  expect((await source.succeed("backup /b")).stdout).toContain(WHOLE);
  await replace();
  const running = source.begin("backup /b --throttle 1K");
  await world.run({ forMs: 1000 });
  await replace();
  expect((await world.settle(running)).stdout).toContain("compaction may have removed records of t-0");
});

test("a cluster that has never had a transaction is cut at once, and gets no topic for them", async () => {
  const { source, world } = await backupClusters();
  await source.succeed("topics create t --partitions 1");
  const startMs = world.nowMs;
  await source.succeed("backup /b");
  expect(world.nowMs - startMs).toBeLessThan(2000);
  const topics = await world.settle(source.admin.cluster.topics({ internal: true }));
  expect(topics.map(({ name }) => name)).not.toContain("__transaction_state");
});
