// @tier gate
import { expect, test } from "vitest";
import { PRODUCER } from "../../../test/support/simulated/backup-clusters.ts";
import { diskUse } from "../../../test/support/simulated/disk-use.ts";
import { FOLLOW, standbySites, STATUS, TAKE_OVER } from "../../../test/support/simulated/standby-sites.ts";
import { checkStandby } from "../../admin/doctor/check-standby.ts";
import { surveyCluster } from "../../admin/health/survey.ts";
import { listQuotas } from "../../admin/quotas.ts";
import { alterScramUser } from "../../kafka/client/admin/scram-users.ts";
import { TransactionalProducer } from "../../kafka/client/producer/transactional-producer.ts";
import { isFollowed } from "../../kafka/log/append/followed.ts";
import { readConfig } from "../../kafka/znodes/operations.ts";
import { paths } from "../../kafka/znodes/paths.ts";
import { listChildren } from "../../kafka/znodes/requests.ts";
import { userEntity } from "../../kafka/znodes/users.ts";
import { prepareMetrics, renderMetrics } from "../../lib/metrics.ts";
import { parseConnectString } from "../../zookeeper/client/connect-string.ts";

const refusal = (text: string) => ({ code: "ERR_STANDBY", stderr: expect.stringContaining(text) });
const naming = (text: string) => [expect.stringContaining(text)];

async function withTopic(sizes = {}, options = "--partitions 1") {
  const sites = await standbySites(sizes);
  await sites.source.succeed(`topics create t ${options}`);
  await sites.source.write("t", "a b");
  return sites;
}

test("a followed topic refuses other writes, and the marker of their transaction takes no offset", async () => {
  const { source, target, world, follow, caughtUp, logOf } = await withTopic();
  await follow();
  await expect(target.write("t", "x")).rejects.toThrow("expected 44");
  const producer = new TransactionalProducer(target.admin.client, PRODUCER);
  await world.settle(producer.init().then(() => producer.begin()));
  await expect(world.settle(producer.send({ topic: "t", partition: 0, key: null, value: null }))).rejects.toThrow(
    "this cluster is a standby",
  );
  await world.settle(producer.abort());
  await source.write("t", "c");
  expect(await caughtUp()).toMatchObject({ ok: true, doubt: null });
  expect(await logOf(target, "t")).toBe("0..3 0=a 1=b 2=c");
});

test("topics, partitions, configs, starts and groups follow, also backwards", async () => {
  const { source, target, world, follow, caughtUp, logOf } = await withTopic({
    targetSettings: ["log.retention.hours=1"],
  });
  for (const name of ["deleted", "recreated"]) {
    await source.succeed(`topics create ${name} --partitions 1`);
    await source.write(name, "old old");
  }
  for (const name of ["t", "own"])
    await target.succeed(`topics create ${name} --partitions 1 --config segment.ms=5000`);
  for (const group of ["g", "gone"]) await source.commit(group, "t", 2);
  await follow();
  await target.commit("drill", "t", 1);

  await world.settle(source.admin.cluster.deleteTopics(["deleted", "recreated"]));
  await source.succeed("topics create recreated --partitions 1");
  await source.write("recreated", "new");
  await source.succeed("topics trim t --before-offset 1");
  await source.succeed("topics alter t --partitions 2 --set max.message.bytes=5000");
  await source.write("t", "c", 1);
  await source.commit("g", "t", 1);
  await world.settle(source.admin.groups.delete(["gone"]));
  expect(await caughtUp()).toMatchObject({ ok: true, notices: [] });
  expect(await target.topics()).toEqual(["own", "recreated", "t"]);
  expect([await logOf(target, "t"), await logOf(target, "t", 1), await logOf(target, "recreated")]).toEqual([
    "1..2 1=b",
    "0..1 0=c",
    "0..1 0=new",
  ]);
  expect([await target.offsets("g"), await target.offsets("gone"), await target.offsets("drill")]).toEqual([
    "t-0@1",
    "",
    "t-0@1",
  ]);
  expect(await target.configs("t")).toEqual({
    "max.message.bytes": "5000",
    "retention.ms": "604800000",
    "odradek.standby": expect.any(String),
  });
});

