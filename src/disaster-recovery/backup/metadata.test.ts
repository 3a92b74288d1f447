// @tier gate
import { expect, test } from "vitest";
import { shortOrFull } from "../../../test/support/harness/iterations.ts";
import { backupClusters } from "../../../test/support/simulated/backup-clusters.ts";
import { withoutVersions } from "../../../test/support/simulated/old-backup-file.ts";
import { aclsThroughBrokers } from "../../admin/acls.ts";
import { alterScramUser } from "../../kafka/client/admin/scram-users.ts";
import { LOST_CONFIGS, suspendRetention } from "../../kafka/marks/suspended-retention.ts";
import { sanitizeName } from "../../kafka/znodes/names.ts";
import { readConsumerOffset, writeConsumerOffset } from "../../kafka/znodes/operations.ts";
import { requireManifest } from "./format/manifest.ts";
import { readMetadata } from "./format/metadata.ts";
import { mergeConfigs } from "../restore/plan/configs.ts";
import { loginNames } from "./user-names.ts";

const ZOOKEEPER = "--zookeeper zookeeper:2181";
const BACKUP = `backup /b ${ZOOKEEPER}`;
const DAY_MS = 86_400_000;
const CONFIGS = { "cleanup.policy": "compact" };
const failure = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) });

async function withBackup(target = 0) {
  const settings = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"];
  const clusters = await backupClusters({ settings, target });
  const { source, world, operator } = clusters;
  const setPassword = (password: string) =>
    world.settle(
      alterScramUser(source.admin.client, "shop", {
        set: [{ mechanism: "SCRAM-SHA-256", password, iterations: 4096 }],
      }),
    );
  await setPassword("first");
  await source.succeed("topics create t --partitions 1 --config cleanup.policy=compact");
  await source.succeed("acls add --principal shop --topic t --operation Read");
  await source.succeed("quotas set --user shop producer_byte_rate=1000");
  await source.write("t", "a");
  await source.succeed(BACKUP);
  return {
    ...clusters,
    setPassword,
    metadata: (untilMs?: number) => world.settle(readMetadata(operator.host.disk, "/b", untilMs)),
    versions: async () => JSON.parse((await source.succeed("backup /b --versions --json")).stdout).versions,
    /** Leaves the cluster as a recovery without a backup does. */
    loseMetadata: async () => {
      await world.settle(alterScramUser(source.admin.client, "shop", { remove: ["SCRAM-SHA-256"] }));
      await world.settle(aclsThroughBrokers(source.admin.client).remove([{}]));
      await source.succeed("acls add --principal odradek-recover --topic * --operation All --deny");
      for (const [key, value] of Object.entries(LOST_CONFIGS))
        await source.succeed(`topics alter t --set ${key}=${value}`);
    },
  };
}

test("--versions says what changed in each version, and shows no password", async () => {
  const { source, versions, metadata, setPassword } = await withBackup();
  await source.succeed("topics alter t --set retention.ms=1000");
  await source.succeed("topics create u --partitions 1");
  await source.succeed("quotas set --user shop producer_byte_rate=5");
  await source.succeed("acls add --principal shop --topic u --operation Write");
  await setPassword("second");
  await source.succeed(BACKUP);
  expect((await versions()).map(({ changes }) => changes)).toEqual([
    [],
    [
      "user shop: password changed",
      "topic t: retention.ms 604800000 -> 1000",
      "topic u: added",
      'quota of user "shop": producer_byte_rate 1000 -> 5',
      "ACL Allow User:shop Write on Topic u: added",
    ],
  ]);
  const { stdout } = await source.succeed("backup /b --versions");
  expect(stdout).toContain("\n  topic t: retention.ms 604800000 -> 1000\n");
  expect(JSON.stringify((await metadata())?.credentials)).toContain("stored_key");
  expect(stdout).not.toContain("stored_key");
});

