// @tier release
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { KafkaCluster, type BrokerKind, type ClusterBroker } from "../support/clusters/kafka-cluster.ts";
import { eventually, run } from "../support/harness/processes.ts";
import { hasConfluentKafka, ProducerHistory } from "../support/clusters/producer-history.ts";
import { reportSkipped } from "../support/harness/skipped.ts";

/**
 * A cluster of two of our brokers and one of Apache Kafka 2.7.1. Each acts as follower, leader and
 * controller while an idempotent producer keeps writing. The tests share the cluster and run
 * in order. MIXED_CLUSTER=apache,apache,apache runs them on Apache's brokers only, to validate the tests
 * themselves.
 */

const KINDS = (process.env["MIXED_CLUSTER"] ?? "odradek,odradek,apache").split(",") as BrokerKind[];
const TOPIC = "history";
const PARTITIONS = 6;

const classPath = (await apacheKafkaClassPath("2.7.1")) ?? "";
const hasKcat = await run("kcat", ["-V"]).then(
  () => true,
  () => false,
);
const able = hasKcat && hasConfluentKafka && classPath !== "";
if (!able)
  reportSkipped("our brokers in one cluster with Apache's: it needs kcat, confluent-kafka and Apache Kafka 2.7.1");

/** Allows for 6 s session timeouts and JVM start-up. */
const SLOW = { timeout: 240_000 };

