// @tier release
import { expect, test } from "vitest";
import { PRODUCER } from "../../../../test/support/simulated/backup-clusters.ts";
import { moveSites } from "../../../../test/support/simulated/move-sites.ts";
import { ScriptedMember } from "../../../../test/support/simulated/scripted-member.ts";
import { checkStandby } from "../../../admin/doctor/check-standby.ts";
import { surveyCluster } from "../../../admin/health/survey.ts";
import { listQuotas } from "../../../admin/quotas.ts";
import { alterScramUser } from "../../../kafka/client/admin/scram-users.ts";
import { TransactionalProducer } from "../../../kafka/client/producer/transactional-producer.ts";
import { readAllConfigs } from "../../../kafka/znodes/entity-configs.ts";
import { prepareMetrics, renderMetrics } from "../../../lib/metrics.ts";
import { encodeRecord } from "../../../registry/core/records.ts";
import { parseConnectString } from "../../../zookeeper/client/connect-string.ts";
import { CLUSTER_DEFAULTS } from "../../restore/survey/defaults.ts";

const refusal = (text: string) => ({ code: "ERR_STANDBY", stderr: expect.stringContaining(text) });
const naming = (text: string) => [expect.stringContaining(text)];
const lossless = { code: 0, stdout: expect.stringContaining("Nothing was lost") };
const recordOf = (topic: string, value: string) => ({ topic, partition: 0, key: null, value: Buffer.from(value) });
const SECURE = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"];

test("topics that match come and go, and the target's defaults and other topics stay", async () => {
  const { source, target, world, follow, caughtUp } = await moveSites(["shop.a", "shop.b", "other"]);
  const setDefault = (site, value: string) =>
    world.settle(site.admin.cluster.alterConfigs(CLUSTER_DEFAULTS, [{ name: "log.retention.ms", value }]));
  await setDefault(source, "99000000");
  await setDefault(target, "5000000");
  const defaults = await target.inZooKeeper(readAllConfigs("brokers"));
  await follow("--topic shop.*");
  await source.succeed("topics create shop.c --partitions 1");
  await world.settle(source.admin.cluster.deleteTopics(["shop.b", "other"]));
  expect(await caughtUp()).toMatchObject({ ok: true, doubt: null, notices: [], topics: ["shop.*"] });
  expect(await target.topics()).toEqual(["own", "shop.a", "shop.c"]);
  expect(await target.configs("shop.a")).toMatchObject({ "retention.ms": "99000000" });
  expect([await target.configs("own"), await target.inZooKeeper(readAllConfigs("brokers"))]).toEqual([{}, defaults]);
});

test("a new topic whose name the target uses stays behind, even if the target's is empty", async () => {
  const { source, target, world, follow, caughtUp, takeOver, logOf } = await moveSites(["shop.a"]);
  await follow("--topic shop.*");
  for (const site of [target, source]) await site.succeed("topics create shop.new --partitions 1");
  await source.write("shop.new", "theirs");
  await source.commit("g", "shop.new", 1);
  expect(await caughtUp()).toMatchObject({ ok: false, problems: naming("already uses its name") });
  await target.write("shop.new", "mine");
  expect(await takeOver()).toMatchObject(refusal("already uses its name"));
  await world.settle(source.admin.cluster.deleteTopics(["shop.new"]));
  expect(await caughtUp()).toMatchObject({ ok: true });
  expect(await takeOver()).toMatchObject(lossless);
  expect([await logOf(target, "shop.new"), await target.offsets("g")]).toEqual(["0..1 0=mine", ""]);
});

test("a forced take-over leaves a topic that does not move open at the source", async () => {
  const { source, target, follow, takeOver } = await moveSites(["shop.a"]);
  await follow("--topic shop.*");
  for (const site of [target, source]) await site.succeed("topics create shop.new --partitions 1");
  expect(await takeOver("--force")).toMatchObject({ code: 0 });
  await expect(source.write("shop.a", "late")).rejects.toThrow("expected 44");
  for (const site of [target, source]) await site.write("shop.new", "x");
});

test("refuses a name that matches nothing, overlapping moves, another selection, and a whole standby beside a move", async () => {
  const { target, operator, through, follow, tryFollow } = await moveSites(["a", "b"]);
  const other = through("/other");
  expect(await tryFollow("--topic a --topic typo")).toMatchObject(refusal("--topic typo matches no topic"));
  expect(await tryFollow("--topic a(")).toMatchObject({ code: "ERR_USAGE" });
  await follow("--topic a");
  expect(await other.tryFollow("--topic a|b")).toMatchObject(refusal("through another directory, /s"));
  expect(await other.tryFollow()).toMatchObject(refusal("through another directory, /s"));
  expect(await other.takeOver("--force --without-source")).toMatchObject(refusal("Those are: /s"));
  operator.kill();
  for (const options of ["", "--topic b", "--topic a --topic b"])
    expect(await tryFollow(options)).toMatchObject(refusal("/s is for --topic a."));
  expect(await target.topics()).toEqual(["a", "own"]);
});

