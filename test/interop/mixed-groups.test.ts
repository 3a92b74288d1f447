import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { realHost } from "../../src/host/real/host.ts";
import { GroupAdmin } from "../../src/kafka/client/admin/group-admin.ts";
import { GroupMember } from "../../src/kafka/client/consumer/group-member.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { groupPartition } from "../../src/kafka/coordinators/group/group-core.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { JavaTools, javaClient } from "../support/client-matrix/drivers/java.ts";
import { hasKafkaPython, kafkaPython } from "../support/client-matrix/drivers/kafka-python.ts";
import { confluentKafka, hasConfluentKafka } from "../support/client-matrix/drivers/python.ts";
import { GroupUnderTest } from "../support/client-matrix/group.ts";
import { startGroups, expectGroupsSurvive, slug, type ClientGroup } from "../support/client-matrix/judge.ts";
import { Observer } from "../support/client-matrix/observer.ts";
import { storedGroups } from "../support/client-matrix/stored-groups.ts";
import { KafkaCluster, type BrokerKind } from "../support/clusters/kafka-cluster.ts";
import { GROUP_SETTINGS } from "../support/clusters/odradek-cluster.ts";
import { eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";

/**
 * Consumer groups of three clients on two of our brokers and one of Apache Kafka 2.7.1. The coordinator
 * moves from ours to Apache's and back, and each loads what the other wrote.
 * MIXED_CLUSTER=apache,apache,apache runs the tests on Apache's brokers only.
 */

const KINDS = (process.env["MIXED_CLUSTER"] ?? "odradek,odradek,apache").split(",") as BrokerKind[];
const OFFSETS_TOPIC = "__consumer_offsets";
const OFFSETS_PARTITIONS = 6;
const SETTINGS = {
  ...GROUP_SETTINGS,
  "offsets.topic.num.partitions": OFFSETS_PARTITIONS,
  "auto.leader.rebalance.enable": false,
};
/** Our second broker, and Apache's. */
const [OURS, THEIRS] = [2, 3];

const classPath = (await apacheKafkaClassPath("2.7.1")) ?? "";
const tools = await JavaTools.of("reference");
const able = classPath !== "" && tools !== undefined && hasConfluentKafka && hasKafkaPython;
if (!able)
  reportSkipped(
    "groups on our brokers beside Apache's: they need confluent-kafka, kafka-python and Apache Kafka 2.7.1",
  );

const SLOW = { timeout: 150_000 };

describe.runIf(able)("groups on two brokers of ours and one of Apache's", () => {
  let cluster: KafkaCluster;
  let observer: Observer;
  const groups: ClientGroup[] = [];

  beforeAll(async () => {
    cluster = await KafkaCluster.plan(KINDS, classPath, { settings: SETTINGS });
    observer = new Observer(cluster);
    // The first to start becomes the controller, and remains so.
    await cluster.broker(1).start();
    await Promise.all([cluster.broker(OURS).start(), cluster.broker(THEIRS).start()]);
    await observer.coordinator("first");
    await cluster.inSync(OFFSETS_TOPIC);
  }, 120_000);

  afterAll(async () => {
    await Promise.all(groups.map(({ tested }) => tested.close()));
    await cluster?.close();
  });

  /** Finds a group name whose coordinator is `first`, and fails over to the other given broker. */
  async function nameOf(prefix: string, first: number, next: number): Promise<string> {
    const layout = await cluster.layout(cluster.broker(1), OFFSETS_TOPIC);
    const partition = layout.findIndex(({ replicas }) => replicas[0] === first && replicas[1] === next);
    expect(partition).toBeGreaterThanOrEqual(0);
    for (let attempt = 0; ; attempt++) {
      const name = `${prefix}-${attempt}`;
      if (groupPartition(`${name}-group`, OFFSETS_PARTITIONS) === partition) return name;
    }
  }

  test("form with our broker as coordinator", SLOW, async () => {
    for (const client of [
      javaClient(tools as JavaTools, cluster.bootstrap),
      confluentKafka(cluster.bootstrap),
      kafkaPython(cluster.bootstrap),
    ]) {
      const name = await nameOf(`mixed-${slug(client.name)}`, OURS, THEIRS);
      groups.push({ client, tested: new GroupUnderTest(cluster, { name, partitions: 3 }) });
    }
    await startGroups(cluster, groups);
  });

  test.each([
    ["SIGKILL", OURS, THEIRS],
    ["SIGKILL", THEIRS, OURS],
    ["SIGTERM", OURS, THEIRS],
    ["SIGTERM", THEIRS, OURS],
  ] as const)(
    "%s: the coordinator moves from broker %i to broker %i, and the groups continue",
    SLOW,
    async (signal, from, to) => {
      for (const { tested } of groups) expect(await observer.coordinator(tested.group)).toBe(cluster.broker(from));
      await expectGroupsSurvive(groups, () => cluster.broker(from).stop(signal));
      for (const { tested } of groups) expect(await observer.coordinator(tested.group)).toBe(cluster.broker(to));
      await cluster.waitForDeregistration(from);
      await cluster.broker(from).start();
      for (const topic of [OFFSETS_TOPIC, ...groups.map(({ tested }) => tested.topic)]) await cluster.inSync(topic);
    },
  );

  test.each([OURS, THEIRS])(
    "our client joins a group that broker %i coordinates, and lists the groups of all brokers",
    SLOW,
    async (coordinator) => {
      const group = `${await nameOf("own", coordinator, coordinator === OURS ? THEIRS : OURS)}-group`;
      const host = realHost({ logLevel: "silent" });
      const bootstrap = cluster.brokers.map(({ port }) => ({ host: "127.0.0.1", port }));
      const client = new KafkaClient({
        host,
        bootstrap,
        clientId: "own",
        requestTimeoutMs: 5000,
        random: { below: (bound) => Math.floor(Math.random() * bound) },
      });
      const topic = groups[0]?.tested.topic ?? "";
      try {
        const member = new GroupMember(client, {
          groupId: group,
          topics: [topic],
          sessionTimeoutMs: 6000,
          rebalanceTimeoutMs: 10_000,
        });
        await member.join();
        expect(await member.heartbeat()).toBe("ok");
        await member.commit([{ topic, partition: 1, offset: 7 }]);
        const admin = new GroupAdmin(client);
        expect(
          (await admin.list())
            .filter(({ groupId }) => [group, ...groups.map(({ tested }) => tested.group)].includes(groupId))
            .map(({ state }) => state),
        ).toEqual(Array.from({ length: groups.length + 1 }, () => "Stable"));
        expect(await observer.group(group)).toEqual({ state: "Stable", members: ["own"] });
        expect(await observer.committed(group, topic, 3)).toEqual(new Map([[1, 7]]));
        await member.leave();
        await eventually("the group is empty", async () => (await observer.group(group)).state === "Empty");
        expect(await admin.delete([group])).toEqual([0]);
      } finally {
        await client.close();
      }
    },
  );

  test("kafka-consumer-groups.sh shows all offsets at the log end", SLOW, async () => {
    const described = (await tools?.describeGroups(cluster.bootstrap)) ?? [];
    const ours = described.filter(({ group }) => groups.some(({ tested }) => tested.group === group));
    expect(ours).toHaveLength(groups.length * 3);
    for (const line of ours) expect(line).toMatchObject({ lag: 0, current: line.end });
  });

  test("Apache's decoder finds the same groups and offsets in all replicas of the offsets topic", SLOW, async () => {
    for (const { tested } of groups) await tested.close();
    await cluster.inSync(OFFSETS_TOPIC);
    for (const { tested } of groups) {
      await eventually("the sessions have expired", async () => (await observer.group(tested.group)).state === "Empty");
      const offsets = await observer.committed(tested.group, tested.topic, tested.partitions);
      // Its response shows that every replica has the group's last record.
      await observer.commit(tested.group, tested.topic, offsets);
    }
    // Stop the controller last, so that the others can shut down in a controlled way.
    for (const id of [THEIRS, OURS, 1]) await cluster.broker(id).stop();
    const [first, ...others] = await Promise.all(
      cluster.brokers.map((broker) => storedGroups(classPath, broker, OFFSETS_PARTITIONS)),
    );
    expect(first?.size).toBeGreaterThanOrEqual(groups.length * 4);
    for (const other of others) expect(other).toEqual(first);
  });
});
