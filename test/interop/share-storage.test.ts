// @tier release
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ClusterAdmin } from "../../src/kafka/client/admin/cluster-admin.ts";
import { GroupAdmin } from "../../src/kafka/client/admin/group-admin.ts";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { ShareGroupAdmin } from "../../src/kafka/client/admin/share-group-admin.ts";
import { ShareConsumer } from "../../src/kafka/client/share/share-consumer.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { DeadLetterConfig } from "../../src/kafka/protocol/dead-letters.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { KafkaCluster, type ClusterBroker } from "../support/clusters/kafka-cluster.ts";
import { ownClient } from "../support/clusters/own-client.ts";
import { append, jobs, takeJobs } from "../support/clusters/queue.ts";
import { eventually, run } from "../support/harness/processes.ts";
import { hasKcat } from "../support/client-matrix/drivers/kcat.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { headerOf, readLetters } from "../../sim/queues/letters.ts";

/** Brokers without share groups run on a directory in which ours has stored some, and ours then takes it back. */

const oldest = (await apacheKafkaClassPath("2.7.1")) ?? "";
const bridge = (await apacheKafkaClassPath("3.9.2")) ?? "";
const able = hasKcat && ![oldest, bridge].includes("");
if (!able) reportSkipped("share groups under other engines: they need kcat, and Apache Kafka 2.7.1 and 3.9.2");

const ENGINES = [
  { name: "apache-2.7.1", classPath: oldest },
  { name: "apache-3.9.2", classPath: bridge },
];
const SETTINGS = {
  "inter.broker.protocol.version": "2.7",
  "min.insync.replicas": 1,
  // So the one broker cannot create a dead-letter topic, and its letters wait.
  "default.replication.factor": 2,
  "offsets.topic.num.partitions": 1,
  "offsets.topic.replication.factor": 1,
  "offsets.retention.minutes": 1,
  "offsets.retention.check.interval.ms": 200,
  "group.initial.rebalance.delay.ms": 0,
};
const JOBS = { topic: "jobs", partition: 0 };
const UNFINISHED = [2, 5];
const LETTERS = "failed.jobs";

