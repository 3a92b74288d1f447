import { mkdirSync, rmdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import { adminOf } from "../../src/admin/admin.ts";
import { readGroupSettings } from "../../src/disaster-recovery/backup/cluster-reads.ts";
import { parseBootstrap } from "../../src/cli/connection/bootstrap.ts";
import { realHost } from "../../src/host/real/host.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { ShareConsumer } from "../../src/kafka/client/share/share-consumer.ts";
import { RESTORE_DIRECTORY } from "../../src/kafka/log/files/names.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { KafkaCluster, type BrokerKind } from "../support/clusters/kafka-cluster.ts";
import { ODRADEK, odradek } from "../support/clusters/local-cluster.ts";
import { startNewestKafka } from "../support/apache/newest-kafka.ts";
import { eventually, freePort, run, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";

const NEWEST = "4.4.0";
const classPath = await apacheKafkaClassPath("2.7.1");
const newestClassPath = await apacheKafkaClassPath(NEWEST);

const SETTINGS = {
  "min.insync.replicas": 1,
  "offsets.topic.replication.factor": 1,
  "offsets.topic.num.partitions": 1,
  "transaction.state.log.replication.factor": 1,
  "transaction.state.log.min.isr": 1,
  "transaction.state.log.num.partitions": 1,
  "group.initial.rebalance.delay.ms": 0,
  "log.cleaner.backoff.ms": 200,
  "log.retention.ms": -1,
  "super.users": "User:ANONYMOUS",
};
const WITH_ACLS = { ...SETTINGS, "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer" };
const TOPICS = ["transactions", "compacted", "stamped", "format0", "format1", "bulk"];
/** A JVM takes many times its usual 5 s on a busy machine. */
const JVM_MS_MAX = 120_000;

interface Cluster {
  readonly bootstrap: string;
  /** The options that name the cluster, with its ZooKeeper if it has one. */
  readonly options: readonly string[];
  close(): Promise<unknown>;
}

function closing(cluster: Cluster): Cluster {
  let closed: Promise<unknown> | undefined;
  const close = () => (closed ??= cluster.close());
  onTestFinished(async () => void (await close()));
  return { ...cluster, close };
}

async function startWithZooKeeper(kind: BrokerKind): Promise<Cluster> {
  const planned = await KafkaCluster.plan([kind], classPath ?? "", { settings: WITH_ACLS });
  const { bootstrap } = planned.broker(1);
  const options = ["--bootstrap", bootstrap, "--zookeeper", planned.zookeeper];
  const cluster = closing({ bootstrap, options, close: () => planned.close() });
  await planned.broker(1).start();
  return cluster;
}

async function startNewest(directory: string): Promise<Cluster> {
  const settings = {
    ...SETTINGS,
    "share.coordinator.state.topic.num.partitions": 1,
    "share.coordinator.state.topic.replication.factor": 1,
    "share.coordinator.state.topic.min.isr": 1,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  };
  const { bootstrap, server } = await startNewestKafka(newestClassPath ?? "", directory, settings);
  const cluster = closing({ bootstrap, options: ["--bootstrap", bootstrap], close: () => server.stop("SIGKILL") });
  await succeed(cluster, `topics list --timeout ${JVM_MS_MAX}`);
  return cluster;
}

async function succeed({ options }: Cluster, line: string): Promise<string> {
  const named = /^(backup|restore)/.test(line) ? options : options.slice(0, 2);
  const { code, stdout, stderr } = await odradek([...line.split(" "), ...named]);
  expect(code, `${line}\n${stdout}${stderr}`).toBe(0);
  return stdout + stderr;
}

async function kcat({ bootstrap }: Cluster, args: readonly string[], input = ""): Promise<string> {
  const { code, stdout, stderr } = await run("kcat", ["-q", "-b", bootstrap, ...args], { input, timeoutMs: 60_000 });
  expect(code, `kcat ${args.join(" ")}\n${stderr}`).toBe(0);
  return stdout;
}

/** What clients see, with `more` of kcat's fields. The group does not commit what it reads. */
async function contentOf(cluster: Cluster, more = ""): Promise<Record<string, string>> {
  const format = ["-e", "-Z", "-X", "fetch.wait.max.ms=10", "-f", `%T %k %s %h ${more}\\n`];
  const content: Record<string, string> = {};
  for (const topic of TOPICS) content[topic] = await kcat(cluster, ["-C", "-t", topic, ...format]);
  // kcat prints a missing timestamp as 0 in format 0, and as -1 in later ones.
  content["format0"] = content["format0"].replace(/^0 /gm, "-1 ");
  content["group"] = await kcat(cluster, [
    ...format,
    "-X",
    "enable.auto.offset.store=false",
    "-G",
    "g",
    "transactions",
  ]);
  for (const what of ["acls", "quotas"]) content[what] = await succeed(cluster, `${what} list --json`);
  return content;
}

async function fill(cluster: Cluster): Promise<void> {
  const configs = {
    compacted: "cleanup.policy=compact --config segment.bytes=1000 --config min.cleanable.dirty.ratio=0.01",
    stamped: "message.timestamp.type=LogAppendTime",
    format0: "message.format.version=0.9.0",
    format1: "message.format.version=0.10.2",
  };
  for (const topic of TOPICS)
    await succeed(cluster, `topics create ${topic} --partitions 1 --config ${configs[topic] ?? "flush.ms=100000"}`);
  const kafka = new Kafka({ brokers: [cluster.bootstrap], logLevel: logLevel.NOTHING, retry: { retries: 10 } });
  const producer = kafka.producer({ transactionalId: "id", maxInFlightRequests: 1 });
  await producer.connect();
  for (let round = 0; round < 12; round++) {
    const transaction = await producer.transaction();
    const messages = [
      {
        key: `own-${round}`,
        value: round === 4 ? null : "v",
        headers: { round: `${round}` },
        timestamp: `${round + 1}`,
      },
      { key: "shared", value: "v".repeat(300) },
    ];
    for (const topic of ["transactions", "compacted"]) await transaction.send({ topic, messages });
    await (round % 3 === 0 ? transaction.abort() : transaction.commit());
  }
  await producer.disconnect();
  for (const topic of ["stamped", "format0", "format1"])
    for (const codec of ["none", "gzip", "lz4"])
      await kcat(cluster, ["-P", "-t", topic, "-z", codec], `${codec.repeat(100)}\n`.repeat(3));
  for (const codec of ["zstd", "snappy", "none"])
    await kcat(cluster, ["-P", "-t", "bulk", "-z", codec], Array.from({ length: 20_000 }, (_, n) => `${n}\n`).join(""));
  const admin = kafka.admin();
  await admin.connect();
  await admin.fetchTopicOffsets("bulk");
  await admin.deleteTopicRecords({ topic: "bulk", partitions: [{ partition: 0, offset: "5" }] });
  await admin.setOffsets({ groupId: "g", topic: "transactions", partitions: [{ partition: 0, offset: "13" }] });
  await admin.disconnect();
  await succeed(cluster, "acls add --principal alice --consumer --topic bulk --group g");
  await succeed(cluster, "quotas set --user alice producer_byte_rate=1000");
  const password = ["users", "create", "alice", "--bootstrap", cluster.bootstrap];
  expect(await run(ODRADEK, password, { input: "wonderland\n" })).toMatchObject({ code: 0 });
  await eventually(
    "compaction",
    async () => (await kcat(cluster, ["-C", "-e", "-t", "compacted"])).length < 1500,
    60_000,
  );
  // No further compaction may change what is compared.
  await succeed(cluster, "topics alter compacted --set min.compaction.lag.ms=9000000000000");
}

test.runIf(classPath !== undefined && newestClassPath !== undefined)(
  "a cluster goes from Apache 2.7.1 to Odradek, to the newest Kafka, and back to 2.7.1",
  { timeout: 500_000 },
  async () => {
    const directory = temporaryDirectory();
    onTestFinished(() => directory.remove());
    let source = await startWithZooKeeper("apache");
    await fill(source);
    const content = await contentOf(source);
    expect(content["transactions"]?.match(/^\d+ own/gm)).toHaveLength(8);
    expect(content["group"]?.match(/^\d+ own/gm)).toHaveLength(5);

    const steps = [
      [() => startWithZooKeeper("odradek"), "1 group, 1 user, 3 ACLs and 1 quota"],
      [() => startNewest(directory.path), "create these users again: alice"],
      [() => startWithZooKeeper("apache"), "1 group, 0 users, 3 ACLs and 1 quota"],
    ] as const;
    for (const [index, [start, said]] of steps.entries()) {
      const backup = join(directory.path, `backup-${index}`);
      await succeed(source, `backup ${backup}`);
      expect(await succeed(source, `backup ${backup}`)).toMatch(/^Copied 0 new records.*\n.* holds 6 topics.*\n$/);
      await source.close();
      const target = await start();
      expect(await succeed(target, `restore ${backup}`)).toContain(said);
      expect(await succeed(target, `restore ${backup}`)).toContain("6 topics, 0 records");
      expect(await contentOf(target)).toEqual(content);
      source = target;
    }
  },
);

test.runIf(classPath !== undefined)("Apache 2.7.1 serves and replicates what a restore has written", async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  const [backup, memberFile] = [join(directory.path, "backup"), join(directory.path, "zoo.cfg")];
  const source = await startWithZooKeeper("apache");
  await fill(source);
  const bounds = async (cluster: Cluster) => {
    const query = (time: number) => kcat(cluster, ["-Q", ...TOPICS.flatMap((topic) => ["-t", `${topic}:0:${time}`])]);
    return `${await query(-2)}${await query(-1)}`.split("\n").toSorted();
  };
  const expected = [await contentOf(source, "%o"), await bounds(source)];
  await succeed(source, `backup ${backup}`);
  await source.close();

  const port = await freePort();
  writeFileSync(memberFile, `dataDir=${directory.path}/zookeeper\nclientPort=${port}\nadmin.enableServer=false\n`);
  const startMember = () => new ServerProcess(join(dirname(ODRADEK), "zookeeper-server-start.sh"), [memberFile]);
  const member = startMember();
  const zookeeper = { connect: `127.0.0.1:${port}`, stop: async () => void (await member.stop()) };
  const planned = await KafkaCluster.plan(["odradek", "apache"], classPath, { settings: WITH_ACLS, zookeeper });
  const broker = planned.broker(1);
  const { bootstrap } = broker;
  const target = closing({ bootstrap, options: ["--bootstrap", bootstrap], close: () => planned.close() });
  await broker.start();
  await succeed(target, "topics create own --partitions 1");
  await succeed(target, "groups reset locals --topic own --to-earliest --execute");
  await succeed(target, `restore ${backup} --keep-offsets --offset-gap 0`);
  await broker.stop();

  broker.switchTo("apache");
  mkdirSync(join(broker.logDir, RESTORE_DIRECTORY));
  await expect(broker.start()).rejects.toThrow(RESTORE_DIRECTORY);
  rmdirSync(join(broker.logDir, RESTORE_DIRECTORY));
  await Promise.all(planned.brokers.map((one) => one.start()));
  // Apache's brokers listen before the controller has told them of the topics.
  const leadersKnownTo = async (one: { bootstrap: string }) =>
    (await kcat({ ...target, bootstrap: one.bootstrap }, ["-L"])).match(/leader 1,/g)?.length;
  for (const one of planned.brokers)
    await expect
      .poll(() => leadersKnownTo(one), { timeout: 30_000 })
      .toBe([...TOPICS, "own", "__consumer_offsets"].length);
  expect([await contentOf(target, "%o"), await bounds(target)]).toEqual(expected);
  expect(await succeed(target, "groups list")).toContain("locals");
  expect(broker.output).not.toMatch(/corrupt|invalid messages/i);

  // The last offset was a marker's. Java's consumer commits its position, which must have passed it.
  const consume =
    "--topic transactions --group java --from-beginning --isolation-level read_committed --timeout-ms 10000";
  await planned.tool("kafka.tools.ConsoleConsumer", consume.split(" "));
  expect(JSON.parse(await succeed(target, "groups describe java --json"))).toMatchObject([
    { offsets: [{ committed: 36 }] },
  ]);
  await succeed(target, "topics alter transactions --replication-factor 2");
  await succeed(target, "verify");
  expect(planned.broker(2).segments("transactions", 0)).not.toEqual([]);
});

function adminAt({ bootstrap }: Cluster) {
  const host = realHost({ logLevel: "silent" });
  const options = { host, clientId: "test", requestTimeoutMs: 30_000, random: host.random };
  const client = new KafkaClient({ ...options, bootstrap: parseBootstrap(bootstrap, "kafka") });
  onTestFinished(() => client.close());
  return adminOf(client, 30_000);
}

/** Returns what the share group gets up to the last job, "d". It accepts the jobs before "c". */
async function work(cluster: Cluster, groupId: string): Promise<string> {
  const worker = new ShareConsumer(adminAt(cluster).client, { groupId, topics: ["jobs"], fetchesInTurn: true });
  const values: string[] = [];
  while (!values.includes("d")) {
    const records = await worker.poll(60_000);
    expect(records).not.toEqual([]);
    for (const record of records) {
      values.push(String(record.value));
      if (String(record.value) < "c") worker.acknowledge(record, "accept");
    }
  }
  await worker.close();
  return values.join(" ");
}

test.runIf(classPath !== undefined && newestClassPath !== undefined)(
  "share groups go from the newest Kafka to Odradek, and back after a swap to Apache 2.7.1",
  { timeout: 500_000 },
  async () => {
    const directory = temporaryDirectory();
    onTestFinished(() => directory.remove());
    const [first, second] = ["first", "second"].map((name) => join(directory.path, name));
    const newest = await startNewest(directory.path);
    const admin = adminAt(newest);
    const reset = { name: "share.auto.offset.reset", value: "earliest" };
    const expectConfig = async (cluster: Cluster) => {
      await expect
        .poll(async () => (await readGroupSettings(adminAt(cluster), ["q"])).get("q")?.overrides, { timeout: 20_000 })
        .toEqual({ [reset.name]: reset.value });
    };
    await succeed(newest, "topics create jobs --partitions 1");
    await admin.cluster.alterConfigs({ type: "group", name: "q" }, [{ kind: "set", ...reset }]);
    // This group starts at the empty partition's end, which Kafka does not store before an acknowledgement.
    const holder = new ShareConsumer(admin.client, { groupId: "holding", topics: ["jobs"], fetchesInTurn: true });
    await eventually("the first fetches", () => holder.poll(500).then(() => holder.isDrained), JVM_MS_MAX);
    for (const values of ["a\nb\n", "c\nd\n"]) await kcat(newest, ["-P", "-t", "jobs"], values);
    expect(await work(newest, "q")).toBe("a b c d");
    await succeed(newest, "groups reset q --topic jobs --to-offset 2 --execute");
    expect(await admin.shareGroups.offsets("holding")).toMatchObject([{ startOffset: -1 }]);
    expect(await succeed(newest, `backup ${first}`)).toMatch(/holds 1 topic.* 2 groups/);
    await holder.close();

    const planned = await KafkaCluster.plan(["odradek"], classPath, { settings: WITH_ACLS });
    const broker = planned.broker(1);
    const { bootstrap } = broker;
    const ours = closing({ bootstrap, options: ["--bootstrap", bootstrap], close: () => planned.close() });
    await broker.start();
    await succeed(ours, `restore ${first} --offset-gap 0`);
    await expectConfig(ours);
    expect([await work(ours, "q"), await work(ours, "holding")]).toEqual(["c d", "a b c d"]);
    await succeed(ours, `backup ${second}`);

    await broker.stop();
    broker.switchTo("apache");
    await broker.start();
    await eventually("the groups", async () => (await adminAt(ours).groups.list()).length > 0, JVM_MS_MAX);
    expect(await succeed(ours, `backup ${second}`)).toContain("2 groups");
    await succeed(ours, "topics delete jobs");
    for (const flags of [["--dry-run"], []])
      expect(await odradek(["restore", first, ...flags, ...ours.options])).toMatchObject({
        code: 1,
        stderr: expect.stringContaining("Group q was not restored: this cluster does not serve share groups"),
      });
    await ours.close();

    expect(await admin.groups.delete(["q", "holding"])).toEqual([0, 0]);
    await admin.cluster.alterConfigs({ type: "group", name: "q" }, [{ kind: "delete", name: reset.name }]);
    await succeed(newest, "topics delete jobs");
    for (const flag of [" --dry-run", ""])
      expect(await succeed(newest, `restore ${second}${flag}`)).toContain("2 groups");
    await expectConfig(newest);
    expect(await Promise.all([work(newest, "q"), work(newest, "holding")])).toEqual(["c d", "c d"]);
  },
);
