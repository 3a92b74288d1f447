// @tier release
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { everyNth } from "../support/harness/iterations.ts";
import { hasConfluentKafka } from "../support/client-matrix/drivers/python.ts";
import { eventually, run } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { CONFLUENT_KAFKA, Driver } from "../support/transactions/driver.ts";
import { installJava, SMALL_JVM, writeApacheTarball, JLINK } from "./apache-tarball.ts";
import { BOOTSTRAP, FAILOVER_MS_MAX } from "./clients.ts";
import { COMMAND_MS_MAX, Deployment, FATAL_ENVIRONMENT } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = hasConfluentKafka ? await TestNetwork.missingRequirement(["kcat", JLINK]) : "confluent-kafka";
if (missing !== undefined) reportSkipped(`adopting Apache Kafka 2.8 and 3.9 on bare servers: it needs ${missing}`);

const PROTOCOL = "inter.broker.protocol.version";
const WITH_DOWNTIME = ["deploy", "--yes", "--allow-downtime"];
const SETTINGS = {
  "offsets.topic.num.partitions": 3,
  "transaction.state.log.num.partitions": 3,
  "auto.create.topics.enable": false,
  "log.cleaner.backoff.ms": 500,
  "log.cleaner.dedupe.buffer.size": 4_000_000,
  "controlled.shutdown.retry.backoff.ms": 500,
  "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
  "super.users": "User:ANONYMOUS",
  "sasl.enabled.mechanisms": "SCRAM-SHA-512",
  "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config":
    "org.apache.kafka.common.security.scram.ScramLoginModule required;",
};
const listenersOf = (address: string) => ({
  listeners: `PLAINTEXT://${address}:9092,SASL_PLAINTEXT://${address}:9093`,
});
const AS_ALICE = [
  "security.protocol=SASL_PLAINTEXT",
  "sasl.mechanisms=SCRAM-SHA-512",
  "sasl.username=alice",
  "sasl.password=wonderland",
].flatMap((setting) => ["-X", setting]);
/** Longer than a segment of the compacted topic, so that the records before it can be cleaned. */
const FILLER = `filler:${"x".repeat(300)}`;