describe.runIf(able)("stored share groups", () => {
  let cluster: KafkaCluster;
  let client: KafkaClient;
  let groups: GroupAdmin;

  const groupIds = async () => (await groups.list()).map(({ groupId }) => groupId);

  async function configure(type: "topic" | "group" | "broker", name: string, key: string, value: string) {
    const altering = new ClusterAdmin(client).alterConfigs({ type, name }, [{ kind: "set", name: key, value }]);
    expect(await altering).toMatchObject({ code: 0 });
  }

  /** The group has dropped record 0, and record 1 waits for its dead letter. */
  async function leaveLetterWaiting(groupId: string): Promise<void> {
    await new ShareGroupAdmin(client).alterOffsets(groupId, [{ ...JOBS, startOffset: 0 }]);
    const consumer = new ShareConsumer(client, { groupId, topics: [JOBS.topic] });
    const [first, second] = await consumer.poll(30_000);
    consumer.acknowledge(first!, "reject");
    await consumer.commit();
    await configure("group", groupId, DeadLetterConfig.topicName, LETTERS);
    await eventually("the broker has the group's config", async () => {
      const { response } = await client.send(1, apis.listConfigResources, () => ({ resourceTypes: [32] }));
      return JSON.stringify(response).includes(groupId);
    });
    consumer.acknowledge(second!, "reject");
    await consumer.close();
  }

  async function switchTo(...engine: Parameters<ClusterBroker["switchTo"]>): Promise<void> {
    const broker = cluster.broker(1);
    await broker.stop();
    await cluster.waitForDeregistration(broker.id);
    broker.switchTo(...engine);
    await broker.start();
    await cluster.inSync(JOBS.topic);
  }

  beforeAll(async () => {
    cluster = await KafkaCluster.plan(["odradek"], oldest, { settings: SETTINGS });
    await cluster.broker(1).start();
    client = ownClient(cluster.bootstrap);
    groups = new GroupAdmin(client);
    await cluster.createTopic(JOBS.topic, 1);
    await append(client, JOBS, jobs(8));
    // Each engine gets a group of its name to delete.
    for (const groupId of ["workers", ...ENGINES.map(({ name }) => name)]) {
      await new ClusterAdmin(client).alterConfigs({ type: "group", name: groupId }, [
        { kind: "set", name: "share.delivery.count.limit", value: "4" },
      ]);
      await new ShareGroupAdmin(client).alterOffsets(groupId, [{ ...JOBS, startOffset: 0 }]);
      await takeJobs(client, { groupId, topic: JOBS.topic, count: 8 }, ({ offset }) => !UNFINISHED.includes(offset));
    }
    await groups.resetOffsets("younger", [{ ...JOBS, offset: 1 }]);
    await configure("topic", JOBS.topic, DeadLetterConfig.groupEnable, "true");
    await configure("broker", "", DeadLetterConfig.topicPrefix, "failed.");
    await configure("broker", "", DeadLetterConfig.autoCreate, "true");
    await leaveLetterWaiting("waiting");
  });

  afterAll(async () => {
    await client?.close();
    await cluster?.close();
  });

  test.for(ENGINES)(
    "$name serves records and ordinary groups, keeps one share group and deletes another",
    async ({ name, classPath }) => {
      await switchTo("apache", { classPath });
      expect(await groups.offsets("workers")).toMatchObject([{ ...JOBS, offset: 2 }]);
      await eventually(
        "a younger ordinary offset has expired",
        async () => !(await groupIds()).includes("younger"),
        90_000,
      );

      const readers = `readers-${name}`;
      const read = await run("kcat", [
        "-b",
        cluster.bootstrap,
        ..."-X auto.offset.reset=earliest -e -q -f %o -G".split(" "),
        readers,
        JOBS.topic,
      ]);
      expect(read).toMatchObject({ code: 0, stdout: "01234567" });
      expect(await groups.offsets(readers)).toMatchObject([{ offset: 8 }]);

      // A group without offsets goes at the next check for expiry, which shows that this engine has made one.
      expect(await groups.deleteOffsets(readers, [JOBS])).toEqual([0]);
      await eventually("offsets have been checked for expiry", async () => !(await groupIds()).includes(readers));
      expect(await groups.offsets("workers")).toMatchObject([{ ...JOBS, offset: 2 }]);
      expect(await groups.list()).toContainEqual(
        expect.objectContaining({ groupId: "workers", type: "classic", protocolType: "share", state: "Empty" }),
      );
      expect(await groups.delete([name])).toEqual([0]);
    },
  );

  test("our broker still has the settings for dead letters, and writes the one that was waiting", async () => {
    await switchTo("odradek");
    await cluster.createTopic(LETTERS, 1);
    await configure("topic", LETTERS, DeadLetterConfig.groupEnable, "true");
    await takeJobs(client, { groupId: "waiting", topic: JOBS.topic, count: 6 });
    await eventually(
      "all are finished",
      async () => (await new ShareGroupAdmin(client).offsets("waiting"))[0]?.lag === 0,
    );
    expect((await readLetters(client, LETTERS)).map((letter) => headerOf(letter, "offset"))).toEqual(["1"]);
    expect(await groups.delete(["waiting"])).toEqual([0]);
  });

  test("our broker finds the position, the finished records and the delivery counts, and no deleted group", async () => {
    expect(await new ShareGroupAdmin(client).offsets("workers")).toMatchObject([{ ...JOBS, startOffset: 2, lag: 2 }]);
    expect(await groups.list()).toMatchObject([{ groupId: "workers", type: "share" }]);
    const records = await takeJobs(client, { groupId: "workers", topic: JOBS.topic, count: 2 });
    expect(records).toMatchObject(UNFINISHED.map((offset) => ({ offset, deliveryCount: 2 })));
  });
});