test("a move whose directory is lost takes over alone, and another goes on", async () => {
  const { source, target, world, operator, through, logOf } = await moveSites(["a", "b"]);
  const [first, second] = [through("/a"), through("/b")];
  await first.follow("--topic a");
  await second.follow("--topic b");
  operator.kill();
  await world.settle(operator.start().disk.rename("/a", "/gone"));
  expect(await first.takeOver("--force --without-source --offset-gap 10")).toMatchObject({ code: 0 });
  await source.write("b", "c");
  await second.follow("--topic b");
  expect([await logOf(target, "a"), await logOf(target, "b")]).toEqual(["0..12 0=a 1=b", "0..3 0=a 1=b 2=c"]);
});

test("the status, doctor and the metrics show the worst of several moves", async () => {
  const { world, brokers, operator, through } = await moveSites(["a", "b"]);
  const metric = async (name: string) => {
    const { families } = brokers.broker(2);
    await world.settle(prepareMetrics(families));
    return Number(new RegExp(`^odradek_standby_${name} (.*)`, "m").exec([...renderMetrics(families)].join(""))?.[1]);
  };
  const [gone, healthy] = [through("/a"), through("/b")];
  await gone.follow("--topic a --max-lag 10s");
  operator.kill();
  await healthy.follow("--topic b");
  await world.run({ forMs: 12_000 });
  expect([(await gone.status()).ok, (await healthy.status()).ok]).toEqual([false, true]);
  expect([await metric("overdue"), (await metric("lag_seconds")) > 12]).toEqual([1, true]);
  const where = { bootstrap: [{ host: "kafka2", port: 9092 }], zookeeper: parseConnectString("zookeeper:2181/target") };
  const cluster = await world.settle(surveyCluster(operator.host, where, { timeoutMs: 1000 }));
  expect(cluster.standbys).toHaveLength(2);
  expect(checkStandby({ nodes: [], cluster })).toMatchObject([
    { code: "standby-follower-gone", message: expect.stringContaining("through /a") },
  ]);
  await gone.takeOver();
  expect([await metric("overdue"), (await metric("lag_seconds")) < 3]).toEqual([0, true]);
});

test("two moves at once get whole transactions, and other topics of the source delay no take-over", async () => {
  const { source, target, world, brokers, through } = await moveSites([], { source: 2 });
  for (const topic of ["a", "b", "busy"]) await source.succeed(`topics create ${topic} --replica-assignment 1`);
  await source.succeed("topics create offline --replica-assignment 2");
  await brokers.stop(2);
  const moves = [through("/a"), through("/b")];
  await moves[0].follow("--topic a");
  await moves[1].follow("--topic b");
  for (const topic of ["a", "b"]) await world.settle((await source.openTransaction(topic, "t")).commit());
  await world.settle((await source.openTransaction("busy", "open")).flush());
  await source.write("busy", "behind");
  for (const move of moves) expect(await move.caughtUp()).toMatchObject({ ok: true, doubt: null });
  expect(await moves[0].takeOver()).toMatchObject(lossless);
  for (const topic of ["b", "busy"]) await source.write(topic, "later");
  expect(await moves[1].takeOver()).toMatchObject(lossless);
  expect([await target.values("a"), await target.values("b")]).toEqual(["t", "t later"]);
});

test("a group that is active on the target is left alone, and must stop only for the take-over", async () => {
  const { source, target, world, follow, caughtUp, takeOver } = await moveSites(["a"]);
  await target.succeed("topics create t --partitions 1");
  const member = new ScriptedMember(target.admin.client, { protocol: "classic", groupId: "g" });
  await world.settle(member.join());
  await source.commit("g", "a", 1);
  await follow("--topic a");
  expect(await world.settle(member.commit(7))).toBe(0);
  expect(await caughtUp()).toMatchObject({ ok: true, doubt: null, notices: naming("Group g has members") });
  expect(await takeOver()).toMatchObject(refusal("Group g does not have the source's offsets"));
  expect(await world.settle(member.commit(8))).toBe(0);
  await world.settle(member.leave());
  expect(await takeOver()).toMatchObject(lossless);
  expect(await target.offsets("g")).toBe("a-0@1 t-0@8");
});

test("a producer of the target that has the ID of one of the source writes to a moved topic", async () => {
  const { source, target, world, follow, takeOver } = await moveSites(["a"]);
  await world.settle((await source.openTransaction("a", "source")).commit());
  const producer = await target.openTransaction("own", "before");
  await follow("--topic a");
  await takeOver();
  const idAt = async (site) => (await world.settle(site.admin.transactions.describe("x"))).producerId;
  expect(await idAt(target)).toBe(await idAt(source));
  await world.settle(producer.send(recordOf("a", "target")));
  await world.settle(producer.commit());
  expect([await target.values("a"), await target.values("own")]).toEqual(["a b source target", "x before"]);
});

