// @tier release
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { Queue, summaryOf } from "../../../../test/support/simulated/share-queue.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { apis } from "../../protocol/apis.ts";
import { DeadLetterConfig } from "../../protocol/dead-letters.ts";
import { GROUP_METADATA_TOPIC } from "../../protocol/internal-topics.ts";
import { AcknowledgeType } from "../../protocol/messages/share-fetch.ts";

const { accept, release, reject } = AcknowledgeType;
const JOBS = 19_000;

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc");

/** Of all simulated brokers together. */
function liveBytes() {
  collectGarbage();
  return getHeapStatistics().used_heap_size;
}

async function createTopic(brokers, name, partitions, brokerIds) {
  const assignments = partitions.map((partitionIndex) => ({ partitionIndex, brokerIds }));
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  return (await brokers.send(1, apis.createTopics, 7, { topics, timeoutMs: 5000 })).topics[0].topicId;
}

/** Gives each partition a batch of jobs and a worker. All workers fetch at once. */
async function handOut(queue) {
  const workers = [];
  for (const index of queue.partitions) {
    workers.push(await queue.worker(`w${index}`));
    await workers[index].fetch({ topics: topicsOf(queue, index, []) });
    await queue.produce(JOBS, { index, bytes: 1 });
  }
  const fetches = workers.map((worker, index) => worker.beginFetch({ topics: topicsOf(queue, index, []) }));
  return { workers, deliveries: (await queue.brokers.world.settle(Promise.all(fetches))).map(summaryOf) };
}

function topicsOf({ topicId }, partitionIndex, acknowledgementBatches) {
  return [{ topicId, partitions: [{ partitionIndex, acknowledgementBatches }] }];
}

test("scattered acknowledgements take a few bytes each, while another broker stores them and after a restart", async () => {
  const brokers = await SimulatedBrokers.start(3, ["offsets.topic.num.partitions=1"]);
  const queue = new Queue(brokers, "q", 4);
  await createTopic(brokers, GROUP_METADATA_TOPIC, [0], [2, 3]);
  queue.topicId = await createTopic(brokers, "q", queue.partitions, [1]);
  await queue.reset(0);
  await queue.configure(DeadLetterConfig.topicName, "dlq.q");
  const { workers } = await handOut(queue);
  const batches = Array.from({ length: JOBS }, (_, at) => ({
    firstOffset: at,
    lastOffset: at,
    acknowledgeTypes: [[release, reject, accept, reject][at % 4]],
  }));
  const before = liveBytes();
  const bytesPerJob = () => (liveBytes() - before) / (workers.length * JOBS);

  // The writes wait for this follower.
  brokers.node(3).pause();
  let confirmed = 0;
  const acknowledging = workers.map((worker, index) =>
    worker.beginFetch({ maxRecords: 0, topics: topicsOf(queue, index, batches) }).finally(() => confirmed++),
  );
  await queue.pass(900);
  expect(confirmed).toBe(0);
  expect(bytesPerJob()).toBeLessThan(30);
  brokers.node(3).resume();
  expect((await brokers.world.settle(Promise.all(acknowledging))).map(summaryOf).join("")).toBe("");

  await brokers.stop(1);
  await brokers.start(1);
  await queue.pass(2000);
  const worker = await queue.worker("next");
  expect(await worker.fetch({ maxWaitMs: 5000 })).toMatch(/^0:0-0#2 0:4-4#2 /);
  // The restart itself leaves a few megabytes.
  expect(bytesPerJob()).toBeLessThan(70);
});

test("fetches that arrive together get large batches only while there is room for their acknowledgements", async () => {
  const brokers = new SimulatedBrokers(1);
  brokers.node(1).kill();
  brokers.node(1).memory = { ...brokers.node(1).memory, heapBytes: 2 ** 20 };
  await brokers.start(1);
  const { deliveries } = await handOut(await new Queue(brokers, "q", 5).create());
  expect(new Set(deliveries.map((one) => one.slice(2)))).toEqual(new Set(["0-18999#1", "0-99#1"]));
});