describe.runIf(able)("two brokers of ours and one of Apache's", () => {
  let cluster: KafkaCluster;
  /** Only one producer runs at a time. */
  const producers: ProducerHistory[] = [];
  const deleted: string[] = [];

  beforeAll(async () => {
    cluster = await KafkaCluster.plan(KINDS, classPath);
    // The first to start becomes the controller.
    await cluster.broker(1).start();
    await Promise.all([cluster.broker(2).start(), cluster.broker(3).start()]);
  }, 120_000);

  afterAll(async () => {
    await producers.at(-1)?.kill();
    await cluster?.close();
  });

  function waitForMore(count: number): Promise<void> {
    return producers.at(-1)?.waitForMore(count) ?? Promise.resolve();
  }

  /** Replaces the current producer with a new one. */
  async function produce(client: "java" | "librdkafka"): Promise<void> {
    await producers.at(-1)?.finish();
    const workload = { bootstrap: cluster.bootstrap, topic: TOPIC, partitions: PARTITIONS, pauseMs: 20 };
    producers.push(new ProducerHistory(client === "java" ? { ...workload, classPath } : workload));
    await waitForMore(50);
  }

  /**
   * Restarts stopped or killed brokers. Ours restarts immediately on its own files; otherwise the old
   * registration must expire first.
   */
  async function restart(ids: readonly number[], kind?: BrokerKind): Promise<void> {
    const start = async (id: number): Promise<void> => {
      const broker = cluster.broker(id);
      if (broker.kind === "apache" || kind !== undefined) await cluster.waitForDeregistration(id);
      if (kind !== undefined) broker.switchTo(kind);
      await broker.start();
    };
    await Promise.all(ids.map(start));
    await cluster.inSync(TOPIC);
    await waitForMore(30);
  }

  /** The remaining brokers must keep accepting writes. */
  async function kill(id: number): Promise<void> {
    await cluster.broker(id).kill();
    await waitForMore(30);
  }

  /** Controlled shutdown: the broker transfers its leaderships, and no partition is leaderless meanwhile. */
  async function stop(id: number): Promise<void> {
    const broker = cluster.broker(id);
    const stopped = broker.stop();
    const leaderless = await cluster.leaderlessWhile(cluster.others(id)[0] as ClusterBroker, TOPIC, stopped);
    // A JVM's exit code reflects the signal.
    expect(await stopped).toBe(broker.kind === "apache" ? 143 : 0);
    expect(broker.output).toMatch(/controlled shutdown succeeded/i);
    expect(leaderless).toEqual([]);
    await waitForMore(30);
  }

  async function controllerKind(): Promise<BrokerKind> {
    return cluster.broker(await eventually("a controller", () => cluster.controller())).kind;
  }

  /**
   * Creates a topic, writes to it with kcat and kafka-console-producer.sh, deletes it, and checks that
   * every broker marks it for deletion.
   */
  async function createAndDelete(topic: string): Promise<void> {
    await cluster.createTopic(topic, 3);
    await cluster.inSync(topic);
    expect(
      await run("kcat", ["-P", "-b", cluster.bootstrap, "-t", topic, "-X", "acks=all"], { input: "one\ntwo\n" }),
    ).toMatchObject({ code: 0 });
    expect(
      await cluster.tool(
        "kafka.tools.ConsoleProducer",
        ["--topic", topic, "--request-required-acks", "all"],
        "three\nfour\n",
      ),
    ).toMatchObject({ code: 0 });
    const { stdout } = await run("kcat", ["-C", "-b", cluster.bootstrap, "-t", topic, "-e", "-q"]);
    expect(stdout.trim().split("\n").toSorted()).toEqual(["four", "one", "three", "two"]);
    expect(await cluster.tool("kafka.admin.TopicCommand", ["--delete", "--topic", topic])).toMatchObject({ code: 0 });
    await eventually("the topic is gone", async () => !(await cluster.exists(`/brokers/topics/${topic}`)));
    await eventually("it is marked everywhere", () =>
      cluster.brokers.every((broker) => broker.directories(topic).every((name) => name.endsWith("-delete"))),
    );
    deleted.push(topic);
  }

  /** Triggers a preferred leader election through ZooKeeper, as kafka-leader-election.sh does in that mode. */
  async function electPreferred(): Promise<void> {
    const partitions = Array.from({ length: PARTITIONS }, (_, partition) => ({ topic: TOPIC, partition }));
    await cluster.createNode("/admin/preferred_replica_election", JSON.stringify({ version: 1, partitions }));
    await eventually("the election is done", async () => !(await cluster.exists("/admin/preferred_replica_election")));
    await cluster.preferred(TOPIC);
  }

  /**
   * Checks that acknowledged records are stored once and in order: all partitions with kcat, and one with
   * kafka-console-consumer.sh.
   */
  async function expectHistory(): Promise<void> {
    expect(producers.flatMap(({ failures }) => failures.slice(0, 3))).toEqual([]);
    const numbers = (text: string): string[] =>
      text
        .trimEnd()
        .split("\n")
        .map((line) => line.split(" ", 2).join(" "));
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const expected = producers
        .flatMap(({ acknowledged }) => acknowledged[partition]?.toSorted((a, b) => a - b) ?? [])
        .map((n) => `${partition} ${n}`);
      const { stdout } = await run("kcat", [
        "-C",
        "-b",
        cluster.bootstrap,
        "-t",
        TOPIC,
        "-p",
        String(partition),
        "-o",
        "beginning",
        "-e",
        "-q",
      ]);
      expect(numbers(stdout)).toEqual(expected);
      if (partition > 0) continue;
      const consumed = await cluster.tool("kafka.tools.ConsoleConsumer", [
        "--topic",
        TOPIC,
        "--partition",
        "0",
        "--offset",
        "earliest",
        "--max-messages",
        String(expected.length),
      ]);
      expect(numbers(consumed.stdout)).toEqual(expected);
    }
  }

  async function expectEqualLogs(): Promise<void> {
    const [first, ...others] = await Promise.all(
      cluster.brokers.map((broker) => cluster.batches(broker, TOPIC, PARTITIONS)),
    );
    expect(first?.length).toBeGreaterThan(100);
    for (const other of others) expect(other).toEqual(first);
  }

  test(
    "a topic created by kafka-topics.sh is in sync on all three brokers, and each leads a third of it",
    SLOW,
    async () => {
      expect(await cluster.controller()).toBe(1);
      const created = await cluster.tool("kafka.admin.TopicCommand", [
        "--create",
        "--topic",
        TOPIC,
        "--partitions",
        String(PARTITIONS),
        "--replication-factor",
        "3",
      ]);
      expect(created.stdout).toContain(`Created topic ${TOPIC}.`);
      await cluster.inSync(TOPIC);
      const layout = await cluster.layout(cluster.broker(1), TOPIC);
      expect(layout.map(({ leader }) => leader).toSorted((a, b) => a - b)).toEqual([1, 1, 2, 2, 3, 3]);
      await produce("java");
    },
  );

  describe("ours is the controller", () => {
    test.each([2, 3])("broker %i is killed, writes continue, and it rejoins the ISR", SLOW, async (id) => {
      expect(await controllerKind()).toBe(KINDS[0]);
      await kill(id);
      await restart([id]);
    });

    test("a controlled shutdown of broker 2 leaves no partition without a leader", SLOW, async () => {
      expect(await controllerKind()).toBe(KINDS[0]);
      await stop(2);
      await restart([2]);
    });

    test(
      "/admin/preferred_replica_election restores the preferred leaders; a topic is created and deleted",
      SLOW,
      async () => {
        expect(await controllerKind()).toBe(KINDS[0]);
        await electPreferred();
        await createAndDelete("by-ours");
      },
    );
  });

  describe("Apache's is the controller", () => {
    test("both of our brokers, including the controller, are killed and restarted", SLOW, async () => {
      await produce("librdkafka");
      await Promise.all([cluster.broker(1).kill(), cluster.broker(2).kill()]);
      await eventually("broker 3 is the controller", async () => (await cluster.controller()) === 3);
      // If one took over its old registration while the other rejoined, the new leader epoch could overtake an AlterIsr
      // response. Apache 2.7.1's leader then drops its next proposal, and stays alone in the ISR (KAFKA-12686).
      await Promise.all([cluster.waitForDeregistration(1), cluster.waitForDeregistration(2)]);
      await restart([1, 2]);
      await produce("java");
    });

    test.each([1, 2])("broker %i is killed, writes continue, and it rejoins the ISR", SLOW, async (id) => {
      expect(await controllerKind()).toBe("apache");
      await kill(id);
      await restart([id]);
    });

    test.each([1, 2])("a controlled shutdown of broker %i leaves no partition without a leader", SLOW, async (id) => {
      expect(await controllerKind()).toBe("apache");
      await stop(id);
      await restart([id]);
    });

    test(
      "/admin/preferred_replica_election restores the preferred leaders; a topic is created and deleted",
      SLOW,
      async () => {
        expect(await controllerKind()).toBe("apache");
        await electPreferred();
        await createAndDelete("by-apache");
      },
    );

    test("the controller is killed, one of our brokers takes over, and it rejoins the ISR", SLOW, async () => {
      expect(await controllerKind()).toBe("apache");
      await kill(3);
      await restart([3]);
      expect(await controllerKind()).toBe(KINDS[0]);
    });
  });

  describe("each implementation starts on the other's files, and all replicas catch up", () => {
    test("Apache's broker is stopped under our controller and restarted as ours", SLOW, async () => {
      expect(await controllerKind()).toBe(KINDS[0]);
      await stop(3);
      await restart([3], KINDS[0]);
    });

    test("our broker is killed and restarted as Apache's", SLOW, async () => {
      await kill(2);
      await restart([2], "apache");
    });

    test("our broker is stopped and restarted as Apache's", SLOW, async () => {
      await stop(3);
      await restart([3], "apache");
    });

    test("Apache's broker is killed and restarted as ours", SLOW, async () => {
      await kill(2);
      await restart([2], KINDS[1]);
    });
  });

  test(
    "stopping the controller leaves no partition without a leader, and preferred leaders return automatically",
    SLOW,
    async () => {
      const id = (await cluster.controller()) ?? 0;
      await stop(id);
      await eventually("another controller", async () => ![undefined, id].includes(await cluster.controller()));
      await restart([id]);
      await cluster.preferred(TOPIC);
    },
  );

  test(
    "acknowledged records are stored once and in order, replicas are identical, and deleted topics leave no files",
    SLOW,
    async () => {
      await producers.at(-1)?.finish();
      await expectHistory();
      await expectEqualLogs();
      const left = (): string[] =>
        cluster.brokers.flatMap((broker) => deleted.flatMap((topic) => broker.directories(topic)));
      // Apache's broker first checks for files to delete 30 s after it starts.
      await eventually("the files of deleted topics are gone", () => left().length === 0, 60_000);
    },
  );
});
