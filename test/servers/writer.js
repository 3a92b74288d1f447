// writer.js NAME BROKERS CODE: writes NAME-0, NAME-1, ... to the topic orders with kafkajs, and prints `ack VALUE`. CODE declares
// the options `security`. The first failure that kafkajs does not retry ends the process.
import fs from "node:fs";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { runInNewContext } from "node:vm";
import kafkajs from "kafkajs";

const [name, brokers, code] = process.argv.slice(2);
const security = structuredClone(runInNewContext(`${code}; security`, { fs }));
// The default retries last less than a broker's restart.
const options = { brokers: brokers.split(","), logLevel: 0, connectionTimeout: 10_000, retry: { retries: 10 } };
const producer = new kafkajs.Kafka({ ...options, ...security }).producer();
await producer.connect();
for (let number = 0; ; number++) {
  await producer.send({ topic: "orders", messages: [{ partition: number % 3, value: `${name}-${number}` }] });
  console.log(`ack ${name}-${number}`);
  await sleep(100);
}
