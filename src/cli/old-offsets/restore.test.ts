// @tier gate
import { Command } from "commander";
import { expect, test, vi } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { PRODUCER } from "../../../test/support/simulated/backup-clusters.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { adminOf } from "../../admin/admin.ts";
import { checkSetAside } from "../../admin/doctor/check-set-aside.ts";
import { diagnose } from "../../admin/doctor/diagnose.ts";
import { surveyCluster } from "../../admin/health/survey.ts";
import { TransactionalProducer } from "../../kafka/client/producer/transactional-producer.ts";
import { GroupLoad } from "../../kafka/coordinators/group/group-load.ts";
import { coordinatorStateIn, listEntries } from "../../kafka/log/set-aside/entry.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { partitionForKey } from "../../kafka/protocol/internal-topics.ts";
import { consumerGroupHeartbeat } from "../../kafka/protocol/messages/consumer-group-heartbeat.ts";
import { createPartitions } from "../../kafka/protocol/messages/create-partitions.ts";
import { ZooKeeperClient } from "../../zookeeper/client/client.ts";
import { reportFailure } from "../io/advice.ts";
import { kafkaTopics } from "../kafka/topics.ts";
import { addAcls } from "../odradek/access/acls.ts";
import { addGroups } from "../odradek/data/groups.ts";
import { addTopics } from "../odradek/data/topics.ts";
import { addSetAside } from "../odradek/maintenance/set-aside.ts";

const ZNODE = "/brokers/topics/__consumer_offsets";
const GROUPS = ["a", "b", "c", "d", "i", "j"];
const MOVED = GROUPS.filter((group) => partitionForKey(group, 3) !== partitionForKey(group, 5));
const ALL_AT_6 = GROUPS.map(() => 6);
const T0 = { topic: "t", partition: 0 };

/** Two brokers with 3 offsets partitions. The topic `t` has 10 records, and each group has committed offset 6. */
async function setUp(settings = []) {
  const brokers = await SimulatedBrokers.start(2, [
    "transaction.state.log.num.partitions=1",
    "transaction.state.log.replication.factor=1",
    "transaction.state.log.min.isr=1",
    ...settings,
  ]);
  const { world, clientNode } = brokers;
  const admin = adminOf(brokers.client(), 5000);
  const odradek = async (line, { host } = clientNode) => {
    const io = new PrintedIo(host);
    let code;
    const program = new Command("odradek").exitOverride();
    for (const add of [addAcls, addGroups, addSetAside, addTopics])
      add(program, "/nowhere", async (command) => void (code = await world.settle(command(io))));
    const cluster = /^set-aside (list|remove)/.test(line) ? "" : " --bootstrap kafka1:9092";
    await program
      .parseAsync((line + cluster).split(" "), { from: "user" })
      .catch((error) => (code = reportFailure(io, error)));
    return { code, stdout: io.stdout, stderr: io.stderr };
  };
  const commit = async (group, offset, at = T0) =>
    expect(await world.settle(admin.groups.resetOffsets(group, [{ ...at, offset, metadata: "m" }]))).toEqual([0]);
  const offsets = (groups = GROUPS) =>
    world.settle(Promise.all(groups.map(async (group) => (await admin.groups.offsets(group))[0]?.offset)));
  const inZooKeeper = async (work) => {
    const client = new ZooKeeperClient(clientNode.host, { connect: "zookeeper:2181", sessionTimeoutMs: 6000 });
    client.start();
    await world.settle(work(client));
    await world.settle(client.close());
    await world.run({ forMs: 1000 });
  };
  const restart = async (more = []) => {
    for (const id of brokers.ids) {
      await brokers.stop(id);
      brokers.kill(id);
      brokers.launch(id, more);
      await brokers.whenAllRunning();
    }
    await world.run({ forMs: 5000 });
  };
  const doctor = async () => {
    const target = { bootstrap: [{ host: "kafka1", port: 9092 }], zookeeper: undefined };
    const cluster = await world.settle(surveyCluster(clientNode.host, target, { timeoutMs: 2000, thorough: true }));
    const checks = diagnose({ nodes: [], cluster });
    const findings = checks.filter(({ name }) => name === "partitions").flatMap((check) => check.findings);
    return { findings, skipped: checks.find(({ name }) => name === "group-offsets")?.skipped };
  };
  const growByHand = () =>
    inZooKeeper(async (client) => {
      const znode = JSON.parse((await client.getData(ZNODE)).value.data);
      Object.assign(znode.partitions, { 3: [1], 4: [2] });
      await client.setData(ZNODE, Buffer.from(JSON.stringify(znode)));
    });

  await odradek("topics create t --replica-assignment 1:2");
  const producer = new TransactionalProducer(brokers.client(), {
    ...PRODUCER,
    transactionalId: "x",
    transactionTimeoutMs: 600_000,
  });
  await world.settle(producer.init().then(() => producer.begin()));
  await world.settle(
    Promise.all(Array.from({ length: 10 }, () => producer.send({ ...T0, key: null, value: Buffer.from("v") }))),
  );
  await world.settle(producer.commit());
  for (const group of GROUPS) await commit(group, 6);
  return { brokers, world, admin, producer, odradek, commit, offsets, inZooKeeper, restart, doctor, growByHand };
}

