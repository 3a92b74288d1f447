// @tier release
import { expect, test } from "vitest";
import { shortOrFull } from "../../../test/support/harness/iterations.ts";
import { PRODUCER } from "../../../test/support/simulated/backup-clusters.ts";
import { standbySites, STATUS, TAKE_OVER } from "../../../test/support/simulated/standby-sites.ts";
import { Producer } from "../../kafka/client/producer/producer.ts";
import { TransactionalProducer } from "../../kafka/client/producer/transactional-producer.ts";

type Sites = Awaited<ReturnType<typeof standbySites>>;

const SETTINGS = ["log.retention.check.interval.ms=500", "unclean.leader.election.enable=true"];
const IMPATIENT = "--timeout 2s --whole-timeout 2s";
const DISASTER = `${TAKE_OVER} --without-source --offset-gap 0`;
const naming = (text: string) => expect.arrayContaining([expect.stringContaining(text)]);

/** Returns a function that writes a value to some partitions of a topic in a transaction, and commits unless told not to. */
async function producerOf({ source, world }: Sites, transactionalId: string, topic: string) {
  const producer = new TransactionalProducer(source.admin.client, { ...PRODUCER, transactionalId });
  await world.settle(producer.init());
  const begin = async (value: string, partitions = [0]) => {
    await world.settle(producer.begin());
    for (const partition of partitions)
      await world.settle(producer.send({ topic, partition, key: null, value: Buffer.from(value) }));
  };
  const commit = () => world.settle(producer.commit());
  return { begin, commit, write: (value: string, partitions = [0]) => begin(value, partitions).then(commit) };
}

/** Only the second partition of `transfers` is on the source's second broker. */
async function withTwoBrokers(options = IMPATIENT) {
  const sites = await standbySites({ source: 2, settings: SETTINGS });
  const { source } = sites;
  for (const name of ["__consumer_offsets", "__transaction_state", "plain"])
    await source.succeed(`topics create ${name} --replica-assignment 1`);
  await source.succeed("topics create transfers --replica-assignment 1,2");
  const bank = await producerOf(sites, "bank", "transfers");
  await bank.write("a", [0, 1]);
  await source.write("plain", "a");
  await source.commit("g", "plain", 1);
  await sites.follow(options);
  return { ...sites, bank };
}

/** The second broker dies after a transaction that no cut has. */
async function halfDead(options = IMPATIENT) {
  const sites = await withTwoBrokers(options);
  const { source, brokers, operator, bank } = sites;
  operator.pause();
  await bank.write("b", [0, 1]);
  await source.write("plain", "b");
  await source.commit("g", "plain", 2);
  brokers.kill(2);
  operator.resume();
  return sites;
}

test("a source that completes no transactions splits none, and the other topics go on", async () => {
  const { source, target, world, operator, statusWhen } = await halfDead();
  await statusWhen(({ problems }) => problems.join().includes("keeps transfers at the last whole cut"));
  await source.write("plain", "c");
  await world.run({ forMs: 30_000 });
  const { stdout } = await target.succeed(DISASTER);
  expect([await target.values("transfers"), await target.values("plain"), await target.offsets("g")]).toEqual([
    "a",
    "a b c",
    "plain-0@1",
  ]);
  expect(stdout).toMatch(/incomplete cut of (\S+)\nrecords: all up to \S+, and some up to \1\ngroups: 1 group at/);
  expect(stdout).toContain("transactions: whole\n");
  expect(stdout).toContain("The directory has later records of transfers");
  operator.kill();
  const { rescued } = JSON.parse((await target.succeed("standby rescue /s --without-source --json")).stdout);
  expect(rescued).toMatchObject([{ topic: "transfers", records: 1 }]);
});

