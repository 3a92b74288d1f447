import { join, posix } from "node:path";
import { listSync } from "tar";
import { describe, expect, test } from "vitest";
import type { Disk } from "../../src/host/disk.ts";
import { ClusterAdmin } from "../../src/kafka/client/admin/cluster-admin.ts";
import { readFetched } from "../../src/kafka/client/fetch/fetched-batches.ts";
import { GroupAdmin } from "../../src/kafka/client/admin/group-admin.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { buildBatch } from "../../src/kafka/records/build.ts";
import { findAcls } from "../../src/kafka/znodes/acl-operations.ts";
import { storeTopicIds } from "../../src/kafka/znodes/topic-id.ts";
import { ZooKeeperSession } from "../../src/kafka/znodes/zookeeper-session.ts";
import { ZooKeeperClient } from "../../src/zookeeper/client/client.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { SimulatedBrokers } from "../support/simulated/simulated-brokers.ts";
import { STATE, TransactionCluster } from "../support/simulated/transaction-cluster.ts";

/**
 * fixtures/kafka-VERSION.tgz has the directories of one broker of that release at its own protocol, and of its ZooKeeper
 * server. confluent-kafka wrote what these tests read, and both servers were stopped cleanly.
 */

const RECORDED_MS = Date.parse("2026-12-29T02:34:00Z");
/** The compacted topic's record at offset N has a timestamp near this one. */
const PRICED_MS = 1_700_000_000_000;

async function put(disk: Disk, path: string, bytes: Buffer): Promise<void> {
  await disk.makeDirectory(posix.dirname(path));
  const file = await disk.open(path, "truncate");
  await file.write([bytes], 0);
  await file.close();
}

function recorded(version: string): Map<string, Buffer> {
  const files = new Map<string, Buffer>();
  listSync({
    file: join(packageRoot, `test/fixtures/kafka-${version}.tgz`),
    filter: (path) => !path.endsWith("/"),
    onEntry: (entry) => files.set(`/${entry.path}`, Buffer.from(entry.bytes())),
  });
  return files;
}

async function start(files: ReadonlyMap<string, Buffer>) {
  const unpack = async (disk: Disk, folder: string) => {
    for (const [path, bytes] of files) if (path.startsWith(folder)) await put(disk, path, bytes);
  };
  const brokers = new SimulatedBrokers(1, {
    epochMs: RECORDED_MS,
    logLinesMax: 1000,
    beforeZooKeeper: ({ disk }) => unpack(disk, "/zookeeper/"),
    settings: [
      "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
      "super.users=User:ANONYMOUS",
      "log.cleaner.backoff.ms=500",
    ],
  });
  const { world } = brokers;
  const { disk } = brokers.node(1).host;
  await world.settle(unpack(disk, "/kafka/"));
  await brokers.start(1);
  const cluster = new TransactionCluster(brokers);
  await cluster.ready();
  const client = brokers.client();
  const zookeeper = new ZooKeeperClient(brokers.clientNode.host, { connect: "zookeeper:2181", sessionTimeoutMs: 6000 });
  zookeeper.start();
  const admin = new ClusterAdmin(client);
  return {
    brokers,
    cluster,
    client,
    admin,
    zookeeper: new ZooKeeperSession(zookeeper),
    settle: <T>(work: Promise<T>) => world.settle(work),
    file: async (path: string) =>
      (await world.settle(disk.stat(path))) ? world.settle(disk.readFile(path)) : undefined,
    znode: async (path: string) => {
      const found = await world.settle(zookeeper.getData(path));
      return found.ok ? JSON.parse(String(found.value.data)) : undefined;
    },
    ids: async () =>
      Object.fromEntries((await world.settle(admin.topics({ internal: true }))).map(({ name, id }) => [name, id])),
  };
}

async function prices(cluster: TransactionCluster): Promise<string[]> {
  const found: string[] = [];
  for (let from = 0; from < cluster.leader("prices").log.endOffset;) {
    const topics = [{ topic: "prices", partitions: [{ partition: 0, fetchOffset: from, partitionMaxBytes: 100_000 }] }];
    const request = { maxWaitMs: 0, minBytes: 0, isolationLevel: 1, topics, forgottenTopicsData: [] };
    const { records, abortedTransactions } = (await cluster.send("prices", apis.fetch, 11, request)).responses[0]!
      .partitions[0]!;
    const bytes = Buffer.concat(records ?? []);
    const read = readFetched({ topic: "prices", partition: 0, bytes, from, aborted: abortedTransactions ?? [] });
    for (const { key, value, timestamp } of read.records)
      if (String(key) !== "last") found.push(`${String(key)}=${String(value)} at ${Number(timestamp) - PRICED_MS}`);
    from = read.next;
  }
  return found;
}

