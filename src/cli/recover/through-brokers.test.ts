// @tier gate
import { expect, test } from "vitest";
import { append, jobs } from "../../../test/support/clusters/queue.ts";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { recoverCommand } from "../../../test/support/commands/recover-command.ts";
import { damagedCluster } from "../../../test/support/simulated/damaged-cluster.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { adminOf } from "../../admin/admin.ts";
import { readLosses } from "../../admin/losses.ts";
import { recordLosses } from "../../disaster-recovery/recover/live/record-losses.ts";
import { surveyLive } from "../../disaster-recovery/recover/live/survey.ts";
import { throughBrokers } from "../../disaster-recovery/recover/live/through-brokers.ts";
import { planWaiting } from "../../disaster-recovery/recover/plan/waiting.ts";
import { surveyedStatus } from "../odradek/health/status.ts";

/** Broker 2 has the only replicas of t and u, and has started again without its disk. */
async function setUp({ isReplaced = true } = {}) {
  const brokers = await SimulatedBrokers.start(2, [
    "offsets.topic.replication.factor=1",
    "offsets.topic.num.partitions=1",
  ]);
  const { world } = brokers;
  const client = brokers.client();
  const admin = adminOf(client, 10_000);
  const write = (topic) => world.settle(append(client, { topic, partition: 0 }, jobs(3)));
  for (const name of ["t", "u"]) {
    await world.settle(admin.cluster.createTopic({ name, assignment: [[2]] }));
    await write(name);
  }
  await world.run({ forMs: 11_000 });
  await brokers.stop(2);
  brokers.replace(2);
  if (isReplaced) await brokers.start(2);
  else await world.run({ forMs: 1000 });
  const recover = (options = {}) => world.settle(recoverCommand(brokers, options));
  const record = async (topic) => (await world.settle(readLosses(client, [topic]))).topics.get(topic).records.get(0);
  const end = async (topic) =>
    (await world.settle(admin.cluster.offsets([{ topic, partition: 0 }], "latest")))[0].offset;
  const status = async (json = false) => {
    const io = new PrintedIo(brokers.clientNode.host);
    const target = { bootstrap: [{ host: "kafka1", port: 9092 }], zookeeper: undefined };
    return { code: await world.settle(surveyedStatus(target, { json, timeout: 2000 }, io)), stdout: io.stdout };
  };
  return { brokers, world, client, write, recover, record, end, status };
}

test("only the named topic goes on, at the offset that the plan shows, and a second run has nothing to do", async () => {
  const { write, recover, record, end } = await setUp();
  const plan = await recover({ topic: ["t"], plan: true });
  expect(plan.stdout).toMatch(
    /t-0 goes on at offset 1000000\. The margin is 1000000 offsets\. That is at least 4 times/,
  );
  expect(plan.stdout).toMatch(/ALL RECORDS.*: t-0\./);
  expect(await record("t")).toBeUndefined();

  expect(await recover({ topic: ["t"] })).toMatchObject({ code: 0, stdout: expect.stringContaining("Done.") });
  expect(await record("t")).toMatchObject({ pending: undefined, last: { cause: "recover", from: 0, to: 1_000_000 } });
  expect(await record("u")).toBeUndefined();
  await write("t");
  expect(await end("t")).toBe(1_000_003);
  expect(await recover({ topic: ["t"] })).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^Nothing to recover/),
  });
});

test.each([
  [0, 3],
  [50, 53],
])("with --offset-gap %i, three new records end at %i", async (offsetGap, expected) => {
  const { write, recover, end } = await setUp();
  const { code, stdout } = await recover({ offsetGap });
  expect([code, stdout.includes("STOP THE PRODUCERS")]).toEqual([0, offsetGap === 0]);
  await write("t");
  expect(await end("t")).toBe(expected);
});

test("an unknown topic is refused", async () => {
  const { recover } = await setUp();
  expect(await recover({ topic: ["t", "v"] })).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("no topic v"),
  });
});

test("a broker that is down is waited for, until it is called lost", async () => {
  const { write, recover, record } = await setUp({ isReplaced: false });
  expect(await recover()).toMatchObject({ code: 1, stderr: expect.stringMatching(/Start broker 2.*--lost 2/) });
  expect(await recover({ lost: [1] })).toMatchObject({ code: 1, stderr: expect.stringContaining("1 is registered") });
  expect(await recover({ lost: [2] })).toMatchObject({ code: 0, stdout: expect.stringContaining("t-0 on broker 1") });
  expect((await record("t")).last).toMatchObject({ abortsTransactions: true, to: 1_000_000 });
  for (const topic of ["t", "u"]) await write(topic);
});

