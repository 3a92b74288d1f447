import { transactionalProducer } from "../kafka/transaction-clients.ts";
import type { Site } from "./site.ts";

export const TOPIC = "cut";

/** Broker 3 leads, and broker 1 has copied the record. */
export async function openTransaction(site: Site) {
  await site.createTopic(TOPIC, [[3, 1]], { "min.insync.replicas": "1" });
  const producer = transactionalProducer(site.newClient(), "id", 900_000);
  await site.world.settle(producer.init().then(() => producer.begin()));
  return { producer, entry: await site.world.settle(site.send(producer, TOPIC, 0)) };
}

/** Only the brokers 2 and 3 learn of the abort. */
export async function abortWithoutBroker1(site: Site) {
  const { producer, entry } = await openTransaction(site);
  entry.fate = "hidden";
  await site.stop(1);
  await site.failOver(TOPIC);
  await site.world.settle(producer.abort());
  await site.run(2000);
  return producer;
}

export async function commitNext(site: Site, producer: ReturnType<typeof transactionalProducer>): Promise<void> {
  await site.world.settle(producer.begin());
  const entry = await site.world.settle(site.send(producer, TOPIC, 0));
  await site.world.settle(producer.commit());
  entry.fate = "served";
}

export async function restartedProducer(site: Site) {
  const producer = transactionalProducer(site.newClient(), "id", 900_000);
  await site.world.settle(producer.init());
  return producer;
}
