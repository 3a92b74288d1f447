// Usage: sick-consumer.mjs BOOTSTRAP TOPIC GROUP FAULT
// "slow" outlasts its session in the handler. At the record "poison", "throwing" throws and "retrying" never returns.
// "busy" is healthy, and takes 5 ms for a record.
import { setTimeout as sleep } from "node:timers/promises";
import kafkajs from "kafkajs";

const [bootstrap, topic, groupId, fault] = process.argv.slice(2);
const kafka = new kafkajs.Kafka({
  brokers: bootstrap.split(","),
  clientId: "shop",
  logLevel: kafkajs.logLevel.NOTHING,
});
const consumer = kafka.consumer({ groupId, ...(fault === "slow" && { sessionTimeout: 6000 }) });
await consumer.subscribe({ topic, fromBeginning: true });
await consumer.run({
  async eachMessage(payload) {
    if (fault === "slow") return sleep(8000);
    if (fault === "busy") return sleep(5);
    if (String(payload.message.value) !== "poison") return;
    if (fault === "throwing") throw new Error("cannot parse the record");
    for (;;) await sleep(1000).then(() => payload.heartbeat());
  },
});
