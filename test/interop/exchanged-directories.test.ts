// @tier release
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ClusterAdmin } from "../../src/kafka/client/admin/cluster-admin.ts";
import { GroupAdmin } from "../../src/kafka/client/admin/group-admin.ts";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { JavaTools } from "../support/client-matrix/drivers/java.ts";
import { hasKcat } from "../support/client-matrix/drivers/kcat.ts";
import { KafkaCluster, type BrokerKind } from "../support/clusters/kafka-cluster.ts";
import { ownClient } from "../support/clusters/own-client.ts";
import { eventually, run } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";

/**
 * Stops all brokers and starts Apache Kafka 2.7.1 on the same directories and ZooKeeper, and vice versa.
 * Each implementation must find the existing data, add a partition with kafka-topics.sh, and accept writes.
 * Topic ids, which only our brokers expose, must not change.
 */

const [GROWN, RENEWED, GROUP] = ["grown", "renewed", "readers"] as const;
const BROKERS = 2;
const BATCH = 20;
const SETTINGS = { "offsets.topic.replication.factor": BROKERS, "offsets.topic.num.partitions": 3 };

const classPath = (await apacheKafkaClassPath("2.7.1")) ?? "";
const newest = await JavaTools.of("newest");
const able = classPath !== "" && newest !== undefined && hasKcat;
if (!able)
  reportSkipped(
    "exchanged directories with added partitions: they need kcat, Apache Kafka 2.7.1 and the tools of the newest",
  );

/** Log lines with which either implementation reports a problem in the other's directory. */
const COMPLAINT = new RegExp(
  String.raw`(?:WARN|ERROR|FATAL) kafka\.(?:log|server\.checkpoints)\.|corrupt|` +
    "[Rr]ebuilding|[Rr]ecovering (?:unflushed|logs)|no clean shutdown|" +
    "Log directory failed|Truncating log at a gap|Emptying log that ends below",
);

/** Allows for JVM start-up. */
const SLOW = { timeout: 120_000 };

const ORDERS: readonly (readonly BrokerKind[])[] = [
  ["odradek", "apache", "odradek"],
  ["apache", "odradek", "apache", "odradek"],
];

