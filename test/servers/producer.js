// producer.js BROKERS TOPIC PARTITIONS [OPTIONS]: writes 0, 1, 2, ... to every partition with acks=all, until it is
// killed. OPTIONS are those of kafkajs, in JSON. Prints `ack PARTITION OFFSET NUMBER` for each acknowledged record.
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import kafkajs from "kafkajs";

const [brokers, topic, partitions, options = "{}"] = process.argv.slice(2);
// Short timeouts, because a dead server does not respond at all.
const settings = {
  brokers: brokers.split(","),
  logLevel: 0,
  connectionTimeout: 1000,
  requestTimeout: 3000,
  ...JSON.parse(options),
};

async function write(partition) {
  for (let number = 0; ;) {
    const producer = new kafkajs.Kafka(settings).producer({ retry: { retries: 0 }, allowAutoTopicCreation: false });
    try {
      await producer.connect();
      for (; ; number++) {
        const messages = [{ partition, value: String(number) }];
        const [{ baseOffset }] = await producer.send({ topic, acks: -1, timeout: 2000, messages });
        console.log(`ack ${partition} ${baseOffset} ${number}`);
        await sleep(20);
      }
    } catch (error) {
      console.error(`partition ${partition}: ${error.message}`);
      // Not awaited: it would wait for responses that a dead server never sends.
      producer.disconnect().catch(() => undefined);
      await sleep(300);
    }
  }
}

await Promise.all(Array.from({ length: Number(partitions) }, (_, partition) => write(partition)));
