// kafkajs's driver. driver.ts describes the commands.
import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import kafkajs from "kafkajs";

const PARTITIONS = [0, 1, 2];
const READ_MS_MAX = 60_000;
const retry = { retries: 20, initialRetryTime: 50, maxRetryTime: 1000 };
const kafka = new kafkajs.Kafka({ brokers: process.argv[2].split(","), logLevel: kafkajs.logLevel.NOTHING, retry });
const producers = new Map();
const transactions = new Map();

const commands = {
  async init(name, transactionalId) {
    const producer = kafka.producer({
      transactionalId,
      transactionTimeout: 300_000,
      maxInFlightRequests: 1,
      createPartitioner: kafkajs.Partitioners.DefaultPartitioner,
      retry,
    });
    producers.set(name, producer);
    await producer.connect();
  },
  async begin(name) {
    transactions.set(name, await producers.get(name).transaction());
  },
  async send(name, topic, value) {
    // One leader at a time: when kafkajs retries one leader's request, it repeats those still in flight to the others
    // under new sequence numbers, which duplicates their records.
    for (const partition of PARTITIONS) await transactions.get(name).send({ topic, messages: [{ partition, value }] });
  },
  async offset(name, consumerGroupId, topic, offset) {
    const topics = [{ topic, partitions: [{ partition: 0, offset }] }];
    await transactions.get(name).sendOffsets({ consumerGroupId, topics });
  },
  commit: (name) => transactions.get(name).commit(),
  abort: (name) => transactions.get(name).abort(),
  close: (name) => producers.get(name).disconnect(),
  async committed(groupId, topic) {
    const admin = kafka.admin();
    await admin.connect();
    const [{ partitions }] = await admin.fetchOffsets({ groupId, topics: [topic] });
    await admin.disconnect();
    return partitions.find(({ partition }) => partition === 0).offset;
  },
  async read(topic, count) {
    const consumer = kafka.consumer({ groupId: randomUUID(), readUncommitted: false, maxWaitTimeInMs: 50 });
    await consumer.connect();
    await consumer.subscribe({ topic, fromBeginning: true });
    const records = [];
    await consumer.run({
      eachMessage: async ({ partition, message }) => void records.push(`${partition}:${String(message.value)}`),
    });
    const deadline = performance.now() + READ_MS_MAX;
    while (records.length < Number(count) && performance.now() < deadline) await sleep(20);
    await consumer.disconnect();
    return records.join(" ");
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...words] = line.split(" ");
  try {
    console.log(`ok ${(await commands[command](...words)) ?? ""}`);
  } catch (error) {
    console.log(`error ${error.type ?? error.name}: ${error.message.replaceAll("\n", " ")}`);
  }
}
process.exit(0);
