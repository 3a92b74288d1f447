import { spawn, spawnSync } from "node:child_process";
import { EventEmitter, once } from "node:events";
import fs from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { createTally, countHits } from "../../src/run/local-cluster/faults/tally.ts";
import type { FaultState } from "../../src/run/local-cluster/faults/fault-state.ts";
import { openOnFreePorts } from "../../src/run/local-cluster/kit/free-ports.ts";
import type { NodeReport } from "../../src/run/local-cluster/node-messages.ts";
import { realHost } from "../../src/host/real/host.ts";
import type * as Library from "../../src/index.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { fetch } from "../../src/kafka/protocol/messages/fetch.ts";
import { metadata } from "../../src/kafka/protocol/messages/metadata.ts";
import { produce } from "../../src/kafka/protocol/messages/produce.ts";
import { buildBatch } from "../../src/kafka/records/build.ts";
import { must } from "../../src/lib/assert.ts";
import { fourLetterWord } from "../../src/zookeeper/client/four-letter-word.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { childrenOf, processTable } from "../support/harness/process-table.ts";
import { childEnvironment, eventually, temporaryDirectory } from "../support/harness/processes.ts";

const LIBRARY = join(packageRoot, "dist/bundle/index.mjs");
const { startCluster } = (await import(pathToFileURL(LIBRARY).href)) as typeof Library;
const host = realHost({ logLevel: "silent" });

function clientOf(brokers: readonly string[]): KafkaClient {
  const bootstrap = brokers.map((at) => ({ host: "localhost", port: Number(at.split(":")[1]) }));
  return new KafkaClient({ host, bootstrap, clientId: "test", requestTimeoutMs: 20_000, random: host.random });
}