test.each([
  ["a later transaction", true],
  ["its first transaction", false],
])("a topic is held too if compaction may have removed its part of %s", async (_, hasEarlier) => {
  const { source, target, world, brokers, operator, statusWhen, caughtUp } = await withTwoBrokers();
  const configs = ["cleanup.policy=compact", "segment.bytes=100", "min.cleanable.dirty.ratio=0.01"];
  await source.succeed(`topics create table --replica-assignment 1 --config ${configs.join(" --config ")}`);
  const row = (value: string) => ({ topic: "table", partition: 0, key: Buffer.from("k"), value: Buffer.from(value) });
  const writer = new TransactionalProducer(source.admin.client, { ...PRODUCER, transactionalId: "writer" });
  await world.settle(writer.init());
  const commitRow = async (value: string) => {
    await world.settle(writer.begin());
    await world.settle(writer.send(row(value)));
    await world.settle(writer.commit());
  };
  const plain = new Producer(source.admin.client, { ...PRODUCER, acks: -1, idempotent: false });
  await (hasEarlier ? commitRow("a") : world.settle(plain.send(row("a"))));
  await caughtUp();
  operator.pause();
  await commitRow("b");
  for (const value of ["c", "d"]) await world.settle(plain.send(row(value)));
  await world.run({ forMs: 20_000 });
  expect(await source.values("table")).toBe("c d");
  brokers.kill(2);
  operator.resume();
  await statusWhen(({ partialCut }) => partialCut !== null);
  expect(await target.values("table")).toBe("a");
});

test("the held topics and groups catch up when the source returns", async () => {
  const { target, launch, statusWhen, caughtUp } = await halfDead();
  await statusWhen(({ partialCut }) => partialCut !== null);
  launch(2);
  expect(await caughtUp()).toMatchObject({ ok: true, doubt: null, partialCut: null });
  expect([await target.values("transfers"), await target.values("transfers", 1), await target.offsets("g")]).toEqual([
    "a b",
    "a b",
    "plain-0@2",
  ]);
});

test("with --whole-timeout, a source that goes on completing transactions is followed, and a take-over needs consent", async () => {
  const { target, bank, statusWhen } = await halfDead();
  await statusWhen(({ partialCut }) => partialCut !== null);
  await bank.write("c");
  await statusWhen(({ doubt, problems }) => doubt !== null && !problems.join().includes("last whole cut"));
  expect(await target.values("transfers")).toBe("a b c");
  for (const more of ["", " --whole-transactions"])
    expect((await target.odradek(DISASTER + more)).stderr).toContain("No earlier state is known to be whole");
  await target.succeed(`${DISASTER} --no-whole-transactions`);
});

test("a topic that then turns out to have lost records stays at the whole cut", async () => {
  const { target, brokers, launch, statusWhen } = await halfDead();
  await statusWhen(({ partialCut }) => partialCut !== null);
  brokers.replace(2);
  launch(2);
  await statusWhen(({ problems }) => problems.join().includes("Topic transfers has stopped following"));
  expect([await target.values("transfers"), await target.values("transfers", 1)]).toEqual(["a", "a"]);
});

const nodesOf = ({ world }: Sites, ...names: string[]) => world.nodes.filter(({ name }) => names.includes(name));

test.each([
  ["a broker that was killed", ({ brokers }: Sites) => brokers.kill(2)],
  ["a broker that hangs", (sites: Sites) => nodesOf(sites, "kafka2")[0].pause()],
  ["a broker without power", (sites: Sites) => nodesOf(sites, "kafka2")[0].powerLoss()],
  [
    "brokers without ZooKeeper",
    (sites: Sites) => sites.world.net.partition(nodesOf(sites, "kafka1", "kafka2"), nodesOf(sites, "zookeeper")),
  ],
])("with %s, a take-over says what it would serve and refuses within 10 s", async (_, fail) => {
  const sites = await withTwoBrokers("");
  const { target, world, status } = sites;
  const { cut } = await status();
  fail(sites);
  const sinceMs = world.nowMs;
  const { code, stderr } = await target.odradek(TAKE_OVER);
  expect(world.nowMs - sinceMs).toBeLessThan(10_000);
  expect([code, stderr]).toEqual(["ERR_STANDBY", expect.stringContaining("add --without-source")]);
  expect(stderr).toContain(`records: all up to ${cut}`);
  expect(await target.odradek(`${TAKE_OVER} --dry-run`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("add --without-source"),
  });
  expect((await target.succeed(DISASTER)).stdout).toContain(`at its cut of ${cut}`);
});

