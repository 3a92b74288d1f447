// @tier release
import { expect, test } from "vitest";
import { Queue } from "../../../test/support/simulated/share-queue.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { buildProduce } from "../client/producer/produce-request.ts";
import { apis } from "../protocol/apis.ts";
import { buildBatch } from "../records/build.ts";

/** A disk operation takes this long, as it takes one turn of the event loop on a busy broker. */
const TURN_MS = 100;
const PARTITIONS = 100;

/** A topic with one record in each partition. */
async function wideTopic() {
  const brokers = await SimulatedBrokers.start(1);
  const topic = await new Queue(brokers, "wide", PARTITIONS).create();
  for (const index of topic.partitions) await topic.produce(1, { index });
  const turnsOf = async (operation, task) => {
    const { clock } = brokers.clientNode.host;
    const beganMs = clock.monotonicMs();
    brokers.node(1).disk.hang({ of: [operation], ms: TURN_MS, blocks: false });
    await task();
    return (clock.monotonicMs() - beganMs) / TURN_MS;
  };
  return { brokers, topic, turnsOf };
}

test("other requests overtake waiting producers, and each producer's requests stay in order", async () => {
  const { brokers, topic } = await wideTopic();
  const { world } = brokers;
  const [other, ...producers] = await world.settle(Promise.all(Array.from({ length: 41 }, () => brokers.connect(1))));
  const batch = buildBatch([{ key: null, value: null, timestamp: brokers.node(1).host.clock.wallMs() }]);
  const batches = topic.partitions.map((index) => [index, batch]);
  const request = buildProduce(topic.name, batches, { acks: 1, timeoutMs: 5000 });
  const write = async (producer) =>
    (await producer.send(apis.produce, 7, request)).responses[0].partitionResponses[0].baseOffset;

  brokers.node(1).pause();
  const writing = Promise.all(producers.map((producer) => Promise.all([write(producer), write(producer)])));
  await topic.pass(200);
  const topics = [{ name: topic.name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }];
  const asking = other.send(apis.listOffsets, 1, { replicaId: -2, topics });
  await topic.pass(200);
  brokers.node(1).resume();

  expect((await world.settle(asking)).topics[0].partitions[0].offset).toBeLessThan(producers.length / 2);
  const offsets = await world.settle(writing);
  expect(offsets.filter(([first, second]) => first >= second)).toEqual([]);
  expect(new Set(offsets.flat()).size).toBe(2 * producers.length);
});

test("recovery does not wait for the fsyncs of one small log after another", async () => {
  const { brokers, turnsOf } = await wideTopic();
  brokers.kill(1);
  expect(await turnsOf("sync", () => brokers.start(1))).toBeLessThan(PARTITIONS);
});

test("a share fetch reads small backlogs together, and keeps to its limit of records", async () => {
  const { brokers, topic, turnsOf } = await wideTopic();
  brokers.kill(1);
  await brokers.start(1);
  await topic.pass(2000);
  const worker = await topic.worker("worker");
  const turns = await turnsOf("read", async () =>
    expect((await worker.fetch({ maxRecords: 90, maxWaitMs: 5000 })).split(" ")).toHaveLength(90),
  );
  expect(turns).toBeGreaterThan(2);
  expect(turns).toBeLessThan(10);
});