// The modes run side by side, because most of their time is spent waiting for ZooKeeper sessions to expire.
describe.concurrent.each([false, true])("the test kit, inProcess: %s", (inProcess) => {
  let cluster: Library.LocalCluster;
  let client: KafkaClient;
  let kafka: Kafka;
  beforeAll(async () => {
    cluster = await startCluster({
      inProcess,
      topics: ["plain", { name: "orders", partitions: 3, config: { "retention.ms": 86_400_000 } }],
      settings: { "offsets.topic.num.partitions": 2, "transaction.state.log.num.partitions": 2 },
    });
    client = clientOf(cluster.brokers);
    kafka = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 20 } });
  });
  afterAll(async () => {
    await client.close();
    await cluster.close();
  });
  beforeEach(() => cluster.reset());

  const values = async (topic: string, options = {}) => (await cluster.consume(topic, options)).map((r) => r.value);
  /** One Produce request without retries. Resolves with the error code of each topic. */
  const write = async (node: number, topics: string[], { partition = 0, acks = -1, timeoutMs = 10_000 } = {}) => {
    const records = buildBatch([{ key: null, value: Buffer.from("raw"), timestamp: Date.now() }], { codec: 0 });
    const topicData = topics.map((name) => ({ name, partitionData: [{ index: partition, records: [records] }] }));
    const { response } = await client.send(node, produce, () => ({ acks, timeoutMs, topicData }));
    return Object.fromEntries(response.responses.map((each) => [each.name, each.partitionResponses[0]?.errorCode]));
  };
  const ask = (node: number) => client.send(node, metadata, () => ({ topics: null }) as never);

  test("creates topics, writes and reads records", { concurrent: false }, async () => {
    expect(cluster.brokers.join()).toBe(cluster.bootstrapServers);
    await cluster.createTopic("made", { partitions: 2, replicationFactor: 2 });
    await expect(cluster.createTopic("made")).rejects.toMatchObject({ code: "TOPIC_ALREADY_EXISTS" });
    const waiting = cluster.consume("made", { count: 2 });
    const full = { key: "k", value: "é", headers: { h: "1" }, partition: 1, timestamp: 1_700_000_000_000 };
    expect(await cluster.produce("made", [full, { value: null, partition: 0 }])).toEqual([
      { partition: 1, offset: 0 },
      { partition: 0, offset: 0 },
    ]);
    expect(await waiting).toMatchObject([{ value: null }, { ...full, topic: "made", offset: 0 }]);
    await cluster.produce("automatic", Uint8Array.of(0xff));
    expect(await values("automatic", { encoding: "bytes" })).toEqual([Buffer.of(0xff)]);
    await expect(cluster.consume("made", { count: 3, timeoutMs: 500 })).rejects.toThrow("has 2 of the 3 records");
    await expect(cluster.consume("absent")).rejects.toThrow("topic absent does not exist");
    await expect(cluster.produce("made", { value: "", partition: 2 })).rejects.toThrow("partition 2 of topic made");
    await expect(cluster.leaderOf("made", 2)).rejects.toThrow("partition 2 of topic made does not exist");
    expect(cluster.logs(2)).toMatch(/^node 2 .*Broker started/m);
    expect(new Set(cluster.logs().match(/^node \d/gm)).size).toBe(3);
  });

  test("reset() removes topics, groups, offsets, open transactions and faults", { concurrent: false }, async () => {
    await cluster.produce("orders", "old");
    await cluster.produce("extra", "old");
    const admin = kafka.admin();
    const consumer = kafka.consumer({
      groupId: "live",
      retry: { retries: 8, restartOnFailure: () => Promise.resolve(false) },
      maxWaitTimeInMs: 50,
      heartbeatInterval: 25_000,
      allowAutoTopicCreation: false,
    });
    await consumer.subscribe({ topic: "orders", fromBeginning: true });
    // The consumer stays a member, but is stuck in its handler, so that it does not join again.
    const stuck = new EventEmitter();
    const reading = once(stuck, "entered");
    await consumer.run({
      eachMessage: async () => {
        stuck.emit("entered");
        await once(stuck, "freed");
      },
    });
    await reading;
    await admin.setOffsets({ groupId: "idle", topic: "plain", partitions: [{ partition: 0, offset: "0" }] });
    const producer = kafka.producer({ transactionalId: "open", retry: { retries: 10, initialRetryTime: 20 } });
    await producer.connect();
    const transaction = await producer.transaction();
    await transaction.send({ topic: "plain", messages: [{ value: "open" }] });
    expect([await values("plain"), await values("plain", { readUncommitted: true })]).toEqual([[], ["open"]]);
    await cluster.inject({ api: "ListGroups", disconnect: true });
    await cluster.pause(1);
    await cluster.isolate(2);

    await cluster.reset();

    expect((await admin.listGroups()).groups).toEqual([]);
    const disconnected = consumer.disconnect();
    stuck.emit("freed");
    await disconnected;
    expect((await admin.listTopics()).filter((name) => !name.startsWith("__")).toSorted()).toEqual(["orders", "plain"]);
    expect(await admin.fetchOffsets({ groupId: "idle" })).toEqual([]);
    expect([await values("orders"), await values("plain", { readUncommitted: true })]).toEqual([[], []]);
    await expect(transaction.commit()).rejects.toThrow(/epoch/);
    const { resources } = await admin.describeConfigs({
      includeSynonyms: false,
      resources: [{ type: 2, name: "orders", configNames: ["retention.ms"] }],
    });
    expect(resources[0]?.configEntries[0]?.configValue).toBe("86400000");
    await cluster.createTopic("extra");
    await Promise.all([admin.disconnect(), producer.disconnect()]);
  });

  test("inject() counts `times` across nodes, and fails only the named topic", { concurrent: false }, async () => {
    const leaders = await Promise.all([0, 1, 2].map((partition) => cluster.leaderOf("orders", partition)));
    const twice = await cluster.inject({ api: "Produce", error: "NOT_ENOUGH_REPLICAS", times: 2 });
    const results = await Promise.all(leaders.map((node, partition) => write(node, ["orders"], { partition })));
    expect(results.filter(({ orders }) => orders === ErrorCode.NOT_ENOUGH_REPLICAS)).toHaveLength(2);
    expect([twice.count, await values("orders")]).toEqual([2, ["raw"]]);

    const leader = await cluster.leaderOf("plain");
    const other = await cluster.inject({ api: "Produce", error: "POLICY_VIOLATION", topic: "orders" });
    expect(await write(leader, ["plain"])).toEqual({ plain: 0 });
    expect(await write(leader, ["orders", "plain"])).toEqual({ orders: ErrorCode.POLICY_VIOLATION, plain: 0 });
    await other.remove();
    expect([await write(must(leaders[0], "leader"), ["orders"]), other.count]).toEqual([{ orders: 0 }, 1]);
  });

  test("inject() delays and disconnects, and spares brokers and the kit", { concurrent: false }, async () => {
    const leader = await cluster.leaderOf("plain");
    await cluster.inject({ api: "Produce", disconnect: true, times: 1 });
    await expect(write(leader, ["plain"])).rejects.toThrow(/closed/);
    const delay = await cluster.inject({ api: "Produce", delayMs: 3_600_000 });
    const spared = await Promise.all(
      ["Fetch", "ListOffsets", "OffsetForLeaderEpoch"].map((api) => cluster.inject({ api, disconnect: true })),
    );
    const delayed = write(leader, ["plain"]);
    expect(await values("plain", { count: 1 })).toEqual(["raw"]);
    await cluster.produce("plain", "kit");
    expect(await Promise.race([delayed, Promise.resolve("held")])).toBe("held");
    await delay.remove();
    expect([await delayed, delay.count, ...spared.map(({ count }) => count)]).toEqual([{ plain: 0 }, 1, 0, 0, 0]);
  });

  test("inject() reaches a topic in a fetch session, by id, and in metadata", { concurrent: false }, async () => {
    const leader = await cluster.leaderOf("plain");
    const topicId = must((await client.metadata(["plain"])).topics[0], "topic").topicId;
    const topics = [{ topic: "plain", topicId, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 99 }] }];
    const read = async (fields: object) => {
      const request = { maxWaitMs: 0, minBytes: 0, topics, forgottenTopicsData: [], ...fields };
      return (await client.send(leader, fetch, () => request)).response;
    };
    const { sessionId } = await read({ sessionEpoch: 0 });
    await cluster.inject({ api: "Fetch", topic: "plain", error: "OFFSET_OUT_OF_RANGE", times: 1 });
    expect((await read({ sessionId, sessionEpoch: 1, topics: [] })).errorCode).toBe(70);
    expect(await read({ sessionEpoch: 0 })).toMatchObject({
      errorCode: 0,
      responses: [{ topicId, partitions: [{ errorCode: ErrorCode.OFFSET_OUT_OF_RANGE }] }],
    });
    await cluster.inject({ api: "Metadata", topic: "plain", error: "LEADER_NOT_AVAILABLE" });
    const { brokers, topics: all } = await client.metadata(null);
    expect([brokers.length, all.filter(({ errorCode }) => errorCode !== 0).map(({ name }) => name)]).toEqual([
      3,
      ["plain"],
    ]);
  });

  test("stop() moves leaders, and a restarted node applies earlier injections", { concurrent: false }, async () => {
    const leader = await cluster.leaderOf("plain");
    await cluster.stop(leader);
    expect(cluster.logs(leader)).toContain("Broker shut down");
    expect(await cluster.leaderOf("plain")).not.toBe(leader);
    await cluster.produce("plain", "meanwhile");
    await expect(cluster.pause(leader)).rejects.toThrow("is not running");
    await cluster.inject({ api: "Produce", error: "POLICY_VIOLATION" });
    await cluster.start(leader);
    await cluster.waitUntilHealthy();
    expect(await write(leader, ["plain"])).toEqual({ plain: ErrorCode.POLICY_VIOLATION });
    await cluster.kill(leader);
    await cluster.reset();
    expect((await ask(leader)).response.brokers).toHaveLength(3);
  });

  /** A cut-off ZooKeeper leader takes much longer to be replaced than a follower's session takes to expire. */
  const partitionOnFollower = async () => {
    for (const partition of [0, 1, 2]) {
      const leader = await cluster.leaderOf("orders", partition);
      const port = Number(cluster.zookeeperConnect.split(",")[leader - 1]?.split(":")[1]);
      const stat = await fourLetterWord(host, { host: "localhost", port }, "srvr", 5000);
      if (stat.includes("Mode: follower")) return { partition, leader };
    }
    throw new Error("no partition is led by the node of a ZooKeeper follower");
  };

  test(
    "a paused node responds to nobody, loses its partitions, and catches up when resumed",
    { concurrent: false },
    async () => {
      const { partition, leader } = await partitionOnFollower();
      await ask(leader);
      await cluster.pause(leader);
      const asked = ask(leader).then(() => "answered", String);
      await cluster.produce("orders", { value: "after", partition });
      expect(await cluster.leaderOf("orders", partition)).not.toBe(leader);
      expect(await Promise.race([asked, Promise.resolve("silent")])).toBe("silent");
      await cluster.resume(leader);
      expect(await asked).toBe("answered");
      await cluster.waitUntilHealthy();
      expect(await values("orders")).toEqual(["after"]);
    },
  );

  test(
    "an isolated leader still serves clients, and loses what only it has written",
    { concurrent: false },
    async () => {
      const { partition, leader } = await partitionOnFollower();
      await cluster.isolate(leader);
      expect(await write(leader, ["orders"], { partition, acks: 1 })).toEqual({ orders: 0 });
      expect(await write(leader, ["orders"], { partition, timeoutMs: 200 })).toEqual({
        orders: ErrorCode.REQUEST_TIMED_OUT,
      });
      await cluster.waitUntilHealthy();
      expect(await cluster.leaderOf("orders", partition)).not.toBe(leader);
      await cluster.produce("orders", { value: "kept", partition });
      await cluster.heal();
      await cluster.waitUntilHealthy();
      expect(await values("orders")).toEqual(["kept"]);
    },
  );
});