/** Group g reads `orders`. Two producers can keep a transaction open in `shared` at all times. */
async function withSharedTopic(options = IMPATIENT) {
  const sites = await standbySites();
  const { source } = sites;
  for (const name of ["orders", "shared"]) await source.succeed(`topics create ${name} --partitions 1`);
  await source.write("orders", "a b c d e f");
  await source.commit("g", "orders", 1);
  const sinks = [await producerOf(sites, "first", "shared"), await producerOf(sites, "second", "shared")];
  await sinks[0].write("old");
  await sites.follow(options);
  return { ...sites, sinks };
}

test("under staggered transactions, a group follows as soon as its output has, and no sooner", async () => {
  const { source, target, world, sinks, status } = await withSharedTopic();
  await sinks[0].begin("0");
  const positions: string[] = [];
  for (let round = 1; round <= 5; round++) {
    await sinks[round % 2].begin(String(round));
    await sinks[(round + 1) % 2].commit();
    await source.write("shared", `result${round}`);
    await source.commit("g", "orders", round + 1);
    await world.run({ forMs: 10_000 });
    const position = Number((await target.offsets("g")).split("@")[1]);
    positions.push(`${position}:${(await target.values("shared")).match(/result/g)?.length ?? 0}`);
  }
  expect(positions.slice(2)).toEqual(["3:2", "4:3", "5:4"]);
  const { lagMs, partialCut } = await status();
  expect(lagMs).toBeLessThan(15_000);
  expect(partialCut).toMatchObject({ deferredGroups: 1, groupsAgeMs: lagMs });
});

/** From now on, `shared` always has committed records behind an open transaction. */
async function overlapping(options: string, rounds = 3) {
  const sites = await withSharedTopic(`--timeout 2s --interval 5s ${options}`);
  const { source, world, sinks } = sites;
  await sinks[0].begin("0");
  for (let round = 1; round <= rounds; round++) {
    await sinks[round % 2].begin(String(round));
    await sinks[(round + 1) % 2].commit();
    await source.write("shared", `result${round}`);
    await source.write("orders", `order${round}`);
    await source.commit("g", "orders", round + 1);
    await world.run({ forMs: 12_000 });
  }
  return sites;
}

