// @tier release
import { expect, test } from "vitest";
import { AclCluster } from "../../../../test/support/clusters/acl-cluster.ts";
import { PrintedIo } from "../../../../test/support/commands/admin-io.ts";
import { QuotaCluster } from "../../../../test/support/simulated/quota-cluster.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { smallCluster, stateMetric } from "../../../../test/support/simulated/small-cluster.ts";
import { adminOf } from "../../../admin/admin.ts";
import { coveredMs, readEndHistories } from "../../../admin/applications/end-history.ts";
import { readRefusals } from "../../../admin/applications/refusals.ts";
import { surveyTopics } from "../../../admin/applications/survey-topics.ts";
import { ClusterAdmin } from "../../../kafka/client/admin/cluster-admin.ts";
import { apis } from "../../../kafka/protocol/apis.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { buildBatch } from "../../../kafka/records/build.ts";
import { doctor } from "../health/doctor.ts";
import { describeNamedTopics } from "./topics.ts";

/** Applications write to simulated brokers, and the commands say what is wrong. */

function produceOf(name: string, { partition = 0, keys = [null], bytes = 1, acks = 1 } = {}) {
  // The timestamps are decades old, which must not matter.
  const records = keys.map((key) => ({ key: key && Buffer.from(key), value: Buffer.alloc(bytes), timestamp: 1 }));
  const partitionData = [{ index: partition, records: [buildBatch(records)] }];
  return { transactionalId: null, acks, timeoutMs: 5000, topicData: [{ name, partitionData }] };
}

function lookupOf(names: string[], allowAutoTopicCreation = true) {
  const operations = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false };
  return { topics: names.map((name) => ({ name })), allowAutoTopicCreation, ...operations };
}

function toolsOn(brokers: SimulatedBrokers, { host } = brokers.clientNode) {
  const { world } = brokers;
  const client = brokers.client({ host, clientId: "tool" });
  const run = async (command, options) => {
    const io = new PrintedIo(host);
    const code = await world.settle(command({ dir: "/nowhere", bootstrap: "kafka1", timeout: 2000, ...options }, io));
    return { code, stdout: io.stdout, stderr: io.stderr };
  };
  return {
    client,
    describe: (names: string[], options = {}) => run((all, io) => describeNamedTopics(names, all, io), options),
    doctor: (options = {}) => run(doctor, options),
    create: (name: string, assignment: number[][], configs = {}) =>
      world.settle(
        new ClusterAdmin(client).createTopic({ name, assignment, configs: new Map(Object.entries(configs)) }),
      ),
    refusals: async () => (await world.settle(client.metadata([]).then(() => readRefusals(client)))).refusals,
    connect: (clientId: string, id = 1) => world.settle(brokers.connect(id, 60_000, { clientId })),
    everySecond: async (seconds: number, step: () => Promise<unknown>) => {
      for (let second = 0; second < seconds; second++) {
        await world.settle(step());
        await world.run({ forMs: 1000 });
      }
    },
  };
}

const ALL = ["keyless", "orders", "table"];
const SETTINGS = ["log.retention.ms=-1", "auto.create.topics.enable=false"];