describe.runIf(able).each(ORDERS.map((kinds) => ({ kinds, order: kinds.join(", then ") })))(
  "directories of $order",
  ({ kinds }) => {
    let cluster: KafkaCluster;
    let client: KafkaClient;
    /** The records of each partition. */
    const written: string[][] = [[], []];
    const committed = new Map<number, number>();
    /**
     * The ids that each topic name has had, newest last, and whether the topic is still the one that was
     * recorded.
     */
    const ids = new Map<string, string[]>();
    let renewed = false;

    beforeAll(async () => {
      cluster = await KafkaCluster.plan(
        Array.from({ length: BROKERS }, () => kinds[0] ?? "odradek"),
        classPath,
        { settings: SETTINGS },
      );
      client = ownClient(cluster.bootstrap);
      await Promise.all(cluster.brokers.map((broker) => broker.start()));
      for (const topic of [GROWN, RENEWED]) await create(topic, written.length);
    }, SLOW.timeout);

    afterAll(async () => {
      await client?.close();
      await cluster?.close();
    });

    /**
     * Retries, because a broker may not know all brokers yet, or may still know a deleted topic of this
     * name.
     */
    async function create(name: string, partitions: number): Promise<void> {
      await eventually(
        `topic ${name} is made`,
        async () =>
          (await new ClusterAdmin(client).createTopic({ name, partitions, replicationFactor: BROKERS })).code === 0,
      );
    }

    async function exchange(kind: BrokerKind): Promise<void> {
      await Promise.all(cluster.brokers.map((broker) => broker.stop()));
      await Promise.all(
        cluster.brokers.map(async (broker) => {
          await cluster.waitForDeregistration(broker.id);
          broker.switchTo(kind);
          await broker.start();
        }),
      );
    }

    /** Writes to every partition. */
    async function write(phase: string): Promise<void> {
      for (const [partition, records] of written.entries()) {
        const added = Array.from({ length: BATCH }, (_, n) => `${phase} ${partition} ${n}`);
        const produced = await run(
          "kcat",
          ["-P", "-b", cluster.bootstrap, "-t", GROWN, "-p", String(partition), "-X", "acks=all"],
          { input: `${added.join("\n")}\n` },
        );
        expect(produced).toMatchObject({ code: 0 });
        records.push(...added);
        committed.set(partition, records.length - partition);
      }
      expect(
        await new GroupAdmin(client).resetOffsets(
          GROUP,
          [...committed].map(([partition, offset]) => ({ topic: GROWN, partition, offset })),
        ),
      ).toEqual(written.map(() => 0));
    }

    async function expectKept(): Promise<void> {
      await cluster.until(
        "as many partitions as were made, all in sync",
        GROWN,
        (layout) => layout.length === written.length && layout.every(({ isr }) => isr.length === BROKERS),
      );
      for (const [partition, records] of written.entries()) {
        const { stdout } = await run("kcat", [
          "-C",
          "-b",
          cluster.bootstrap,
          "-t",
          GROWN,
          "-p",
          String(partition),
          "-o",
          "beginning",
          "-e",
          "-q",
          "-f",
          "%o %s\\n",
        ]);
        expect(stdout).toBe(records.map((record, offset) => `${offset} ${record}\n`).join(""));
      }
      const offsets = await new GroupAdmin(client).offsets(GROUP);
      expect(
        new Map(
          offsets.toSorted((a, b) => a.partition - b.partition).map(({ partition, offset }) => [partition, offset]),
        ),
      ).toEqual(committed);
    }

    /** The topic id, on which all brokers must agree. */
    async function idOf(topic: string): Promise<string> {
      const told = await Promise.all(
        cluster.brokers.map(async ({ bootstrap }) => {
          const one = ownClient(bootstrap);
          try {
            return (await one.metadata([topic])).topics[0]?.topicId ?? "";
          } finally {
            await one.close();
          }
        }),
      );
      expect(told[0]).toMatch(/^[A-Za-z0-9_-]{22}$/);
      expect(told).toEqual(cluster.brokers.map(() => told[0]));
      return told[0] ?? "";
    }

    async function expectIds(): Promise<void> {
      for (const topic of [GROWN, RENEWED]) {
        const had = ids.get(topic) ?? [];
        await cluster.inSync(topic);
        const id = await idOf(topic);
        if (had.length > 0 && (topic === GROWN || !renewed)) expect(id).toBe(had.at(-1));
        else expect(had).not.toContain(id);
        ids.set(topic, [...had, id]);
      }
      renewed = false;
    }

    async function renew(): Promise<void> {
      expect((await new ClusterAdmin(client).deleteTopics([RENEWED])).get(RENEWED)).toMatchObject({ code: 0 });
      await eventually("the topic is gone", async () => !(await cluster.exists(`/brokers/topics/${RENEWED}`)));
      await create(RENEWED, 1);
      await cluster.inSync(RENEWED);
      renewed = true;
    }

    test.each(kinds.map((kind, phase) => ({ kind, phase })))(
      "$phase: $kind finds the existing records and topic ids, and accepts changes",
      SLOW,
      async ({ kind, phase }) => {
        if (phase > 0) {
          await exchange(kind);
          await expectKept();
          expect(
            cluster.brokers.flatMap(({ output }) => output.split("\n").filter((line) => COMPLAINT.test(line))),
          ).toEqual([]);
          if (kind === "odradek") await expectIds();
        }
        if (phase > 0) {
          const altered = await cluster.tool("kafka.admin.TopicCommand", [
            "--alter",
            "--topic",
            GROWN,
            "--partitions",
            String(written.length + 1),
          ]);
          expect(altered).toMatchObject({ code: 0 });
          written.push([]);
          await cluster.inSync(GROWN);
        }
        await write(`${phase}-${kind}`);
        await expectKept();
        // Records the ids, or checks that the additions did not change them.
        if (kind === "odradek") await expectIds();
        await renew();
        if (kind === "odradek") await expectIds();
      },
    );

    test("Apache's newest kafka-topics.sh shows the id", SLOW, async () => {
      expect(kinds.at(-1)).toBe("odradek");
      const described = await newest?.run(newest.release.topicCommand, [
        "--bootstrap-server",
        cluster.bootstrap,
        "--describe",
        "--topic",
        GROWN,
      ]);
      expect(described).toMatch(
        new RegExp(`TopicId: ${ids.get(GROWN)?.at(-1)}\\s+PartitionCount: ${written.length}\\b`),
      );
    });
  },
);