test("brokers and commands refuse more partitions for the coordinators' topics", async () => {
  const { brokers, world, admin, odradek } = await setUp();
  const { controllerId } = await world.settle(admin.cluster.cluster());
  const topics = ["__consumer_offsets", "__transaction_state"].map((name) => ({ name, count: 9, assignments: null }));
  const { results } = await brokers.send(controllerId, createPartitions, 3, {
    topics,
    timeoutMs: 1000,
    validateOnly: false,
  });
  expect(results).toMatchObject(
    ["the groups' offsets", "the state of transactions"].map((what) => ({
      errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION,
      errorMessage: expect.stringContaining(`would look for ${what} in other partitions`),
    })),
  );
  // The broker would say that there is no such topic, so this refusal is the client's.
  expect(await world.settle(admin.cluster.createPartitions({ topic: "__share_group_state", count: 99 }))).toMatchObject(
    {
      code: ErrorCode.INVALID_TOPIC_EXCEPTION,
    },
  );
  expect(await odradek("topics alter __consumer_offsets -p 9 -r 2")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("its number of partitions can't be changed"),
  });

  const io = new PrintedIo(brokers.clientNode.host);
  const line = "--bootstrap-server kafka1:9092 --alter --topic .* --partitions 9";
  expect(await world.settle(kafkaTopics(line.split(" "), io))).toBe(1);
  expect(io.stderr).toMatch(/__consumer_offsets is an internal topic.*Added partitions to 1 other topic: t$/m);
  const described = await world.settle(admin.cluster.topics({ internal: true }));
  expect(
    described.map(({ name, partitions }) => `${name} ${partitions.length}x${partitions[0].replicas.length}`),
  ).toEqual(["__consumer_offsets 3x1", "__transaction_state 1x1", "t 9x2"]);
});

test("the doctor names the groups in the wrong partition, before and after the restart, and its advice restores them", async () => {
  const { world, admin, odradek, offsets, restart, doctor, growByHand } = await setUp([
    "offsets.topic.compression.codec=3",
  ]);
  expect(await doctor()).toEqual({ findings: [], skipped: undefined });
  expect(await odradek("groups restore-offsets")).toMatchObject({
    code: 0,
    stdout: "Restored 0 offsets of 0 groups.\n",
  });
  await growByHand();
  const message = expect.stringContaining(`${MOVED.length} groups (${MOVED.join(", ")})`);
  const reported = [{ code: "offsets-in-wrong-partition", severity: "problem", message }];
  expect((await doctor()).findings).toMatchObject(reported);
  expect(await odradek("groups restore-offsets")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("Restart the brokers"),
  });
  expect(await offsets()).toEqual(ALL_AT_6);

  await restart();
  expect((await doctor()).findings).toMatchObject(reported);
  expect((await odradek("groups restore-offsets --dry-run")).stdout).toContain(`Would restore ${MOVED.length} offsets`);
  expect(await offsets(MOVED)).toEqual(MOVED.map(() => undefined));
  expect(await odradek("groups restore-offsets")).toMatchObject({ code: 0, stderr: "" });
  expect(await odradek("groups restore-offsets")).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("Restored 0"),
  });
  await restart();
  expect(await offsets()).toEqual(ALL_AT_6);
  expect((await doctor()).findings).toEqual([]);

  // The old copy of a group neither doubles it nor outlives it.
  expect(await odradek(`groups delete ${MOVED[0]}`)).toMatchObject({ code: 0 });
  expect((await doctor()).findings).toEqual([]);
  expect((await odradek("groups restore-offsets")).stdout).toContain("Restored 0");
  const listed = (await world.settle(admin.groups.list())).map(({ groupId }) => groupId);
  expect(listed.toSorted()).toEqual(GROUPS.filter((group) => group !== MOVED[0]).toSorted());
});

test("a newer commit is replaced only with --overwrite, and a group with members is named", async () => {
  const { world, admin, odradek, commit, offsets, restart, doctor, growByHand } = await setUp();
  const [went, active, idle] = MOVED;
  await growByHand();
  await restart();
  await commit(went, 10);
  const joining = { groupId: active, memberId: "m", memberEpoch: 0, rebalanceTimeoutMs: 1000 };
  const heartbeat = { ...joining, subscribedTopicNames: ["t"], topicPartitions: [] };
  await world.settle(
    admin.client.sendToCoordinator(
      active,
      consumerGroupHeartbeat,
      () => heartbeat,
      ({ errorCode }) => errorCode,
    ),
  );

  const { code, stdout, stderr } = await odradek("groups restore-offsets --json");
  expect(code).toBe(1);
  expect(JSON.parse(stdout).offsets.slice(0, 3)).toEqual([
    { group: went, ...T0, offset: 6, current: 10, result: "committed-since" },
    { group: active, ...T0, offset: 6, current: null, result: "failed" },
    { group: idle, ...T0, offset: 6, current: null, result: "restored" },
  ]);
  expect(stderr).toMatch(/Left out 1 offset of 1 group: other offsets have been committed since.*\n.* it has members/);
  expect((await doctor()).findings).toMatchObject([
    { severity: "problem", message: expect.stringContaining(`(${active})`) },
    { severity: "warning", message: expect.stringContaining(`(${went})`) },
  ]);
  expect(await odradek(`groups restore-offsets --group ${went} --overwrite`)).toMatchObject({ code: 0 });
  expect(await offsets([went, active, idle])).toEqual([6, undefined, 6]);
});

