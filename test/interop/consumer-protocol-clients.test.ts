// @tier release
import { join as joinPath } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { realHost } from "../../src/host/real/host.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { must } from "../../src/lib/assert.ts";
import { apacheKafkaClassPath, mavenClassPath } from "../support/apache/apache-kafka.ts";
import type { ClientUnderTest } from "../support/client-matrix/client.ts";
import { JVM, verifiableConsumer } from "../support/client-matrix/drivers/java.ts";
import { kcat } from "../support/client-matrix/drivers/kcat.ts";
import { installPlatformatic, platformaticKafka } from "../support/client-matrix/drivers/node.ts";
import { newestConfluentKafka } from "../support/client-matrix/drivers/python.ts";
import { GroupUnderTest } from "../support/client-matrix/group.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { odradek } from "../support/clusters/local-cluster.ts";
import { JVM_MS_MAX, NEWEST_KAFKA } from "../support/apache/newest-kafka.ts";
import { eventually, run, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";

/** Other people's clients with group.protocol=consumer (KIP-848). */

const reference = (await apacheKafkaClassPath("2.7.1")) ?? "";
const tools =
  (await mavenClassPath(`kafka-tools-${NEWEST_KAFKA}`, [`org.apache.kafka:kafka-tools:${NEWEST_KAFKA}`])) ?? "";
const PARTITIONS = 3;
const SETTINGS = {
  // librdkafka never reads a partition if the coordinator moves between its assignment and its OffsetFetch, also with
  // Apache's brokers (docs/operate/troubleshooting.md). So the coordinator moves only when a test kills it.
  "auto.leader.rebalance.enable": false,
  "offsets.topic.num.partitions": 1,
  "transaction.state.log.num.partitions": 1,
  "group.consumer.session.timeout.ms": 10_000,
  "group.consumer.min.session.timeout.ms": 10_000,
  "group.consumer.heartbeat.interval.ms": 500,
  "group.consumer.min.heartbeat.interval.ms": 500,
};

const CLIENTS: Readonly<Record<string, (bootstrap: string) => Promise<ClientUnderTest | undefined>>> = {
  java: (bootstrap) =>
    Promise.resolve({
      ...kcat(bootstrap),
      consumer: (topic, group) =>
        verifiableConsumer(
          tools,
          [
            "--bootstrap-server",
            bootstrap,
            "--topic",
            topic,
            "--group-id",
            group,
            "--group-protocol",
            "consumer",
            "--verbose",
          ],
          { cooperative: true },
        ),
    }),
  confluent: newestConfluentKafka,
  platformatic: async (bootstrap) => {
    await installPlatformatic();
    return platformaticKafka(bootstrap);
  },
};

describe.runIf(reference !== "" && tools !== "")("on three brokers", () => {
  let cluster: KafkaCluster;
  const committed = new Map<GroupUnderTest, ReadonlyMap<number, number>>();
  const groups = (line: string) => odradek(["groups", ...line.split(" "), "--bootstrap", cluster.bootstrap]);
  const storedOffsets = async (group: string): Promise<Map<number, number>> => {
    const [described] = JSON.parse((await groups(`describe ${group} --json`)).stdout || "[]");
    const rows: { partition: number; committed: number }[] = described?.offsets ?? [];
    return new Map(rows.map((row) => [row.partition, row.committed]));
  };
  /** Joins or leaves, as a member that subscribes to the topic input. */
  const heartbeat = async (groupId: string, memberEpoch: 0 | -1) => {
    const host = realHost({ logLevel: "silent" });
    const bootstrap = cluster.brokers.map(({ port }) => ({ host: "127.0.0.1", port }));
    const client = new KafkaClient({
      host,
      bootstrap,
      clientId: "test",
      requestTimeoutMs: 30_000,
      random: host.random,
    });
    const request = {
      groupId,
      memberId: "m",
      memberEpoch,
      rebalanceTimeoutMs: 1000,
      subscribedTopicNames: ["input"],
      topicPartitions: [],
    };
    try {
      return (
        await client.sendToCoordinator(
          groupId,
          apis.consumerGroupHeartbeat,
          () => request,
          ({ errorCode }) => errorCode,
        )
      ).response;
    } finally {
      await client.close();
    }
  };

  beforeAll(async () => {
    cluster = await KafkaCluster.plan(["odradek", "odradek", "odradek"], reference, { settings: SETTINGS });
    await Promise.all(cluster.brokers.map((broker) => broker.start()));
    await cluster.waitForAllBrokers();
  }, JVM_MS_MAX);
  afterAll(() => cluster?.close());

  test.for(Object.entries(CLIENTS))(
    "%s consumes every record while members come and go and the coordinator is killed",
    { timeout: 3 * JVM_MS_MAX },
    async ([name, create], { skip }) => {
      const client = (await create(cluster.bootstrap)) ?? skip();
      const producer = kcat(cluster.bootstrap);
      const group = new GroupUnderTest(cluster, { name, partitions: PARTITIONS });
      onTestFinished(() => group.close());
      await cluster.createTopic(group.topic, PARTITIONS);
      const join = () => group.join(client, { consumerProtocol: true, commitsOneByOne: true });
      const round = async (): Promise<void> => {
        await group.waitForAssignment(JVM_MS_MAX / 2);
        await group.produce(producer, 30);
        await group.expectConsumedOnce();
        committed.set(group, await group.committed());
      };
      const first = join();
      await round();
      const second = join();
      await round();

      const [described] = JSON.parse((await groups(`describe ${group.group} --json`)).stdout);
      expect(described).toMatchObject({
        type: "consumer",
        strategy: "uniform",
        members: [{ epoch: described.groupEpoch }, { epoch: described.groupEpoch }],
      });
      expect((await groups(`describe ${group.group} --members --verbose`)).stdout).toMatch(
        /TARGET-ASSIGNMENT\n.*-topic\(\d.*-topic\(\d/,
      );
      expect((await groups(`reset ${group.group} --all-topics --to-earliest`)).stderr).toContain("has active members");

      const coordinator = cluster.broker(Number(/\((\d+)\)/.exec(described.coordinator)?.[1]));
      await coordinator.kill();
      await cluster.waitForDeregistration(coordinator.id);
      await round();
      await coordinator.start();
      await group.stop(first);
      await round();
      await group.stop(second);
      await cluster.inSync("__consumer_offsets");
      await eventually(
        "the empty group can be reset",
        async () => (await groups(`reset ${group.group} --all-topics --to-current --execute`)).code === 0,
      );
    },
  );

  test(
    "the newest Kafka's tools list the groups and describe their topics",
    async () => {
      const tool = (name: string, line: string) =>
        run(
          JAVA,
          [
            ...jvm(tools, `org.apache.kafka.tools.${name}`),
            "--bootstrap-server",
            cluster.bootstrap,
            ...line.split(" "),
          ],
          { timeoutMs: JVM_MS_MAX },
        );
      const [{ group, topic } = { group: "", topic: "" }] = committed.keys();
      expect((await tool("consumer.group.ConsumerGroupCommand", "--list --type")).stdout).toMatch(
        new RegExp(`${group} +Consumer`),
      );
      expect(
        (await tool("TopicCommand", `--describe --topic ${topic} --partition-size-limit-per-response 2`)).stdout.match(
          /Partition: \d/g,
        ),
      ).toHaveLength(PARTITIONS);
    },
    3 * JVM_MS_MAX,
  );

  test(
    "a transactional loop copies each record once while members join and die, and the coordinator is killed",
    async () => {
      for (const topic of ["input", "output"]) await cluster.createTopic(topic, PARTITIONS);
      const source = joinPath(import.meta.dirname, "../support/transactions/CopyLoop.java");
      const start = (id: string): ServerProcess => {
        const loop = new ServerProcess(JAVA, [
          ...jvm(tools, source, JVM),
          cluster.bootstrap,
          "copy",
          id,
          "input",
          "output",
        ]);
        onTestFinished(async () => void (await loop.stop("SIGKILL")));
        return loop;
      };
      const sent: string[] = [];
      const feedUntilCopiedBy = async (loop: ServerProcess): Promise<void> => {
        const before = loop.output.length;
        await eventually(
          "a loop copies records",
          async () => {
            const messages = Array.from({ length: 20 }, (_, at) => ({
              key: String(at),
              value: String(sent.length + at),
            }));
            await kcat(cluster.bootstrap).produce("input", messages, "none");
            sent.push(...messages.map(({ value }) => value));
            await sleep(300);
            if (!loop.running) throw new Error(loop.output.slice(-3000));
            return loop.output.includes("copied", before);
          },
          JVM_MS_MAX,
        );
      };
      const [first, second] = [start("first"), start("second")];
      await feedUntilCopiedBy(first);
      await feedUntilCopiedBy(second);
      const [described] = JSON.parse((await groups("describe copy --json")).stdout);
      const coordinator = cluster.broker(Number(/\((\d+)\)/.exec(described.coordinator)?.[1]));
      await coordinator.kill();
      await cluster.waitForDeregistration(coordinator.id);
      await feedUntilCopiedBy(first);
      await first.stop("SIGKILL");
      await coordinator.start();
      await feedUntilCopiedBy(second);
      const read = async (topic: string): Promise<string[]> =>
        (await run("kcat", ["-C", "-q", "-e", "-b", cluster.bootstrap, "-t", topic])).stdout.split("\n").toSorted();
      // kcat may have written a record twice when it lost a leader.
      const input = await read("input");
      expect(input).toEqual(expect.arrayContaining(sent));
      await expect.poll(() => read("output"), { timeout: JVM_MS_MAX, interval: 1000 }).toEqual(input);
    },
    5 * JVM_MS_MAX,
  );

  test(
    "a backup holds the offsets of such groups, and a restore names one that has members",
    async () => {
      const directory = temporaryDirectory();
      onTestFinished(() => directory.remove());
      const command = (...args: string[]) => odradek([...args, "--bootstrap", cluster.bootstrap]);
      const [{ group, topic }, offsets] = must([...committed][0], "group");
      expect(await command("backup", directory.path, "--topic", topic)).toMatchObject({ code: 0 });
      expect(await groups(`delete ${group}`)).toMatchObject({ code: 0 });
      expect(await command("topics", "delete", topic)).toMatchObject({ code: 0 });
      await eventually("the topic is gone", () => cluster.brokers.every((one) => one.directories(topic).length === 0));
      expect(await heartbeat(group, 0)).toMatchObject({ errorCode: ErrorCode.NONE });
      const refused = await command("restore", directory.path, "--offset-gap", "0");
      expect(refused.stdout + refused.stderr).toContain(`Group ${group} was not restored: it has members`);
      expect(await heartbeat(group, -1)).toMatchObject({ errorCode: ErrorCode.NONE });
      expect(await command("restore", directory.path, "--offset-gap", "0")).toMatchObject({ code: 0 });
      expect(await storedOffsets(group)).toEqual(offsets);
    },
    JVM_MS_MAX,
  );

  test(
    "heartbeats get a clear error while Apache 2.7.1 is a live broker",
    async () => {
      const [described] = JSON.parse((await groups("describe copy --json")).stdout);
      const other = must(
        cluster.brokers.find(({ id }) => !described.coordinator.includes(`(${id})`)),
        "broker",
      );
      const expectHeartbeat = async (response: object): Promise<void> => {
        await expect.poll(() => heartbeat("gated", 0), { timeout: JVM_MS_MAX, interval: 500 }).toMatchObject(response);
      };
      const served = { errorCode: ErrorCode.NONE };
      const refused = {
        errorCode: ErrorCode.UNSUPPORTED_VERSION,
        errorMessage:
          `Can't use group.protocol=consumer, because these live brokers lack the protocol: ${other.id}; ` +
          "upgrade or stop them, or set group.protocol=classic in the consumers.",
      };
      await expectHeartbeat(served);
      await other.stop();
      other.switchTo("apache");
      await other.start();
      await expectHeartbeat(refused);
      expect(cluster.brokers.map(({ output }) => output).join("")).toContain(
        "Refusing consumers with group.protocol=consumer",
      );
      await other.stop();
      other.switchTo("odradek");
      await other.start();
      await expectHeartbeat(served);
    },
    3 * JVM_MS_MAX,
  );

  const expectOffsets = async (): Promise<void> => {
    expect(committed.size).toBeGreaterThan(0);
    for (const [{ group }, offsets] of committed)
      await expect.poll(() => storedOffsets(group), { timeout: JVM_MS_MAX, interval: 1000 }).toEqual(offsets);
  };

  test(
    "Apache 2.7.1 starts on the directories, and has the offsets",
    async () => {
      await Promise.all(cluster.brokers.map((broker) => broker.stop()));
      for (const broker of cluster.brokers) broker.switchTo("apache");
      await Promise.all(cluster.brokers.map((broker) => broker.start()));
      await expectOffsets();
    },
    5 * JVM_MS_MAX,
  );
});