test("the plan names what the team lacks, and its commands bring that over", async () => {
  const { source, target, world, follow, takeOver } = await moveSites(["shop.a", "other"], { settings: SECURE });
  const password = { set: [{ mechanism: "SCRAM-SHA-256", password: "secret", iterations: 4096 }] };
  for (const user of ["shop", "stranger"]) await world.settle(alterScramUser(source.admin.client, user, password));
  await source.succeed("acls add --principal shop --producer --topic shop. --transactional-id shop. --prefix");
  await source.succeed("acls add --principal shop --consumer --topic shop.a --group g --host 10.0.0.1");
  await source.succeed("acls add --principal shop --deny --operation Delete --topic shop.a");
  const needed = (await source.succeed("acls list")).stdout;
  await source.succeed("acls add --principal stranger --producer --topic other");
  for (const user of ["shop", "stranger"]) await source.succeed(`quotas set --user ${user} producer_byte_rate=1000000`);
  const isolation = [{ name: "share.isolation.level", value: "read_committed" }];
  const setIsolation = (site) => world.settle(site.admin.cluster.alterConfigs({ type: "group", name: "g" }, isolation));
  await setIsolation(source);
  for (const topic of ["shop.a", "other"]) await source.commit("g", topic, 1);
  await source.commit("alone", "shop.a", 1);
  const producer = new TransactionalProducer(source.admin.client, PRODUCER);
  await world.settle(producer.init().then(() => producer.begin()));
  for (const topic of ["shop.a", "other"]) await world.settle(producer.send(recordOf(topic, "t")));
  await world.settle(producer.commit());
  await follow("--topic shop.*");

  const { code, stdout } = await takeOver("--dry-run");
  expect([code, stdout]).toEqual([0, expect.not.stringMatching(/stranger|alone/)]);
  expect(stdout).toContain("Group g also has offsets in other,");
  expect(stdout).toContain("Transactional ID x also writes to other,");
  expect((await target.succeed("acls list")).stdout).toBe("");
  expect(await world.settle(listQuotas(target.admin.client))).toEqual([]);
  expect((await target.inZooKeeper(readAllConfigs("users"))).configs.size).toBe(0);

  const commandsIn = (text: string) => [...text.matchAll(/^ {4}odradek (.*)/gm)].map(([, command]) => command);
  const [createUser, ...commands] = commandsIn(stdout);
  expect(createUser).toBe("users create shop");
  expect(commands.pop()).toBe("groups config --set share.isolation.level=read_committed g");
  await setIsolation(target);
  for (const command of commands) await target.succeed(command);
  expect((await target.succeed("acls list")).stdout).toBe(needed);
  expect(await world.settle(listQuotas(target.admin.client))).toMatchObject([{ entity: { user: "shop" } }]);
  expect(commandsIn((await takeOver()).stdout)).toEqual([createUser]);
});

async function withRegistries(ofSource: readonly string[], ofTarget: readonly string[]) {
  const sites = await moveSites(["a"]);
  for (const [site, types] of [
    [sites.source, ofSource],
    [sites.target, ofTarget],
  ] as const) {
    if (types.length === 0) continue;
    await site.succeed("topics create _schemas --partitions 1 --config cleanup.policy=compact");
    const records = types.map((type, index) => {
      const { subject, id, ...schema } =
        typeof type === "string" ? { subject: type, id: index + 1, text: `"${type}"`, references: [] } : type;
      const version = { subject, version: 1, id, content: { type: "AVRO", ...schema }, deleted: false } as const;
      const { key, value } = encodeRecord({ kind: "version", subject, version: 1, value: version });
      return { key: Buffer.from(key), value: Buffer.from(value), timestamp: 1 };
    });
    await site.send("_schemas", records);
  }
  const timestamp = sites.brokers.clientNode.host.clock.wallMs();
  const writeWithId = (id: number) =>
    sites.source.send("a", [{ key: null, value: Buffer.from([0, 0, 0, 0, id, 42]), timestamp }]);
  return { ...sites, writeWithId };
}

