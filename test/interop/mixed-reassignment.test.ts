import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { alterPartitionReassignments } from "../../src/kafka/protocol/messages/alter-partition-reassignments.ts";
import { listPartitionReassignments } from "../../src/kafka/protocol/messages/list-partition-reassignments.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { KafkaCluster, type BrokerKind } from "../support/clusters/kafka-cluster.ts";
import { eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";

const TOPIC = "moving";
const RECORDS = "one\ntwo\nthree\n";
const [APACHE, OURS, LATE] = [1, 2, 3];

const classPath = (await apacheKafkaClassPath("2.7.1")) ?? "";
if (classPath === "") reportSkipped("reassignments in one cluster with Apache's: it needs Apache Kafka 2.7.1");

describe.runIf(classPath !== "")("reassignments in a mixed cluster", { timeout: 120_000 }, () => {
  let cluster: KafkaCluster;

  beforeAll(async () => {
    cluster = await KafkaCluster.plan(["apache", "odradek", "odradek"], classPath, {
      settings: { "min.insync.replicas": 1 },
    });
    await Promise.all(cluster.brokers.map((broker) => broker.start()));
    await cluster.createTopic(TOPIC, 1);
    await cluster.inSync(TOPIC);
    const args = ["--topic", TOPIC, "--request-required-acks", "all"];
    expect(await cluster.tool("kafka.tools.ConsoleProducer", args, RECORDS)).toMatchObject({ code: 0 });
  }, 120_000);

  afterAll(() => cluster?.close());

  /** Sends a request to whichever broker is in /controller, until it responds as the controller. */
  async function ask<T extends { readonly errorCode: number }>(
    send: (connection: Awaited<ReturnType<KafkaCluster["connect"]>>) => Promise<T>,
  ): Promise<T> {
    return eventually("the controller responds", async () => {
      const connection = await cluster.connect(
        cluster.broker(await eventually("a controller", () => cluster.controller())),
      );
      try {
        const response = await send(connection);
        return response.errorCode === 0 ? response : undefined;
      } finally {
        connection.close();
      }
    });
  }

  async function move(replicas: readonly number[]): Promise<void> {
    const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, replicas }] }];
    const { responses } = await ask((to) => to.send(alterPartitionReassignments, 0, { timeoutMs: 10_000, topics }));
    expect(responses).toMatchObject([{ partitions: [{ errorCode: 0 }] }]);
  }

  async function ongoing() {
    const { topics } = await ask((to) => to.send(listPartitionReassignments, 0, { timeoutMs: 10_000, topics: null }));
    return topics.flatMap(({ partitions }) => partitions);
  }

  async function settledOn(replicas: readonly number[]): Promise<void> {
    await cluster.until("the partition has moved", TOPIC, ([layout]) => layout?.replicas.join() === replicas.join());
    await eventually("only its replicas have a log", () =>
      cluster.brokers.every((broker) => broker.segments(TOPIC, 0).length > 0 === replicas.includes(broker.id)),
    );
  }

  test.each<[BrokerKind, BrokerKind, number, number]>([
    ["apache", "odradek", APACHE, OURS],
    ["odradek", "apache", OURS, APACHE],
  ])("one begun by the %s controller is completed by the %s one", async (first, second, from, to) => {
    await cluster.moveControllerTo(first);
    await move([from]);
    await settledOn([from]);
    // The move cannot finish while one of its targets is down, and only the znode accepts such a target.
    await cluster.broker(LATE).stop();
    await cluster.moveControllerTo(first);
    const partitions = [{ topic: TOPIC, partition: 0, replicas: [to, LATE] }];
    await cluster.createNode("/admin/reassign_partitions", JSON.stringify({ version: 1, partitions }));
    const pending = [
      { partitionIndex: 0, replicas: [to, LATE, from], addingReplicas: [to, LATE], removingReplicas: [from] },
    ];
    await eventually("the move has begun", async () => (await ongoing()).length > 0);
    expect(await ongoing()).toEqual(pending);
    await cluster.until("one new replica is in sync", TOPIC, ([layout]) => layout?.isr.includes(to) === true);

    await cluster.moveControllerTo(second);
    expect(await ongoing()).toEqual(pending);
    await cluster.broker(LATE).start();
    await settledOn([to, LATE]);
    expect(await ongoing()).toEqual([]);
    await eventually("the request is removed", async () => !(await cluster.exists("/admin/reassign_partitions")));
  });

  test("the records have survived every move", async () => {
    const args = ["--topic", TOPIC, "--partition", "0", "--offset", "earliest", "--max-messages", "3"];
    expect(await cluster.tool("kafka.tools.ConsoleConsumer", args)).toMatchObject({ code: 0, stdout: RECORDS });
  });
});