test("retention that is raised while the follower is down deletes nothing, and the status shows the outage", async () => {
  const settings = ["log.retention.check.interval.ms=1000"];
  const { source, target, world, brokers, operator, follow, status } = await withTopic(
    { settings },
    "--partitions 1 --config retention.ms=20000",
  );
  const metric = async (name: string) => {
    const { families } = brokers.broker(2);
    await world.settle(prepareMetrics(families));
    return Number(new RegExp(`^odradek_standby_${name} (.*)`, "m").exec([...renderMetrics(families)].join(""))?.[1]);
  };
  await follow("--max-lag 10s");
  expect([await metric("overdue"), (await metric("lag_seconds")) < 2]).toEqual([0, true]);
  operator.kill();
  await source.succeed("topics alter t --set retention.ms=-1");
  await world.run({ forMs: 45_000 });
  expect(await status()).toMatchObject({ ok: false, overdue: true, followerGone: true });
  expect([await metric("overdue"), (await metric("lag_seconds")) > 45]).toEqual([1, true]);
  const where = { bootstrap: [{ host: "kafka2", port: 9092 }], zookeeper: parseConnectString("zookeeper:2181/target") };
  const cluster = await world.settle(surveyCluster(operator.host, where, { timeoutMs: 1000 }));
  expect(checkStandby({ nodes: [], cluster })).toMatchObject([{ code: "standby-follower-gone" }]);
  expect(await target.values("t")).toBe("a b");
});

test("passwords, ACLs and quotas follow, and the standby keeps its own", async () => {
  const settings = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"];
  const { source, target, world, follow, caughtUp } = await withTopic({ settings });
  const setPassword = ({ admin }, user: string, password: string) =>
    world.settle(
      alterScramUser(admin.client, user, { set: [{ mechanism: "SCRAM-SHA-256", password, iterations: 4096 }] }),
    );
  const credentials = (site, user: string) => site.inZooKeeper(readConfig(userEntity(user)));
  for (const user of ["admin", "shop", "leaver"]) await setPassword(source, user, "first");
  await setPassword(target, "admin", "own");
  const own = await credentials(target, "admin");
  for (const site of [source, target])
    await site.succeed("acls add --principal broker --cluster --operation ClusterAction");
  await source.succeed("acls add --principal leaver --topic t --operation Read");
  await source.succeed("quotas set --user shop producer_byte_rate=1000");
  await follow();
  await target.succeed("acls add --principal drill --topic t --operation Read");
  expect((await target.succeed("acls list")).stdout).toContain("leaver");
  expect(await credentials(target, "shop")).toEqual(await credentials(source, "shop"));

  await setPassword(source, "shop", "second");
  for (const user of ["admin", "leaver"])
    await world.settle(alterScramUser(source.admin.client, user, { remove: ["SCRAM-SHA-256"] }));
  for (const user of ["broker", "leaver"]) await source.succeed(`acls remove --principal ${user} --yes`);
  await source.succeed("quotas remove --user shop producer_byte_rate");
  expect((await caughtUp()).notices).toEqual([...naming("lacks, for User:drill"), ...naming("these users: admin")]);
  expect(await credentials(target, "shop")).toEqual(await credentials(source, "shop"));
  expect([await credentials(target, "admin"), await credentials(target, "leaver")]).toEqual([own, new Map()]);
  expect((await target.succeed("acls list")).stdout.match(/User:\w+/g)?.toSorted()).toEqual([
    "User:broker",
    "User:drill",
  ]);
  expect(await world.settle(listQuotas(target.admin.client))).toEqual([]);
});

