import { beforeAll, expect, test } from "vitest";
import { aclOf } from "../../../../test/support/requests/authorization-table.ts";
import { headerOf, readLetters } from "../../../../sim/queues/letters.ts";
import { Queue } from "../../../../test/support/simulated/share-queue.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { aclsThroughBrokers } from "../../../admin/acls.ts";
import { apis } from "../../protocol/apis.ts";
import { DeadLetterConfig, DeadLetterMessage } from "../../protocol/dead-letters.ts";
import { AcknowledgeType } from "../../protocol/messages/share-fetch.ts";
import { Codec } from "../../records/batch.ts";

const { accept, release, reject } = AcknowledgeType;
const ENABLED = { [DeadLetterConfig.groupEnable]: "true" };

let shared: SimulatedBrokers;
let queues = 0;
beforeAll(async () => void (shared = await SimulatedBrokers.start(1)));

/** Without `configs`, the dead-letter topic is not created. */
async function newQueue(configs?: Record<string, string>, { brokers = shared, prefix = "dlq." } = {}) {
  const queue = await new Queue(brokers, `q${queues++}`).create();
  const topic = prefix + queue.name;
  if (configs !== undefined) await new Queue(brokers, topic).create(configs);
  await queue.configure(DeadLetterConfig.topicName, topic);
  const worker = await queue.worker("a");
  return {
    queue,
    worker,
    topic,
    letters: () => brokers.world.settle(readLetters(brokers.client(), topic)),
    rejectAll: async (count: number) => {
      while ((await worker.fetch({ maxRecords: count })) !== "");
      expect(await worker.acknowledge(0, count - 1, [reject])).toBe("NONE");
      await queue.pass(2000);
    },
  };
}

test("rejected and exhausted records get a letter that says where they are, and accepted ones get none", async () => {
  const { queue, worker, letters } = await newQueue(ENABLED);
  await queue.configure("share.delivery.count.limit", "2");
  await queue.produce(3);
  await worker.fetch();
  await worker.acknowledge(0, 2, [reject, accept, release]);
  expect(await worker.fetch()).toBe("0:2-2#2");
  worker.connection.close();
  await queue.pass(1000);
  expect((await letters()).map(({ value, headers }) => [value, ...headers.map((one) => String(one.value))])).toEqual([
    [null, queue.name, "0", "0", queue.name, "1", DeadLetterMessage.rejected],
    [null, queue.name, "0", "2", queue.name, "2", DeadLetterMessage.abandoned],
  ]);
  expect(await queue.positions()).toMatchObject([{ startOffset: 3, lag: 0, dropped: 2, deadLetters: 2 }]);
  await queue.reset(0);
  expect(await queue.positions()).toMatchObject([{ dropped: 0, deadLetters: 0 }]);
});

test("copies come in batches that the topic takes, and a record that is too large gets only headers", async () => {
  const { queue, rejectAll, letters } = await newQueue({ ...ENABLED, "max.message.bytes": "20000" });
  await queue.configure(DeadLetterConfig.copyRecord, "true");
  await queue.produce(300, { bytes: 1000, codec: Codec.gzip });
  await queue.produce(1, { bytes: 20_000 });
  await queue.produce(1, { bytes: 19_000, codec: Codec.lz4 });
  await rejectAll(302);
  const sizes = [...Array.from({ length: 300 }, () => 1000), undefined, 19_000];
  const found = (await letters()).map((letter) => [Number(headerOf(letter, "offset")), letter.value?.length]);
  expect(found).toEqual([...sizes.entries()]);
  expect(shared.node(1).log.lines().join()).toContain("A dead letter has no copy of its record");
});

