// Writes to the topics of application-writes.test.ts until it is killed. The argument is the bootstrap address.
import { setTimeout as sleep } from "node:timers/promises";
import { Kafka, logLevel, Partitioners } from "kafkajs";

function producer(name, settings = {}) {
  const kafka = new Kafka({ brokers: [process.argv[2]], clientId: `kafkajs-${name}`, logLevel: logLevel.NOTHING });
  return kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, ...settings });
}

async function repeat(pauseMs, step) {
  for (let count = 0; ; count++) {
    await step(count).catch(() => undefined);
    await sleep(pauseMs);
  }
}

async function write(name, pauseMs, bytes, keyOf = () => null) {
  const writer = producer(name);
  await writer.connect();
  await repeat(pauseMs, (count) =>
    writer.send({ topic: `kafkajs-${name}`, messages: [{ key: keyOf(count), value: "x".repeat(bytes) }] }),
  );
}

let open;

async function fence() {
  const writer = producer("fenced", { transactionalId: "kafkajs-fenced", idempotent: true, maxInFlightRequests: 1 });
  await writer.connect();
  const former = open;
  open = { writer, transaction: await writer.transaction() };
  await former?.transaction
    .send({ topic: "kafkajs-fenced", messages: [{ value: "x" }] })
    .finally(() => former.writer.disconnect());
}

console.log("writing");
await Promise.all([
  write("hot", 25, 10, (count) => (count % 8 === 0 ? `customer-${count}` : "big-customer")),
  write("keyless", 25, 10),
  ...["large", "denied", "hidden", "missing", "short", "throttled"].map((name) => write(name, 1000, 5000)),
  repeat(2000, fence),
]);