test("a hot partition is a warning that changes no output or exit code, and ends with the skew", async () => {
  const brokers = await SimulatedBrokers.start(2, SETTINGS);
  const { describe, doctor: examine, create, connect, everySecond } = toolsOn(brokers);
  for (const name of ["orders", "keyless"]) await create(name, [[1], [2]]);
  await create("table", [[1], [2]], { "cleanup.policy": "compact" });
  const [before, checkedBefore] = [await describe(ALL), await examine()];
  const jsonBefore = await examine({ json: true });
  const [one, two] = [await connect("app"), await connect("app", 2)];
  await everySecond(40, async () => {
    await one.send(apis.produce, 9, produceOf("orders", { keys: ["small"] }));
    const keys = [...Array(8).fill("big\u001b[2J"), "other"];
    for (const name of ["orders", "table"]) await two.send(apis.produce, 9, produceOf(name, { partition: 1, keys }));
    await one.send(apis.produce, 9, produceOf("keyless", { keys: Array(10).fill(null) }));
  });

  const after = await describe(ALL);
  for (const [names, options] of [
    [[], {}],
    [ALL, { json: true }],
    [ALL, { underReplicated: true }],
  ])
    expect((await describe(names, options)).stderr).toBe("");
  expect(after).toMatchObject({ code: 0, stdout: before.stdout });
  expect(after.stderr.match(/^warning: .*/gm)).toEqual([
    expect.stringContaining("Partition 1 of topic orders received 90 % of the records"),
  ]);
  const { stdout } = await describe(["orders"], { writes: true, keys: true });
  expect(stdout).toMatch(/^1 +\d+ +90 %$/m);
  expect(stdout).toContain('320     89 %  "big\\u001b[2J"');
  expect(JSON.parse((await describe(["orders"], { json: true, writes: true })).stdout)).toMatchObject([
    { writes: { leading: 1 }, refusals: [], findings: [{ code: "partition-hot" }] },
  ]);
  expect(checkedBefore.stdout).toMatch(/^ok +Applications$/m);
  expect(await examine()).toMatchObject({
    code: checkedBefore.code,
    stdout: expect.stringMatching(/^warning +Applications\n +- Partition 1 of topic orders/m),
  });

  await brokers.world.run({ forMs: 20_000 });
  expect((await describe([], { writes: true })).stderr).toBe("");
  expect(await examine({ json: true })).toEqual(jsonBefore);
});

test("a history starts again with a new leader, and only a request for it gets it", async () => {
  const brokers = await SimulatedBrokers.start(2, SETTINGS);
  const { client, create } = toolsOn(brokers);
  await create("t", [[2, 1]]);
  const covered = async () =>
    coveredMs((await brokers.world.settle(readEndHistories(client, [{ topic: "t", partition: 0 }])))[0].history);
  await brokers.world.run({ forMs: 20_000 });
  expect(await covered()).toBeGreaterThanOrEqual(20_000);
  await brokers.stop(2);
  expect(await covered()).toBeLessThan(10_000);
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, timestamp: -1 }] }];
  const listed = await brokers.send(1, apis.listOffsets, 7, { replicaId: -1, isolationLevel: 0, topics });
  expect(listed.topics[0].partitions).toMatchObject([{ errorCode: 0, endHistory: [] }]);
});

test("reports large batches also with acks=0, and large requests, until five minutes have passed", async () => {
  const brokers = await SimulatedBrokers.start(1, [...SETTINGS, "socket.request.max.bytes=50000"]);
  const { describe, create, connect, refusals } = toolsOn(brokers);
  const { world } = brokers;
  await create("t", [[1]], { "max.message.bytes": "1000" });
  const app = await connect("app\u001b[2J");
  for (const bytes of [2000, 3000]) await world.settle(app.send(apis.produce, 9, produceOf("t", { bytes })));
  for (const [clientId, request] of [
    ["blind", produceOf("t", { bytes: 3000, acks: 0 })],
    ["huge", produceOf("t", { bytes: 60_000 })],
  ]) {
    const connection = await connect(clientId);
    await world.settle(connection.send(apis.metadata, 9, lookupOf([])));
    await world.settle(connection.send(apis.produce, 9, request).catch(() => "closed"));
  }
  const splitter = brokers.client({ clientId: "splitter" });
  await world.settle(splitter.send(1, apis.produce, () => produceOf("t", { keys: ["a", "b"], bytes: 600 })));

  expect(await refusals()).toMatchObject([
    { clientId: "huge", stage: "frame", topic: null, detail: expect.stringMatching(/socket.request.max.bytes, 50000/) },
    { clientId: "blind", count: 1 },
    { clientId: "app\u001b[2J", count: 2, detail: "A batch of 3070 bytes is larger than max.message.bytes, 1000." },
  ]);
  const { stderr, stdout, code } = await describe(["t"], { writes: true });
  expect([code, stderr]).toEqual([0, expect.stringContaining("3 requests of clients")]);
  expect(stdout + stderr).not.toContain("\u001b");
  await world.run({ forMs: 301_000 });
  expect((await describe([], { writes: true })).stderr).toBe("");
});