test("on a healthy cluster the doctor reads only a sample, and without the right to read it raises no alarm", async () => {
  const { world, admin, odradek, doctor } = await setUp([
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "allow.everyone.if.no.acl.found=true",
  ]);
  const batchesReadAfter = async (commits) => {
    for (let done = 0; done < commits; done++)
      await world.settle(admin.groups.resetOffsets("a", [{ ...T0, offset: 6, metadata: "m".repeat(4000) }]));
    const batch = vi.spyOn(GroupLoad.prototype, "batch");
    expect(await doctor()).toEqual({ findings: [], skipped: undefined });
    const { length } = batch.mock.calls;
    batch.mockRestore();
    return length;
  };
  const few = await batchesReadAfter(30);
  expect(few).toBeGreaterThan(GROUPS.length);
  expect(await batchesReadAfter(270)).toBe(few);

  await odradek("acls add --principal * --operation Describe --operation DescribeConfigs --topic __consumer_offsets");
  await world.run({ forMs: 500 });
  expect(await doctor()).toEqual({ findings: [], skipped: expect.stringContaining("TOPIC_AUTHORIZATION_FAILED") });
});

test("after the offsets topic's znode was deleted, one command on each server restores the offsets", async () => {
  const { brokers, world, admin, producer, odradek, commit, offsets, inZooKeeper, restart } = await setUp();
  await world.settle(admin.shareGroups.alterOffsets("queue", [{ ...T0, startOffset: 4 }]));
  await odradek("topics create gone -p 1");
  await commit("of-gone", 0, { topic: "gone", partition: 0 });
  await commit("ahead", 50);
  await commit("deleted", 1);
  await world.settle(admin.groups.delete(["deleted"]));
  for (const [offset, end] of [
    [7, () => producer.commit()],
    [8, () => producer.abort()],
    [9, () => producer.flush()],
  ]) {
    await world.settle(producer.begin());
    await world.settle(producer.sendOffsets([{ ...T0, offset }], { groupId: "exact", memberId: "", generation: -1 }));
    await world.settle(end());
  }
  const removeAll = async (client, path) => {
    for (const child of (await client.getChildren(path)).value.children) await removeAll(client, `${path}/${child}`);
    await client.delete(path);
  };
  await inZooKeeper((client) => removeAll(client, ZNODE));
  await restart(["offsets.topic.replication.factor=2", "offsets.topic.num.partitions=4"]);
  await odradek("topics delete gone");
  expect(await offsets()).toEqual(GROUPS.map(() => undefined));
  await commit("a", 10);

  const nodes = brokers.ids.map((id) => brokers.node(id));
  const [first] = nodes;
  expect(first.log.lines().join("\n")).toMatch(/Set records aside.*odradek set-aside restore-offsets/);
  const entries = await world.settle(listEntries(first.host.disk, "/kafka"));
  const setAside = entries.map((entry) => ({ ...entry, holds: coordinatorStateIn(entry) }));
  const [restore] = checkSetAside({ path: "/kafka", setAside })[0].commands.map((line) => line.replace("odradek ", ""));
  let said = "";
  for (const node of nodes) said += (await odradek(restore, node)).stderr;
  for (const why of ["committed since", "beyond the ends", "do not exist", "unfinished transactions"])
    expect(said).toMatch(new RegExp(`Left out 1 offset .*${why}`));
  expect(await offsets([...GROUPS, "exact", "ahead", "deleted"])).toEqual([
    10,
    ...ALL_AT_6.slice(1),
    7,
    undefined,
    undefined,
  ]);
  expect(await world.settle(admin.groups.offsets("b"))).toMatchObject([{ metadata: "m" }]);
  expect(await world.settle(admin.shareGroups.offsets("queue"))).toMatchObject([{ startOffset: 4 }]);

  await commit("b", 8);
  for (const node of nodes) expect((await odradek(restore, node)).stdout).toContain("Restored 0 offsets");
  expect(await offsets(["b"])).toEqual([8]);

  const file = first.host.disk.openSync("/kafka/meta.properties", "truncate");
  file.writeSync([Buffer.from("version=0\nbroker.id=1\ncluster.id=other\n")], 0);
  file.closeSync();
  expect(await odradek(restore, first)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("belongs to cluster other"),
  });
  expect(await odradek("set-aside remove --topic __consumer_offsets --log-dir /kafka --yes", first)).toMatchObject({
    code: 0,
  });
  expect(await world.settle(listEntries(first.host.disk, "/kafka"))).toEqual([]);
});