describe.runIf(missing === undefined).each(everyNth(2, ["3.9.2", "2.8.2"] as const))(
  "Apache Kafka %s at its own protocol",
  (version) => {
    const deployment = Deployment.forSuite(ADDRESSES);
    let tarball: string;
    let driver: Driver;
    let stored: Awaited<ReturnType<typeof metadata>>;
    let filesAtAdoption: string[][];
    afterAll(() => driver?.kill());

    const admin = (command: string) => deployment().succeed(...command.split(" "), "--bootstrap", BOOTSTRAP);
    const json = async (command: string) => JSON.parse(await admin(`${command} --json`));
    const onServers = (script: string) => Promise.all(deployment().network.servers.map((one) => one.succeed(script)));

    function kcat(args: readonly string[], input = "") {
      const [program, ...rest] = deployment().network.admin("kcat", ...args);
      return run(program, rest, { input, timeoutMs: FAILOVER_MS_MAX });
    }

    /** Each line is KEY:VALUE, and a batch of its own. An empty value is a tombstone. */
    async function write(topic: string, lines: readonly string[], partition = 0): Promise<void> {
      const options = `-P -b ${BOOTSTRAP} -t ${topic} -p ${partition} -K: -Z -X acks=all -X batch.num.messages=1`;
      expect(await kcat(options.split(" "), `${lines.join("\n")}\n`)).toMatchObject({ code: 0 });
    }

    async function read(topic: string): Promise<string[]> {
      const { stdout } = await kcat(["-C", "-b", BOOTSTRAP, "-t", topic, "-e", "-q", "-Z", "-f", "%p/%o %k:%s\\n"]);
      return (stdout.match(/.+/g) ?? []).filter((line) => !line.includes("filler")).toSorted();
    }

    async function expectCompacted(records: readonly string[]): Promise<void> {
      await expect.poll(() => read("prices"), { timeout: FAILOVER_MS_MAX, interval: 1000 }).toEqual(records);
    }

    async function metadata() {
      const [topics, acls, users] = await Promise.all(
        ["topics describe --internal", "acls list", "users list"].map(json),
      );
      const kept = (topics as ReturnType<typeof JSON.parse>[]).map(({ name, id, configs, partitions }) => ({
        name,
        id,
        // That one comes from the files that deploy writes.
        configs: { ...configs, "min.insync.replicas": undefined },
        replicas: partitions.map(({ replicas }: { replicas: number[] }) => replicas),
      }));
      return { topics: kept, acls, users };
    }

    /** Leaves the transaction open, with the group's offset in it. */
    async function begin(value: string, offset: number): Promise<void> {
      await driver.call("begin", "writer");
      await driver.call("send", "writer", "ledger", value);
      await driver.call("offset", "writer", "auditors", "ledger", offset);
    }

    async function expectLedger(values: readonly string[], offset: number): Promise<void> {
      expect(await driver.read("ledger", 3 * values.length)).toEqual([values, values, values]);
      expect(await driver.call("committed", "auditors", "ledger")).toBe(String(offset));
    }

    async function expectSwapped(program: string): Promise<void> {
      const script = "for unit in zookeeper kafka; do readlink /proc/$(systemctl show -P MainPID $unit)/exe; done";
      expect((await onServers(script)).join("").match(/\w+$/gm)).toEqual(Array(6).fill(program));
      await expect.poll(metadata, { timeout: FAILOVER_MS_MAX, interval: 1000 }).toEqual(stored);
      const asAlice = (topic: string) => kcat(["-C", "-b", `${ADDRESSES[0]}:9093`, ...AS_ALICE, "-t", topic, "-e"]);
      expect(await asAlice("prices")).toMatchObject({ code: 0, stdout: expect.stringContaining("xxx") });
      expect((await asAlice("ledger")).stderr).toMatch(/authorization failed/i);
      if (program === "java") await deployment().restartConsumer();
      await deployment().expectClientProgress();
    }

    /** For each server, the ids in its partitions' files. */
    async function topicIdFiles(): Promise<string[][]> {
      const outputs = await onServers("cd /opt/kafka/logs; grep -sH topic_id *[0-9]/partition.metadata || true");
      return outputs.map((output) => output.match(/.+/g) ?? []);
    }

    function chooseApache(): void {
      const environment = { kafka: SMALL_JVM, zookeeper: SMALL_JVM };
      const settings = { ...SETTINGS, [PROTOCOL]: version.slice(0, 3) };
      deployment().edit((file) => Object.assign(file, { engine: "apache", tarball, environment, settings }));
    }

    function chooseOdradek(environment?: object): void {
      const choice = { engine: undefined, tarball: undefined, environment, settings: SETTINGS };
      deployment().edit((file) => Object.assign(file, choice));
    }

    test("runs as it was set up by hand, with transactions, a compacted topic, a user and an ACL", async () => {
      const site = deployment();
      [tarball] = await Promise.all([writeApacheTarball(site.path, version), installJava(site.network.servers)]);
      const small = Object.entries(SMALL_JVM).map(([name, value]) => `'${name}=${value}'`);
      const install =
        "tar -xz -C /opt; mv /opt/kafka_* /opt/kafka; " +
        `mkdir /opt/kafka/zookeeper; systemctl set-environment ${small.join(" ")}`;
      await site.setUpByHand(
        (server) => server.succeed(install, readFileSync(tarball)),
        (address) => ({ ...SETTINGS, ...listenersOf(address) }),
      );
      writeFileSync(join(site.path, "password"), "wonderland");
      const compacted = "cleanup.policy=compact segment.bytes=400 min.cleanable.dirty.ratio=0";
      await Promise.all(
        [
          `topics create ledger --partitions 3 --replication-factor 3 --config message.format.version=${version < "3" ? "2.8" : "3.0"}-IV1`,
          `topics create prices --replication-factor 3 --config ${compacted.replaceAll(" ", " --config ")}`,
          "topics create renewed --replication-factor 3",
          "topics create grown --replica-assignment 1:2",
          "users create alice --password-file password",
          "acls add --principal alice --topic prices --operation Read",
        ].map(admin),
      );
      await site.startClients();
      await write("prices", ["a:1", "b:1", "c:1", "a:2", "b:", FILLER]);
      for (const topic of ["renewed", "grown"]) await write(topic, ["by:apache"]);
      await expectCompacted(["0/2 c:1", "0/3 a:2", "0/4 b:NULL"]);
      driver = new Driver({ ...CONFLUENT_KAFKA, command: site.network.admin(...CONFLUENT_KAFKA.command) }, BOOTSTRAP);
      await driver.call("init", "writer", "ledger-writer");
      await begin("committed", 1);
      await driver.call("commit", "writer");
      await begin("aborted", 2);
      await driver.call("abort", "writer");
      stored = await metadata();
      expect(new Set(stored.topics.map(({ id }) => id)).size).toBe(7);
    });

    test("is not adopted without --allow-downtime", async () => {
      const site = deployment();
      await site.init();
      site.edit((file) => {
        file.hosts = ADDRESSES.map((address, index) => ({ id: index + 1, address, settings: listenersOf(address) }));
      });
      chooseOdradek();
      const { code, stdout } = await site.odradek("deploy", "--yes");
      expect([code, stdout]).toEqual([
        1,
        expect.stringMatching(/takes a full stop.*--allow-downtime.*Nothing was changed/s),
      ]);
    });

    test.runIf(version === "2.8.2")(
      "gets its programs back if Odradek does not start, and is started again",
      async () => {
        const site = deployment();
        chooseOdradek(FATAL_ENVIRONMENT);
        const { code, stderr } = await site.odradek(...WITH_DOWNTIME);
        expect([code, stderr]).toEqual([1, expect.stringMatching(/It was rolled back.*odradek restart/s)]);
        await site.succeed("restart");
        await expectSwapped("java");
        chooseOdradek();
      },
    );

    test("is adopted with an open transaction, by a run that is interrupted and repeated", async () => {
      const site = deployment();
      await begin("open-at-the-adoption", 3);
      filesAtAdoption = await topicIdFiles();
      const interrupted = site.start(...WITH_DOWNTIME);
      const isStopped = () => !interrupted.running || /\] Stop zookeeper/.test(interrupted.output);
      await eventually("the brokers are stopped", isStopped, COMMAND_MS_MAX);
      expect(interrupted.running ? "running" : interrupted.output).toBe("running");
      await interrupted.stop("SIGKILL");
      await site.succeed(...WITH_DOWNTIME);
      await expectSwapped("node");
      expect(await read("prices")).toEqual(["0/2 c:1", "0/3 a:2", "0/4 b:NULL"]);
      await driver.call("commit", "writer");
      await expectLedger(["committed", "open-at-the-adoption"], 3);
    });

    test("has topics created, recreated, grown, reassigned and compacted under Odradek", async () => {
      await admin("topics delete renewed");
      await Promise.all(
        [
          "topics create born --replication-factor 3",
          "topics alter grown --partitions 2",
          "topics alter ledger --set retention.ms=-1",
        ].map(admin),
      );
      await admin("topics alter grown --replication-factor 3");
      await admin("topics create renewed --replication-factor 3");
      for (const topic of ["born", "renewed"]) await write(topic, ["by:odradek"]);
      await write("grown", ["by:odradek"], 1);
      await write("prices", ["c:2", FILLER]);
      await expectCompacted(["0/3 a:2", "0/4 b:NULL", "0/6 c:2"]);
      const before = stored;
      stored = await metadata();
      const isNew = ({ id }: { id: string }) => !before.topics.some((topic) => topic.id === id);
      expect(stored.topics.filter(isNew).map(({ name }) => name)).toEqual(["born", "renewed"]);
    });

    test("is handed back with an open transaction, and with no acknowledged record lost", async () => {
      const site = deployment();
      await begin("open-at-the-return", 4);
      chooseApache();
      await site.succeed(...WITH_DOWNTIME);
      await expectSwapped("java");
      await driver.call("commit", "writer");
      await expectLedger(["committed", "open-at-the-adoption", "open-at-the-return"], 4);
      for (const topic of ["born", "renewed", "grown"]) await write(topic, ["by:apache"]);
      expect(await Promise.all(["born", "renewed", "grown"].map(read))).toEqual([
        ["0/0 by:odradek", "0/1 by:apache"],
        ["0/0 by:odradek", "0/1 by:apache"],
        ["0/0 by:apache", "0/1 by:apache", "1/0 by:odradek"],
      ]);
      await write("prices", ["a:3", FILLER]);
      await expectCompacted(["0/4 b:NULL", "0/6 c:2", "0/8 a:3"]);
      const ids = stored.topics.flatMap(({ name, id, replicas }) =>
        replicas.map((_: unknown, index: number) => `${name}-${index}/partition.metadata:topic_id: ${id}`),
      );
      // Kafka 2.8.2 writes a missing file only at the partition's second LeaderAndIsr, which a broker may not get.
      const kept = filesAtAdoption.map((lines) => lines.filter((line) => !line.startsWith("renewed-")));
      expect(kept.flat()).not.toEqual([]);
      for (const [server, found] of (await topicIdFiles()).entries()) {
        expect(ids).toEqual(expect.arrayContaining(found));
        expect(found).toEqual(expect.arrayContaining(version === "2.8.2" ? kept[server] : ids));
      }
      await site.expectNoChange();
      expect(await site.status()).toMatchObject({ healthy: true });
      await site.expectNothingLost();
    });
  },
);