function isRunning(pid: number): boolean {
  return processTable().some((one) => one.pid === pid);
}

test("the next start removes a killed test's directories, but not a live one's, and its paused node ends", async () => {
  const temporary = temporaryDirectory();
  const env = childEnvironment({ TMPDIR: temporary.path });
  const script = (code: string) => [
    "--input-type=module",
    "-e",
    `import { startCluster } from ${JSON.stringify(LIBRARY)}; ${code}`,
  ];
  const startAndClose = () =>
    spawnSync(process.execPath, script("await (await startCluster({ nodes: 1, inProcess: true })).close()"), { env });
  const victim = spawn(
    process.execPath,
    script(`const cluster = await startCluster({ nodes: 1 });
      await cluster.inject({ api: "Fetch", delayMs: 1 });
      await cluster.pause(1);
      console.log("ready");`),
    { env, stdio: ["ignore", "pipe", "inherit"] },
  );
  try {
    await once(victim.stdout, "data");
    const own = fs.readdirSync(temporary.path);
    const [node] = childrenOf(victim.pid);
    expect([own.length, isRunning(node)]).toEqual([2, true]);
    expect([startAndClose().status, fs.readdirSync(temporary.path)]).toEqual([0, own]);
    victim.kill("SIGKILL");
    await eventually("the end of its node", () => !isRunning(node));
    expect([startAndClose().status, fs.readdirSync(temporary.path)]).toEqual([0, []]);
  } finally {
    victim.kill("SIGKILL");
    temporary.remove();
  }
});