test("reports an unknown topic until it exists, but not for a client that only looks", async () => {
  const brokers = await SimulatedBrokers.start(1, SETTINGS);
  const { describe, create, connect, everySecond, refusals } = toolsOn(brokers);
  const [app, admin] = [await connect("app"), await connect("admin")];
  await everySecond(11, async () => {
    await app.send(apis.metadata, 9, lookupOf(["ordres"]));
    await admin.send(apis.metadata, 9, lookupOf(["ordres"], false));
  });
  expect(await describe(["ordres"])).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^topic ordres does not exist.*\nwarning: .* 11 requests of client "app"/),
  });
  expect(await refusals()).toMatchObject([{ clientId: "app", count: 11 }]);
  await create("ordres", [[1]]);
  expect(await describe(["ordres"])).toMatchObject({ code: 0, stderr: "" });
});

test("reports missing replicas and a quota once they have lasted", async () => {
  const brokers = await QuotaCluster.started(2);
  const { describe, create, connect, everySecond } = toolsOn(brokers);
  await create("strict", [[1, 2]], { "min.insync.replicas": "2" });
  await create("t", [[1]]);
  await brokers.setQuota({ clientId: "greedy" }, { producer_byte_rate: 1000 });
  await brokers.stop(2);
  const [app, greedy] = [await connect("app"), await connect("greedy")];
  const write = async () => {
    await app.send(apis.produce, 9, produceOf("strict", { acks: -1 }));
    await greedy.send(apis.produce, 9, produceOf("t", { bytes: 2000 }));
  };
  await everySecond(5, write);
  expect((await describe([], { writes: true })).stderr).toBe("");
  await everySecond(15, write);
  const { stderr } = await describe([], { writes: true });
  expect(stderr).toContain("strict-0 has 1 in-sync replicas, and min.insync.replicas is 2.");
  expect(stderr).toContain("producer_byte_rate is 1000 bytes a second");
  const forScripts = [() => describe([]), () => describe(["strict"], { json: true })];
  for (const run of forScripts) expect((await run()).stderr).toBe("");
});

test("one fencing is a restart, and three are a finding", async () => {
  const cluster = await smallCluster();
  const { describe } = toolsOn(cluster.brokers);
  const fence = async () => {
    const former = await cluster.init();
    await cluster.write(former, "t", 0, "a");
    await cluster.init().catch(() => cluster.until(() => cluster.state() === "CompleteAbort"));
    expect(await cluster.produce(former, "t", 1, "b")).toBe("INVALID_PRODUCER_EPOCH");
    expect([await cluster.add(former, ["t"]), await cluster.end(former, true)]).toEqual(
      Array(2).fill("PRODUCER_FENCED"),
    );
  };
  await fence();
  expect((await describe([], { writes: true })).stderr).toBe("");
  await fence();
  await fence();
  expect((await describe(["t"])).stderr).toContain('transactional.id "x" was fenced 3 times');
});

test("a caller sees only the refusals that it may describe, and keys only if it may read", async () => {
  const brokers = await AclCluster.secured();
  const [user, admin] = [toolsOn(brokers), toolsOn(brokers, brokers.adminNode)];
  for (const name of ["mine", "secret"]) await admin.create(name, [[1]]);
  await brokers.send(1, apis.initProducerId, 4, { transactionalId: null, transactionTimeoutMs: 1 });
  await brokers.grantOnly("Describe Topic:mine", "DescribeConfigs Topic:mine", "Describe Topic:new");
  await brokers.send(1, apis.metadata, 9, lookupOf(["secret", "absent", "new"]));
  await brokers.send(1, apis.findCoordinator, 4, { key: "", keyType: 1, coordinatorKeys: ["payments"] });
  await brokers.send(1, apis.produce, 9, produceOf("mine", { acks: 0 })).catch(() => "closed");
  await brokers.world.settle((await brokers.connectAsAdmin()).send(apis.produce, 9, produceOf("mine")));

  const seenBy = async ({ refusals }) =>
    (await refusals()).map(({ topic, transactionalId, error }) => `${topic ?? transactionalId} ${error}`).toSorted();
  const visible = ["mine TOPIC_AUTHORIZATION_FAILED", "new UNKNOWN_TOPIC_OR_PARTITION"];
  expect(await seenBy(user)).toEqual(visible);
  expect(await seenBy(admin)).toEqual([
    "absent TOPIC_AUTHORIZATION_FAILED",
    ...visible,
    "null CLUSTER_AUTHORIZATION_FAILED",
    "payments TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
    "secret TOPIC_AUTHORIZATION_FAILED",
  ]);
  await expect(user.describe(["mine"], { keys: true })).rejects.toThrow("needs an ACL that allows Read");
  expect((await admin.describe(["mine"], { keys: true })).stdout).toContain("(no key)");
});