test("a schema id that means another schema in the target needs consent, even in the last record", async () => {
  const sites = await withRegistries(["int", "long", "string"], ["int", "bytes"]);
  const { target, operator, follow, takeOver, writeWithId, logOf } = sites;
  const registry = await target.content("_schemas");
  for (const id of [1, 3]) await writeWithId(id);
  await follow("--topic a");
  const { code, stdout } = await takeOver("--dry-run");
  expect([code, stdout.match(/"\$FROM"\S+/g)]).toEqual([0, [`"$FROM"'/subjects/string/versions/1?deleted=true'`]]);

  operator.kill();
  await writeWithId(2);
  const conflict = "schema id 2, which here means version 1 of bytes, but at the source version 1 of long";
  expect(await takeOver()).toMatchObject(refusal(conflict));
  expect(await takeOver("--dry-run")).toMatchObject({ code: 1, stderr: expect.stringContaining(conflict) });
  expect(await takeOver("--force")).toMatchObject(lossless);
  expect([(await logOf(target, "a")).split(" ")[0], await target.content("_schemas")]).toEqual(["0..5", registry]);
});

test("without the source's registry, only an id that the target has needs consent", async () => {
  const { follow, caughtUp, takeOver, writeWithId } = await withRegistries([], ["int"]);
  await writeWithId(2);
  await follow("--topic a");
  expect(await takeOver("--dry-run")).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("seem to have schema"),
  });
  await writeWithId(1);
  await caughtUp();
  expect(await takeOver("--without-source")).toMatchObject(refusal("it is unknown whether that is their schema"));
});

const record = (name: string, type: string) => JSON.stringify({ type: "record", name, fields: [{ name: "f", type }] });
const money = (type: string, id = 1) => ({ subject: "money", id, text: record("Money", type), references: [] });
const ORDER = {
  subject: "a-value",
  id: 2,
  text: record("Order", "Money"),
  references: [{ name: "Money", subject: "money", version: 1 }],
};

test.each([
  ["is the same", [money("long"), ORDER], 0, []],
  ["is missing", [], 0, ["money", "a-value"]],
  ["has another id", [money("long", 7)], 0, ["a-value"]],
  ["is another one under the same reference", [money("double"), ORDER], 1, []],
  ["is another one, and the record's id is free", [money("double", 7)], 1, []],
  ["has an id that is taken", ["string"], 1, []],
])("the plan for a referenced schema that in the target %s", async (_, ofTarget, code, imports) => {
  const { follow, takeOver, writeWithId } = await withRegistries([money("long"), ORDER], ofTarget);
  await writeWithId(2);
  await follow("--topic a");
  const plan = await takeOver("--dry-run");
  expect([plan.code, plan.stdout.match(/(?<="\$FROM"'.subjects.)[^/]+/g) ?? []]).toEqual([code, imports]);
  expect(await takeOver()).toMatchObject(code === 0 ? lossless : refusal("refers to a schema"));
});

test("a dot in a name matches only a dot, and the plan lists the topics", async () => {
  const { source, target, follow, takeOver } = await moveSites(["orders.eu", "orders-eu", "pay"]);
  await follow("--topic orders.eu --topic p.*");
  expect((await takeOver("--dry-run")).stdout).toContain("The move has 2 topics: orders.eu, pay\n");
  expect(await takeOver()).toMatchObject(lossless);
  expect([await target.topics(), await source.configs("orders-eu")]).toEqual([["orders.eu", "own", "pay"], {}]);
});

test("refuses a name that differs from one in use only by a dot for an underscore", async () => {
  const { target, tryFollow } = await moveSites(["a.b"]);
  await target.succeed("topics create a_b --partitions 1");
  expect(await tryFollow("--topic a.b")).toMatchObject(refusal("already uses the names a_b."));
});

test("a new topic whose name collides with one in use stays behind and open, and holds up no other", async () => {
  const { source, target, world, follow, status, takeOver } = await moveSites(["shop.a"]);
  await target.succeed("topics create shop_new --partitions 1");
  await follow("--topic shop[.].*");
  await source.succeed("topics create shop.new --partitions 1");
  await source.commit("g", "shop.a", 1);
  await world.run({ forMs: 5000 });
  expect(await target.offsets("g")).toBe("shop.a-0@1");
  expect(await status()).toMatchObject({ ok: false, problems: naming("already uses its name") });
  expect(await takeOver("--force")).toMatchObject({ code: 0 });
  await source.write("shop.new", "x");
});

test("a move of a topic that another has closed says that its limit is unknown, and how to open it", async () => {
  const { source, target, world, follow, takeOver, through } = await moveSites(["a"]);
  await follow("--topic a");
  expect((await takeOver()).stdout).not.toContain("is unknown");
  await world.settle(target.admin.cluster.deleteTopics(["a"]));
  await through("/t").follow("--topic a");
  expect((await through("/t").takeOver()).stdout).toContain("its max.message.bytes is unknown");
  expect((await source.succeed("backup /b")).stderr).toContain("its max.message.bytes is unknown");
  expect(await target.odradek("standby reopen /t")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("another directory has closed a."),
  });
  await target.succeed("standby reopen /s");
  expect(await source.configs("a")).toEqual({});
});