test("a node that is started as `odradek up` starts it has no hooks, even for its parent", async () => {
  const directory = temporaryDirectory();
  const [node] = (await openOnFreePorts(directory.path, { nodes: 1 })).nodes;
  const { serverProperties, zookeeperProperties, kafka } = must(node, "node 1");
  const tally = join(directory.path, "odradek.tally");
  createTally(tally);
  const state: FaultState = {
    node: 1,
    host: { isPaused: true, cutPorts: [] },
    injections: [
      {
        apiKey: metadata.key,
        topic: undefined,
        errorCode: undefined,
        disconnect: true,
        delayMs: 0,
        times: undefined,
        tally,
      },
    ],
    kitClientId: "kit",
    isDisposable: true,
  };
  const program = join(packageRoot, "dist/bundle/node-process.js");
  const child = spawn(process.execPath, [program, serverProperties, zookeeperProperties], {
    env: childEnvironment(),
    stdio: ["ignore", "ignore", "ignore", "ipc"],
  });
  const client = clientOf([`localhost:${kafka.port}`]);
  try {
    const reports: string[] = [];
    child.on("message", ({ kind }: NodeReport) => reports.push(kind));
    child.send({ kind: "start", faults: state });
    child.send({ kind: "set faults", state });
    await eventually("its start", () => reports.includes("serving"));
    expect((await client.metadata([])).brokers).toHaveLength(1);
    expect(countHits(tally)).toBe(0);
  } finally {
    await client.close();
    child.kill("SIGKILL");
    await once(child, "exit");
    directory.remove();
  }
});

test("a server's own programs hold no code for faults", () => {
  const bundle = join(packageRoot, "dist/bundle");
  const withHooks = fs
    .readdirSync(bundle)
    .filter(
      (name) => name.endsWith(".js") && /FaultyHost|\bInjector\b/.test(fs.readFileSync(join(bundle, name), "utf8")),
    );
  expect(new Set(withHooks.map((name) => name.replace(/(\.[\w-]+)?-[0-9a-f]{8}\.js$/, "")))).toEqual(
    new Set(["library", "member-worker", "node-process"]),
  );
});