test("a run that cannot reach the cluster's ZooKeeper fails after one timeout, but prunes and can be restored", async () => {
  const { source, target, world, brokers, operator } = await withBackup(1);
  await source.inZooKeeper(writeConsumerOffset("billing", "t", 0, 1));
  await source.succeed("backup /b");
  world.net.partition([operator], [brokers.zookeeperNode]);
  await source.write("t", "b");
  const sinceMs = world.nowMs;
  const run = await source.odradek("backup /b --keep 1d --timeout 5s");
  expect(run).toMatchObject({ ...failure("add --without-zookeeper"), stdout: expect.stringContaining("Pruned") });
  expect(world.nowMs - sinceMs).toBeLessThan(9000);
  world.net.heal();
  expect((await target.succeed("restore /b")).stdout).toMatch(/2 records .* 1 user/);
  expect(await target.inZooKeeper(readConsumerOffset("billing", "t", 0))).toBe(1);
  world.net.partition([operator], [brokers.zookeeperNode]);
  await source.succeed("backup /b --without-zookeeper");
});

test("--topic takes patterns, but a topic's name is none", async () => {
  const { source } = await backupClusters({ target: 0 });
  for (const topic of ["a.b", "axb", "c1", "c2"]) await source.succeed(`topics create ${topic} --partitions 1`);
  const listed = async (flags = "") =>
    JSON.parse((await source.succeed(`backup /b --list --json${flags}`)).stdout).copies.map(({ topic }) => topic);
  await source.succeed("backup /b --topic a.b --topic c\\d|__.*");
  expect([await listed(), await listed(" --topic .*2")]).toEqual([["a.b", "c1", "c2"], ["c2"]]);
  expect((await source.odradek("backup /b --topic x*")).stderr).toContain("no topic of the cluster matches");
  expect((await source.odradek("backup /b --topic *")).code).toBe("ERR_USAGE");
});

test("names what is gone, and the command that it gives brings it back with retention suspended", async () => {
  const { source, target, metadata, versions, loseMetadata } = await withBackup(1);
  const before = await metadata();
  await source.succeed(BACKUP);
  await loseMetadata();
  const { stderr } = await source.succeed(BACKUP);
  const gone = ["1 user (shop)", "1 ACL", "configs of 1 topic (t)"];
  expect(stderr).toContain(gone.join(", "));
  await source.succeed(BACKUP);
  expect(await versions()).toMatchObject([
    { users: 1, gone: [] },
    { users: 0, gone },
  ]);

  expect(await source.odradek("restore /b --metadata-only")).toMatchObject(failure("Choose another with --until"));
  expect(await source.odradek("restore /b --metadata-only --until 1980-01-01T00:00")).toMatchObject({
    code: "ERR_BACKUP",
  });
  const command = /run odradek (.*)/.exec(stderr)?.[1] ?? "";
  expect((await source.succeed(command)).stderr).toMatch(/odradek retention confirm.*User:odradek-recover/s);
  expect(await source.configs("t")).toEqual(suspendRetention(CONFIGS));
  expect((await source.succeed(BACKUP)).stderr).not.toContain("Gone");
  const after = await metadata();
  expect(after?.credentials).toEqual([before?.credentials[0]]);
  expect(after?.manifest.acls).toContainEqual(before?.manifest.acls[0]);

  expect((await target.succeed("restore /b")).stderr).toContain("odradek retention confirm");
  expect(await target.configs("t")).toEqual(suspendRetention(CONFIGS));
});

test("the metadata of an earlier release becomes a version, which --until selects and --check verifies", async () => {
  const { source, target, world, operator, put, metadata, versions, loseMetadata } = await withBackup(1);
  const rewriteAsEarlierRelease = async (): Promise<number> => {
    const manifest = await world.settle(requireManifest(operator.host.disk, "/b"));
    put("/b/backup.json", withoutVersions(manifest));
    return manifest.startedMs;
  };
  const before = await metadata();
  delete before?.manifest.readMs.groupConfigs;
  const firstMs = await rewriteAsEarlierRelease();
  await loseMetadata();
  await source.succeed(BACKUP);
  await rewriteAsEarlierRelease();
  await source.succeed(BACKUP);
  expect(await versions()).toHaveLength(2);
  expect([await metadata(firstMs - 1), await metadata(firstMs + 1)]).toEqual([undefined, before]);

  const { stdout } = await target.succeed(`restore /b --until ${new Date(firstMs).toISOString()} ${ZOOKEEPER}/target`);
  expect(stdout).toContain("1 user, 1 ACL and 1 quota");
  expect(await target.configs("t")).toEqual(CONFIGS);
  operator.host.disk.removeSync(`/b/metadata/${firstMs}.json`);
  expect((await source.odradek("backup /b --check")).stdout).toContain(`${firstMs}.json is damaged`);
});