test.each([true, false])("two runs at once both succeed, and skip once (broker replaced: %s)", async (isReplaced) => {
  const { brokers, world, record } = await setUp({ isReplaced });
  const options = { lost: isReplaced ? [] : [2] };
  const runs = await world.settle(Promise.all([recoverCommand(brokers, options), recoverCommand(brokers, options)]));
  expect(runs).toMatchObject([{ code: 0 }, { code: 0 }]);
  expect(await record("t")).toMatchObject({ pending: undefined, last: { to: 1_000_000 } });
});

test("a plan that is confirmed after another run has finished leaves no consent for a later loss", async () => {
  const { world, client, recover, record } = await setUp();
  const cluster = await world.settle(throughBrokers(client));
  const live = await world.settle(surveyLive(cluster));
  const { consents } = planWaiting({ lost: [], wallMs: client.host.clock.wallMs() }, live);
  expect((await recover()).code).toBe(0);
  await world.settle(recordLosses(cluster, consents));
  expect((await record("t")).pending).toBeUndefined();
});

test("a run that gives up waiting fails and names the partitions, and the next one finishes", async () => {
  const { write, recover, record } = await setUp();
  expect(await recover({ timeout: 0 })).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/not yet serve.*t-0, u-0/),
  });
  expect((await recover()).code).toBe(0);
  await write("t");
  expect(await record("t")).toMatchObject({ pending: undefined, last: { to: 1_000_000 } });
});

test("status names the command while partitions wait, and then shows the loss without failing", async () => {
  const { brokers, world, recover, status } = await setUp();
  const waiting = () =>
    brokers
      .node(2)
      .log.lines()
      .filter((line) => line.includes("Records are lost"));
  await world.run({ until: () => waiting().length === 2, withinMs: 10_000 });
  expect(await status()).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('"odradek recover --topic t --topic u"'),
  });
  expect(JSON.parse((await status(true)).stdout).awaitingConsent).toMatchObject([
    { broker: 2, partitions: "t-0, u-0" },
  ]);
  await recover();
  expect(await status()).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(
      /t-0 went on at offset 1000000 after odradek recover at .*Lost offsets: any from 0 on\./,
    ),
  });
  const { awaitingConsent, recentLosses } = JSON.parse((await status(true)).stdout);
  expect([awaitingConsent, recentLosses.count]).toEqual([undefined, 2]);
  expect(recentLosses.losses).toContainEqual(
    expect.objectContaining({ topic: "u", cause: "recover", from: 0, to: 1e6 }),
  );
});

test("a repair that cannot tell its log's end, because a batch may be misplaced, gets its consent too", async () => {
  const damaged = await damagedCluster(1, { "cleanup.policy": "compact", "min.compaction.lag.ms": "3600000" });
  const { brokers, world, cluster } = damaged;
  const producer = await damaged.producer();
  for (let n = 0; n < 12; n++) await producer.commit(`a${n}=`, `b${n}=`, n > 4 ? "x=" : `x${n}=`, `c${n}=`);
  await damaged.setConfig("min.cleanable.dirty.ratio", "0");
  await damaged.setConfig("min.compaction.lag.ms", "0");
  const compactedAway = () => damaged.batches(1).findIndex(({ offset }, index) => offset !== index);
  await cluster.until(() => compactedAway() >= 0);
  await damaged.whileStopped([1], () => {
    const [first] = damaged.segments(1);
    const { at } = damaged.batches(1).findLast(({ path }) => path === first);
    const { files } = brokers.node(1).disk;
    files.write(files.file(first), [Buffer.from([compactedAway()])], at + 7);
    files.remove(first.replace(/log$/, "timeindex"));
  });
  await cluster.until(() => damaged.said("To give up that batch").length > 0);
  const { code, stdout } = await world.settle(recoverCommand(brokers));
  expect([code, stdout]).toEqual([0, expect.stringContaining("without the missing records (1 partition): t-0.")]);
  expect(await cluster.read("t")).toContain("c11=");
});