test("the source's default quota for producers does not throttle the copy", async () => {
  const { source, target, world, brokers, follow } = await withTopic();
  await source.write("t", "x".repeat(500_000));
  await source.succeed("quotas set --default-client-id producer_byte_rate=1000");
  await follow();
  expect(await world.settle(listQuotas(target.admin.client))).toHaveLength(1);
  const metrics = [...renderMetrics(brokers.broker(2).families)].join("");
  expect(metrics).toMatch(/^odradek_quota_throttled_requests_total\{quota="producer_byte_rate".* 0$/m);
});

test("a topic that has lost records at the source stops alone, until it is deleted on the standby", async () => {
  const sizes = { source: 2, settings: ["unclean.leader.election.enable=true"] };
  const { source, target, world, brokers, follow, caughtUp } = await withTopic(sizes, "--replica-assignment 2");
  await source.succeed("topics create u --replica-assignment 1");
  await follow();
  await brokers.stop(2);
  brokers.replace(2);
  await brokers.start(2);
  for (const topic of ["t", "u"]) await source.write(topic, "x");
  expect(await caughtUp()).toMatchObject({ ok: false, problems: naming("Topic t has stopped following") });
  expect([await target.values("t"), await target.values("u")]).toEqual(["a b", "x"]);
  expect(await target.odradek(TAKE_OVER)).toMatchObject(refusal("add --force"));
  await world.settle(target.admin.cluster.deleteTopics(["t"]));
  expect(await caughtUp()).toMatchObject({ ok: true });
  expect(await target.values("t")).toBe("x");
});

test("a record that another producer has got into a followed topic stops it for good", async () => {
  const { source, target, world, brokers, operator, follow, caughtUp } = await withTopic();
  await follow();
  operator.kill();
  const mark = (await target.configs("t"))?.["odradek.standby"];
  await target.succeed("topics alter t --unset odradek.standby");
  await world.run({
    until: () => brokers.broker(2).partitions.every(({ log }) => !isFollowed(log.config)),
    withinMs: 5000,
  });
  await target.write("t", "x");
  await target.succeed(`topics alter t --set odradek.standby=${mark}`);
  await source.write("t", "c");
  await follow();
  await source.write("t", "d");
  expect(await caughtUp()).toMatchObject({ problems: naming("cannot account for") });
  expect(await target.values("t")).toBe("a b x");
});

test("refuses a cluster with records, itself, a second follower, and another source", async () => {
  const { target, world, operator, follow, status } = await withTopic();
  const fromItself = FOLLOW.replace("kafka1", "kafka2");
  await target.succeed("topics create t --partitions 1");
  await target.write("t", "own");
  expect(await target.odradek(FOLLOW)).toMatchObject(refusal("already has records in t"));
  expect(await target.odradek(fromItself)).toMatchObject(refusal("are both cluster"));
  expect(await target.odradek(STATUS)).toMatchObject(refusal("not a standby"));
  await world.settle(target.admin.cluster.deleteTopics(["t"]));
  await follow();
  expect(await target.odradek(FOLLOW)).toMatchObject(refusal("another follower"));
  operator.kill();
  expect(await target.odradek(fromItself)).toMatchObject(refusal("the source is now cluster"));
  expect(await status()).toMatchObject({ problems: naming("The follower has stopped") });
});

test("stays at the last whole cut for a moment, and then topics without transactions go on", async () => {
  const { source, target, world, follow, statusWhen, caughtUp } = await withTopic();
  await source.succeed("topics create u --partitions 1");
  await follow("--timeout 5s");
  const producer = await source.openTransaction("t", "open");
  await world.settle(producer.flush());
  for (const topic of ["t", "u"]) await source.write(topic, "x");
  const waiting = await statusWhen(({ problems }) => problems.length > 0);
  expect([waiting.doubt, await target.values("u")]).toEqual([null, ""]);
  expect(await statusWhen(({ partialCut }) => partialCut !== null)).toMatchObject({
    doubt: null,
    cut: waiting.cut,
    problems: naming("open transaction"),
  });
  expect(await target.values("u")).toBe("x");
  await source.write("u", "y");
  await world.run({ forMs: 3000 });
  expect(await target.values("u"), "no cycle waits for the transaction again").toBe("x y");
  await world.settle(producer.commit());
  expect(await caughtUp()).toMatchObject({ ok: true, doubt: null });
});

test("a cycle reads only what is new, even after a restart, and changes no config", async () => {
  const { source, target, operator, follow } = await withTopic();
  for (let batch = 0; batch < 20; batch++) await source.write("t", "x".repeat(50_000));
  await source.write("t", "small");
  await follow();
  operator.kill();
  const changes = await target.inZooKeeper(listChildren(paths.configChanges));
  await source.write("t", "new");
  expect((await diskUse([operator], /\.log$/, follow)).readBytes).toBeLessThan(2000);
  expect(await target.inZooKeeper(listChildren(paths.configChanges))).toEqual(changes);
  expect(await target.values("t")).toMatch(/small new$/);
});

test("the directory drops old versions of the metadata, and removals still follow", async () => {
  const { source, target, world, operator, follow, caughtUp } = await withTopic();
  const versionFiles = () => world.settle(operator.host.disk.readDirectory("/s/metadata"));
  await follow("--keep 10s");
  for (const rate of [1000, 2000]) {
    await source.succeed(`quotas set --user shop producer_byte_rate=${rate}`);
    await caughtUp();
  }
  expect(await versionFiles()).toHaveLength(2);
  await world.run({ forMs: 15_000 });
  expect(await versionFiles()).toEqual([]);
  await source.succeed("quotas remove --user shop producer_byte_rate");
  expect(await caughtUp()).toMatchObject({ ok: true });
  expect(await world.settle(listQuotas(target.admin.client))).toEqual([]);
});