test("by default, overlapping transactions never reach the standby, and a take-over uses a recent whole cut", async () => {
  const rounds = shortOrFull(3, 7);
  const { target, status } = await overlapping("--max-lag 2m", rounds);
  const { lagMs, waitingCut, doubt } = await status();
  expect([lagMs > 11_500 * rounds, waitingCut.ageMs < 10_000, doubt]).toEqual([true, true, null]);
  expect((await target.odradek(STATUS)).stdout).toMatch(/whole, and \d+ s old\. The directory's are \d s old/);
  expect((await target.succeed(DISASTER)).stdout).toContain("transactions: whole\n");
  expect([await target.values("shared"), await target.offsets("g")]).toEqual(["old", "orders-0@1"]);
  expect(await target.values("orders")).toContain("order3");
});

test.each([
  ["--whole-transactions", "old", "orders-0@1", "whole"],
  ["--no-whole-transactions", "old 0 1 result1 2 result2", "orders-0@3", "may be split"],
])(
  "with a whole cut older than --max-lag, a take-over needs a choice, such as %s",
  async (option, values, group, verdict) => {
    const { target } = await overlapping("--max-lag 10s");
    const choices = /--whole-transactions takes .* ago\.\n  --no-whole-transactions takes .* ago,/;
    for (const more of ["", " --force", " --dry-run"])
      expect((await target.odradek(DISASTER + more)).stderr).toMatch(choices);
    expect((await target.succeed(`${DISASTER} ${option}`)).stdout).toContain(`transactions: ${verdict}`);
    expect([await target.values("shared"), await target.offsets("g")]).toEqual([values, group]);
  },
);

/** The results for the orders from offset 1 to 3 wait behind a transaction that stays open. */
async function blocked(options = IMPATIENT) {
  const sites = await withSharedTopic(options);
  const { source, sinks, statusWhen } = sites;
  await sinks[0].begin("open");
  await source.write("shared", "result");
  await source.commit("g", "orders", 4);
  await statusWhen(({ partialCut }) => partialCut?.deferredGroups === 1);
  return sites;
}

test("under a lasting block, the status gives the groups' age, and a take-over can give the newest offsets", async () => {
  const { target, world } = await blocked();
  await world.run({ forMs: 20_000 });
  expect((await target.odradek(STATUS)).stdout).toMatch(/groups: 1 group at positions that are [23]\d s old/);
  const skipped = "group g skips 3 offsets whose results may be missing here: 1 to 3 of orders-0.";
  expect((await target.odradek(`${DISASTER} --newest-offsets --dry-run`)).stderr).toContain(skipped);
  expect(await target.offsets("g")).toBe("orders-0@1");
  const { stdout, stderr } = await target.succeed(`${DISASTER} --newest-offsets`);
  expect([stderr, stdout]).toEqual([expect.stringContaining(skipped), expect.stringContaining("1 group passed")]);
  expect(await target.offsets("g")).toBe("orders-0@4");
  await target.succeed(`${DISASTER} --newest-offsets`);
});

test("--newest-offsets after a take-over without it fails, and says how to move the groups", async () => {
  const { target, status } = await blocked();
  const problems = (await status()).problems.join();
  expect(problems).toContain("The earlier offsets of 1 group (g) are kept");
  expect(problems).not.toContain("After a restore");
  await target.succeed(DISASTER);
  const { code, stderr } = await target.odradek(`${DISASTER} --newest-offsets`);
  expect(code).toBe(1);
  expect(stderr).toMatch(/has moved no group.*odradek groups reset.*group g: 4 in orders-0\./s);
  expect(await target.offsets("g")).toBe("orders-0@1");
  await target.succeed(DISASTER);
});

test("the status and the take-over give the age of the positions of groups whose coordinator is offline", async () => {
  const { source, target, world, brokers, follow } = await standbySites({ source: 2 });
  await source.succeed("topics create __consumer_offsets --replica-assignment 2");
  await source.succeed("topics create t --replica-assignment 1");
  await source.write("t", "a b c");
  await source.commit("g", "t", 1);
  await follow(IMPATIENT);
  brokers.kill(2);
  await world.run({ forMs: 60_000 });
  for (const command of [STATUS, DISASTER])
    expect((await target.odradek(command)).stdout).toMatch(/groups: .* at positions that are 6\d s old/);
});

test("a take-over with --newest-offsets that refuses moves no group", async () => {
  const { target, world, statusWhen } = await blocked();
  await target.succeed("topics alter shared --partitions 2");
  await statusWhen(({ problems }) => problems.join().includes("stopped following"));
  expect(await target.odradek(`${DISASTER} --newest-offsets`)).toMatchObject({ code: "ERR_STANDBY" });
  await world.run({ forMs: 3000 });
  expect(await target.offsets("g")).toBe("orders-0@1");
});

test("while the source is half dead, the directory prunes what the standby has, and keeps what it lacks", async () => {
  const { source, target, world, operator, statusWhen, status } = await halfDead(`${IMPATIENT} --keep 4s`);
  await statusWhen(({ partialCut }) => partialCut !== null);
  for (const topic of ["plain", "transfers"])
    await source.succeed(`topics alter ${topic} --set retention.ms=8000 --set segment.ms=500`);
  for (let round = 0; round < 12; round++) {
    for (const topic of ["plain", "transfers"]) await source.write(topic, "x".repeat(10_000));
    await world.run({ forMs: 5000 });
  }
  const bytesOf = (topic: string) => operator.disk.files.bytesUnder(`/s/topics/${topic}`);
  expect(await status()).toMatchObject({ problems: naming("keeps transfers") });
  expect(bytesOf("1-plain")).toBeLessThan(80_000);
  await target.succeed(DISASTER);
  operator.kill();
  const { rescued } = JSON.parse((await target.odradek("standby rescue /s --without-source --json")).stdout);
  expect(rescued).toContainEqual(expect.objectContaining({ topic: "transfers", records: 13 }));
});
