import { ShareConsumer } from "../../src/kafka/client/share/share-consumer.ts";
import { must } from "../../src/lib/assert.ts";
import { orUndefined } from "../kafka/client.ts";
import { identityOf } from "../kafka/producers.ts";
import { kafkaClient } from "../kafka/transaction-clients.ts";
import { QUEUE_TOPICS } from "./producers.ts";
import { verdictOf, type WorkerContext } from "./worker.ts";

/** One process of a worker with the product's own consumer. Resolves when it has left its group. */
export async function runClientWorker({
  harness,
  node,
  group,
  name,
  hasIncident,
  isStopped,
  count,
}: WorkerContext): Promise<void> {
  const draws = harness.world.prng(`worker/${name}`);
  const client = kafkaClient(harness.cluster, node, name);
  const consumer = new ShareConsumer(client, {
    groupId: group.id,
    topics: QUEUE_TOPICS,
    acquireMode: draws.pick(["batchOptimized", "recordLimit"] as const),
    fetchesInTurn: draws.chance(1, 4),
    requestTimeoutMs: 4000,
  });
  while (!isStopped()) {
    const records = await consumer.poll(500, draws.pick([5, 500]));
    if (records.length === 0) continue;
    count("polled");
    const incident = hasIncident() ? draws.pick(["stall", "leave"]) : undefined;
    if (incident === "leave") break;
    await client.pause(incident === "stall" ? group.lockMs : draws.below(60));
    for (const record of records)
      consumer.acknowledge(record, verdictOf(identityOf(must(record.value, "value")), draws));
    if (draws.chance(1, 2)) await consumer.commit();
  }
  await orUndefined(consumer.close());
  await client.close();
}