describe.each(["2.8.2", "3.9.2"])("the directories of Apache Kafka %s", (version) => {
  const files = recorded(version);

  test("open without a warning, with their ACLs, users and topic ids", async () => {
    const { brokers, zookeeper, settle, znode, ids, file } = await start(files);
    expect(await settle(zookeeper.run(findAcls({})))).toMatchObject([{ name: "pay", principal: "User:alice" }]);
    const users = await brokers.send(1, apis.describeUserScramCredentials, 0, { users: null });
    expect(users.results).toMatchObject([{ user: "alice", credentialInfos: [{ iterations: 4096 }] }]);
    const found = Object.entries(await ids());
    expect(found).toHaveLength(4);
    for (const [name, id] of found) expect(await znode(`/brokers/topics/${name}`)).toMatchObject({ topic_id: id });
    for (const [path, bytes] of files)
      if (/\/(?:partition\.metadata|meta\.properties)$/.test(path)) expect(await file(path)).toEqual(bytes);
    const lines = [brokers.zookeeperNode, brokers.node(1)].flatMap((node) => node.log.lines());
    expect(lines.filter((line) => /\b(?:warn|error)\b/i.test(line))).toEqual([]);
    expect(lines.join("\n")).toContain("Loading logs after a clean shutdown");
  });

  test("keep a transaction open, whose producer then commits its records and offsets", async () => {
    const { cluster, client, settle } = await start(files);
    const committed = async () => (await settle(new GroupAdmin(client).offsets("readers")))[0]?.offset;
    expect([await cluster.read("orders"), await committed()]).toEqual([["plain", "committed"], 1]);
    const [open] = (await cluster.send(STATE, apis.describeTransactions, 0, { transactionalIds: ["writer"] }))
      .transactionStates;
    expect(open).toMatchObject({ transactionState: "Ongoing" });
    const { producerId, producerEpoch } = open!;
    expect(await cluster.end({ transactionalId: "writer", producerId, producerEpoch }, true)).toBe("NONE");
    await cluster.until(() => cluster.state("writer") === "CompleteCommit");
    expect([await cluster.read("orders"), await committed()]).toEqual([["plain", "committed", "open"], 2]);
  });

  // From 3.1 on, a cleaned batch with a tombstone has the time of its deletion in place of its first timestamp.
  test("go on being compacted, and their records keep their timestamps", async () => {
    const { brokers, cluster } = await start(files);
    expect(await prices(cluster)).toEqual(["c=committed at 2", "a=2 at 4", "b=null at 5"]);
    for (const [key, value] of [
      ["a", "3"],
      ["last", "x".repeat(120)],
    ] as const) {
      const records = [buildBatch([{ key: Buffer.from(key), value: Buffer.from(value), timestamp: PRICED_MS + 7 }])];
      const topicData = [{ name: "prices", partitionData: [{ index: 0, records }] }];
      await cluster.send("prices", apis.produce, 9, { transactionalId: null, acks: -1, timeoutMs: 1000, topicData });
    }
    await brokers.world.run({ forMs: 60_000 });
    expect(await prices(cluster)).toEqual(["c=committed at 2", "b=null at 5", "a=3 at 7"]);
  });

  test("keep a topic's later message.format.version through other changes, but take no new one", async () => {
    const { brokers, znode } = await start(files);
    const set = async (resourceName: string, name: string, value: string) => {
      const resources = [{ resourceType: 2, resourceName, configs: [{ name, configOperation: 0, value }] }];
      const { responses } = await brokers.send(1, apis.incrementalAlterConfigs, 1, { resources, validateOnly: false });
      return responses[0]?.errorMessage ?? null;
    };
    expect(await set("orders", "retention.ms", "5")).toBeNull();
    const later = version === "2.8.2" ? "2.8-IV1" : "3.0-IV1";
    expect((await znode("/config/topics/orders")).config).toEqual({
      "retention.ms": "5",
      "message.format.version": later,
    });
    expect(await set("prices", "message.format.version", later)).toContain("up to 2.7");
  });

  test("keep the id of a topic that grows, and get Odradek's ids for new topics", async () => {
    const { cluster, admin, zookeeper, settle, znode, ids, file } = await start(files);
    const before = await ids();
    await settle(admin.createPartitions({ topic: "orders", count: 2 }));
    await settle(admin.deleteTopics(["prices"]));
    for (const name of ["prices", "born"]) await cluster.createTopic(name, [1]);
    const after = await ids();
    expect([after["orders"] === before["orders"], after["prices"] === before["prices"]]).toEqual([true, false]);
    expect(await file("/kafka/prices-0/partition.metadata")).toBeUndefined();
    expect([await settle(zookeeper.run(storeTopicIds())), await settle(zookeeper.run(storeTopicIds()))]).toEqual([
      2, 0,
    ]);
    for (const [name, id] of Object.entries(after))
      expect(await znode(`/brokers/topics/${name}`)).toMatchObject({ version: 3, topic_id: id });
  });
});

test("a log loses an id that is not its topic's, with which Apache Kafka would refuse it", async () => {
  const path = "/kafka/orders-0/partition.metadata";
  const { cluster, file } = await start(
    recorded("3.9.2").set(path, Buffer.from(`version: 0\ntopic_id: ${"b".repeat(21)}A`)),
  );
  expect([await cluster.read("orders"), await file(path)]).toEqual([["plain", "committed"], undefined]);
});

test("the directories that Kafka 3 keeps beside the logs are left alone", async () => {
  const paths = ["remote-log-index-cache/a.index", `orders-1.${"0".repeat(32)}-stray/${"0".repeat(20)}.log`];
  const added = paths.map((path) => [`/kafka/${path}`, Buffer.from("kept")] as const);
  const { file } = await start(new Map([...recorded("3.9.2"), ...added]));
  for (const [path, bytes] of added) expect(await file(path)).toEqual(bytes);
});