test("a replaced password survives a power loss at every disk operation", async () => {
  const { source, world, operator, metadata, setPassword } = await withBackup();
  const run = { isOver: false };
  for (let calls = 1; !run.isOver; calls += shortOrFull(4, 1)) {
    const before = await metadata();
    await setPassword(`password ${calls}`);
    const goal = operator.disk.calls + calls;
    void source.begin(BACKUP).then(() => (run.isOver = true));
    await world.run({ until: () => run.isOver || operator.disk.calls >= goal, withinMs: 60_000 });
    operator.powerLoss();
    await source.succeed(BACKUP);
    expect(await metadata(before?.manifest.startedMs)).toEqual(before);
    expect((await metadata())?.credentials).not.toEqual(before?.credentials);
  }
});

test.each([
  ["retention.ms", "999", true],
  ["retention.ms", "1001", false],
  ["retention.ms", "-1", false],
  ["retention.bytes", "5000", true],
  ["cleanup.policy", "compact,delete", true],
  ["cleanup.policy", "delete", false],
  ["flush.ms", "1", false],
])("restoring %s=%s suspends retention: %s", (key, value, isSuspended) => {
  const overrides = { "segment.ms": "7" };
  const effective = { "cleanup.policy": "delete", "retention.ms": "1000", "retention.bytes": "-1" };
  const merged = { ...overrides, [key]: value };
  expect(mergeConfigs({ code: 0, overrides, effective }, { [key]: value })).toEqual(
    isSuspended ? suspendRetention(merged) : merged,
  );
});

test("takes the ACLs of a broker without ZooKeeper only if it has no others, and gives them no time", async () => {
  const { source, world, brokers, operator, metadata } = await withBackup();
  const { acls, readMs } = (await metadata()).manifest;
  await source.succeed("acls add --principal other --topic t --operation Read");
  world.net.partition([brokers.node(1)], [brokers.zookeeperNode]);
  for (const directory of ["/b", "/new"])
    expect(await source.odradek(`backup ${directory} --timeout 2000`)).toMatchObject(
      failure("The ACLs were not copied"),
    );
  expect((await metadata()).manifest).toMatchObject({ acls, readMs });
  const first = await world.settle(requireManifest(operator.host.disk, "/new"));
  expect([first.acls.length, first.readMs.acls]).toEqual([2, undefined]);
});

test.each(["app@corp", "a@b,a%40b,a b", "50%,a+b", "plain"])(
  "finds the users %s, however the broker lists them",
  async (text) => {
    const names = text.split(",");
    for (const listed of [names, names.map(sanitizeName)])
      expect(await loginNames(listed, async (name) => names.includes(name))).toEqual(names);
  },
);

test("a change of configs that the cluster refuses is not reported as made", async () => {
  const settings = [
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "allow.everyone.if.no.acl.found=true",
  ];
  const { source } = await backupClusters({ settings, source: 1, target: 0 });
  await source.succeed("topics create t --partitions 1 --config retention.ms=60000");
  await source.succeed("backup /b");
  await source.succeed("topics alter t --unset retention.ms");
  await source.succeed("acls add --principal ANONYMOUS --topic t --operation Describe --operation DescribeConfigs");
  const result = await source.odradek("restore /b --metadata-only");
  expect(result).toMatchObject(failure("The configs of topic t were not restored"));
  expect(result.stderr).not.toMatch(/Topic t gets|suspended/);
});

test.each([4000, -400])("--until finds each version after a run whose clock was off by %i days", async (days) => {
  const { source, operator, metadata } = await withBackup();
  const times = [operator.host.clock.wallMs()];
  for (const [index, errorMs] of [0, days * DAY_MS, 0, 0].entries()) {
    operator.clock.step(DAY_MS + errorMs);
    await source.succeed(`topics create t${index} --partitions 1`);
    await source.succeed(BACKUP);
    operator.clock.step(-errorMs);
    if (index >= 2) times.push(operator.host.clock.wallMs());
  }
  const counts = [];
  for (const untilMs of times) counts.push((await metadata(untilMs)).manifest.topics.length);
  expect(counts).toEqual([1, 4, 5]);
  await source.succeed("backup /b --check");
});