test.for([
  { reason: "the topic does not exist" },
  { reason: "the topic does not allow dead letters", configs: {} },
  { reason: DeadLetterConfig.topicPrefix, configs: ENABLED, prefix: "other." },
  { reason: "Change the group's", prefix: "dlq./" },
  { reason: "INVALID_RECORD", configs: { ...ENABLED, "cleanup.policy": "compact" } },
])(
  "the jobs are held until the group names no topic, and the log says: $reason",
  async ({ reason, configs, prefix }) => {
    const brokers = await SimulatedBrokers.start(1, ["offsets.topic.num.partitions=1"]);
    const { queue, rejectAll, letters } = await newQueue(configs, { brokers, prefix });
    await queue.produce(2);
    await rejectAll(2);
    await queue.pass(10_000);
    expect(await queue.positions()).toMatchObject([{ startOffset: 0, lag: 2, deadLetters: 0 }]);
    expect(
      brokers
        .node(1)
        .log.lines()
        .find((line) => line.includes("Failed to write dead letters")),
    ).toContain(reason);
    await queue.configure(DeadLetterConfig.topicName, "");
    await queue.pass(6000);
    expect(await queue.positions()).toMatchObject([{ startOffset: 2, dropped: 2, deadLetters: 0 }]);
    if (configs !== undefined) expect(await letters()).toEqual([]);
  },
);

test("jobs wait for a missing topic, count as failed meanwhile, and do not hold up the next ones", async () => {
  const brokers = await SimulatedBrokers.start(1, ["offsets.topic.num.partitions=1"]);
  const { queue, worker, topic, rejectAll, letters } = await newQueue(undefined, { brokers });
  const failures = () => {
    const family = brokers.broker(1).families.find(({ name }) => name === "odradek_share_records_total");
    return Number([...family.lines()].find((line) => line.includes('"dead_letter_failed"')).split(" ")[1]);
  };
  await queue.produce(2);
  await rejectAll(2);
  expect(failures()).toBe(0);
  await queue.produce(1);
  expect(await worker.fetch()).toBe("0:2-2#1");
  expect(await worker.acknowledge(2, 2, [accept])).toBe("NONE");
  await queue.pass(90_000);
  expect(failures()).toBeGreaterThan(0);
  await new Queue(brokers, topic).create(ENABLED);
  await queue.pass(6000);
  expect((await letters()).map((letter) => headerOf(letter, "offset"))).toEqual(["0", "1"]);
  expect(await queue.positions()).toMatchObject([{ startOffset: 3, lag: 0, dropped: 2, deadLetters: 2 }]);
});

test("a record that is deleted while its letter waits still gets one", async () => {
  // The letter waits because one broker cannot create the topic.
  const brokers = await SimulatedBrokers.start(1, [
    `${DeadLetterConfig.autoCreate}=true`,
    "default.replication.factor=2",
    "offsets.topic.replication.factor=1",
  ]);
  const { queue, worker, topic, letters } = await newQueue(undefined, { brokers });
  await queue.configure(DeadLetterConfig.copyRecord, "true");
  await queue.produce(3);
  await worker.fetch();
  await worker.acknowledge(0, 0, [reject]);
  const topics = [{ name: queue.name, partitions: [{ partitionIndex: 0, offset: 2 }] }];
  await brokers.send(1, apis.deleteRecords, 2, { topics, timeoutMs: 5000 });
  expect(await worker.acknowledge(1, 2, [accept, reject])).toBe("NONE");
  await new Queue(brokers, topic).create(ENABLED);
  await queue.pass(6000);
  const found = (await letters()).map((letter) => `${headerOf(letter, "offset")}: ${letter.value?.length}`);
  expect(found).toEqual(["0: undefined", "2: 10"]);
});

test.for([
  { allowed: ["Create", "Write"], deadLetters: 1 },
  { allowed: ["Create"], deadLetters: 0 },
  { allowed: ["Write"], deadLetters: 0 },
])("a broker that may $allowed a missing topic writes $deadLetters letters", async ({ allowed, deadLetters }) => {
  const brokers = await SimulatedBrokers.start(1, [
    "offsets.topic.num.partitions=1",
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "allow.everyone.if.no.acl.found=true",
    `${DeadLetterConfig.autoCreate}=true`,
  ]);
  const { queue, topic, rejectAll } = await newQueue(undefined, { brokers });
  const grants = [...allowed.map((operation) => `${operation} Topic ${topic}`), "ClusterAction Cluster kafka-cluster"];
  const acls = grants.map((grant) => aclOf(grant, "User:ANONYMOUS", "*"));
  await brokers.world.settle(aclsThroughBrokers(brokers.client()).add(acls));
  await queue.produce(1);
  await rejectAll(1);
  expect(await queue.positions()).toMatchObject([{ dropped: 1, deadLetters }]);
});