test("a flood of new names displaces neither another machine's refusals nor repeated ones", async () => {
  const brokers = await SimulatedBrokers.start(1, SETTINGS);
  const { world } = brokers;
  const { refusals, connect } = toolsOn(brokers);
  const elsewhere = brokers.client({ host: brokers.zookeeperNode.host, clientId: "elsewhere" });
  await world.settle(elsewhere.metadata(["typo"], { create: true }));
  for (let count = 0; count < 2; count++) await brokers.send(1, apis.metadata, 9, lookupOf(["typo"]));
  const flood = await connect("x".repeat(30_000));
  for (let round = 0; round < 100; round++) {
    const names = Array.from({ length: 50 }, (_, index) => `flood-${round}-${index}`);
    await world.settle(flood.send(apis.metadata, 9, lookupOf(names)));
  }
  const kept = await refusals();
  expect(kept).toHaveLength(101);
  expect(kept[0].clientId).toHaveLength(255);
  expect(kept.filter(({ topic }) => topic === "typo").map(({ clientId }) => clientId)).toEqual(["test", "elsewhere"]);
});

test("histories give way when the pool fills, and writes go on", async () => {
  const cluster = await smallCluster(1, ["auto.create.topics.enable=false"]);
  const { brokers } = cluster;
  const write = async () => (await brokers.send(1, apis.produce, 9, produceOf("t"))).responses[0].partitionResponses;
  await write();
  await brokers.send(1, apis.metadata, 9, lookupOf(["typo"]));
  await brokers.world.run({ forMs: 6000 });
  expect(stateMetric(cluster, "histories")).toBeGreaterThanOrEqual(2000);

  for (let id = 0; stateMetric(cluster, "histories") > 0; id++) await cluster.init(`${id}`.padEnd(5000, "x"));
  expect(stateMetric(cluster, "transactional_ids", "refusals_total")).toBe(0);
  expect(await write()).toMatchObject([{ errorCode: ErrorCode.NONE }]);
  await brokers.send(1, apis.metadata, 9, lookupOf(["typo"]));
  await brokers.world.run({ forMs: 6000 });
  expect(stateMetric(cluster, "histories")).toBe(0);
});

test("a broker that hangs delays topics describe by at most a second, and hides only its own refusals", async () => {
  const brokers = await SimulatedBrokers.start(2, SETTINGS);
  const { describe, create } = toolsOn(brokers);
  await create("t", [[1], [2]], { "max.message.bytes": "100" });
  await brokers.send(1, apis.produce, 9, produceOf("t", { bytes: 200 }));
  brokers.node(2).pause();
  const { clock } = brokers.clientNode.host;
  const startMs = clock.monotonicMs();
  expect(await describe(["t"])).toMatchObject({ code: 0, stderr: expect.stringContaining("too large") });
  expect(clock.monotonicMs() - startMs).toBeLessThan(1100);
});

test("the survey of a large cluster is bounded, and says what it has left out", async () => {
  const brokers = await SimulatedBrokers.start(1, SETTINGS);
  const { world } = brokers;
  const { client, create, connect, doctor: examine } = toolsOn(brokers);
  await create("t", [[1], [1]]);
  await world.settle(client.retry({ again: () => false }, () => client.coordinatorOf("g")));
  await world.run({ forMs: 1000 });
  const connection = await connect("app");
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 0, committedMetadata: null }] }];
  for (let id = 0; id < 1010; id++)
    await world.settle(connection.send(apis.offsetCommit, 8, { groupId: `g${id}`, memberId: "", topics }));
  expect((await examine()).stdout).toMatch(/^ok +Applications\n +- Note: This check left out 10 of 1010 groups/m);

  const admin = adminOf(client, 5000);
  const [small] = await world.settle(admin.cluster.topics({ internal: false }));
  const huge = { ...small, name: "huge", partitions: Array(10_001).fill(small.partitions[0]) };
  expect(await world.settle(surveyTopics(admin, [huge, small]))).toMatchObject({
    writes: [{ topic: "t" }],
    omittedTopics: 1,
  });
});
