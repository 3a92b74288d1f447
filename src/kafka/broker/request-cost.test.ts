import { promiseHooks } from "node:v8";
import { expect, onTestFinished, test, vi } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { TransactionCluster } from "../../../test/support/simulated/transaction-cluster.ts";
import { apis } from "../protocol/apis.ts";
import { batchBaseOffset } from "../records/batch.ts";
import { buildBatch } from "../records/build.ts";

// Losses of a percent or two add up, and no timing shows them. Raise a count only for something that is worth its cost.

const REPETITIONS = 101;
const BATCH_BYTES = 10_000;
const TOPICS = ["t", "u", "v"];

const promises = vi.fn();

async function startCluster(): Promise<TransactionCluster> {
  const brokers = await SimulatedBrokers.start(3);
  const cluster = new TransactionCluster(brokers, await brokers.world.settle(brokers.connect(1)));
  for (const topic of TOPICS) await cluster.createTopic(topic, [1, 2, 3]);
  await brokers.world.run({ forMs: 2000 });
  return cluster;
}

async function produce(cluster: TransactionCluster, bytes: number, topics = ["t"]): Promise<void> {
  const records = [buildBatch([{ key: null, value: Buffer.alloc(bytes), timestamp: 1 }])];
  const topicData = topics.map((name) => ({ name, partitionData: [{ index: 0, records }] }));
  const request = { transactionalId: null, acks: -1, timeoutMs: 5000, topicData };
  const { responses } = await cluster.send("t", apis.produce, 9, request);
  for (const { partitionResponses } of responses) expect(partitionResponses[0]!.errorCode).toBe(0);
}

/** Returns a function that fetches the next record, in one session. */
async function consumerOf({ brokers }: TransactionCluster, id: number): Promise<() => Promise<void>> {
  const connection = await brokers.world.settle(brokers.connect(id));
  const fixed = { maxWaitMs: 500, minBytes: 1, maxBytes: 1e6, isolationLevel: 0, forgottenTopicsData: [], rackId: "" };
  let [sessionId, count] = [0, 0];
  return async () => {
    const topics = [
      { topic: "t", partitions: [{ partition: 0, fetchOffset: count, partitionMaxBytes: 1.5 * BATCH_BYTES }] },
    ];
    const response = await connection.send(apis.fetch, 12, { ...fixed, sessionId, sessionEpoch: count++, topics });
    expect(batchBaseOffset(response.responses[0]!.partitions[0]!.records![0]!, 0)).toBe(count - 1);
    ({ sessionId } = response);
  };
}

const REQUEST_CODE = /\/src\/(kafka\/(broker|network|replication)|lib\/async\/eventually)(?!.*\.test\.ts)/;

/** Counts the promises that are made on a request's path. The test and its client make most of the others. */
function countPromises(): void {
  const usual = { prepareStackTrace: Reflect.get(Error, "prepareStackTrace"), stackTraceLimit: Error.stackTraceLimit };
  const stop = promiseHooks.onInit(function onInit() {
    // The usual stack trace takes long to format.
    Object.assign(Error, {
      stackTraceLimit: 2,
      prepareStackTrace: (_, calls) => calls.map((call) => call.getFileName()),
    });
    const trace = {};
    Error.captureStackTrace(trace, onInit);
    const maker = trace.stack.find((file) => file?.includes("/src/"));
    Object.assign(Error, usual);
    if (REQUEST_CODE.test(maker)) promises();
  });
  onTestFinished(() => void stop());
}

/** What all brokers do for a step. The median leaves out their background work, and the messages that happen to share a turn. */
async function costOf({ brokers }: TransactionCluster, step: () => Promise<void>): Promise<Record<string, number>> {
  onTestFinished(() => void vi.restoreAllMocks());
  const nodes = brokers.ids.map((id) => brokers.node(id));
  const spies = {
    promises: [promises],
    timers: nodes.map(({ host }) => vi.spyOn(host.timers, "after")),
    turnEnds: nodes.map(({ host }) => vi.spyOn(host.timers, "soon")),
    buffers: nodes.map(({ host }) => vi.spyOn(host.buffers, "take")),
    diskCalls: nodes.map(({ disk }) => vi.spyOn(disk, "check")),
    threadTrips: nodes.map(({ disk }) => vi.spyOn(disk.works, "add")),
  };
  await step();
  const counts: Record<string, number[]> = {};
  for (let count = 0; count < REPETITIONS; count++) {
    vi.clearAllMocks();
    await step();
    for (const [name, ofNodes] of Object.entries(spies))
      (counts[name] ??= []).push(ofNodes.flatMap(({ mock }): unknown[] => mock.calls).length);
  }
  const median = (all: number[]): number => all.toSorted((a, b) => a - b)[(REPETITIONS - 1) / 2];
  return Object.fromEntries(Object.entries(counts).map(([name, all]) => [name, median(all)]));
}

test("a Produce to three replicas and a Fetch make no more promises and calls to the host than they need", async () => {
  const cluster = await startCluster();
  const { world } = cluster.brokers;
  const fetchNewest = await consumerOf(cluster, 1);
  // A follower without readers has not cached its batches.
  const fetchFromFile = await consumerOf(cluster, 2);
  const produceForConsumer = async (): Promise<void> => {
    const fetching = fetchNewest();
    await world.run({ forMs: 10 });
    await produce(cluster, BATCH_BYTES);
    await world.settle(fetching);
  };
  countPromises();
  expect({
    producedAndFetched: await costOf(cluster, produceForConsumer),
    produced: await costOf(cluster, () => produce(cluster, BATCH_BYTES)),
    fetchedFromCache: await costOf(cluster, () => world.settle(fetchNewest())),
    producedSmall: await costOf(cluster, () => produce(cluster, 200)),
    producedLarge: await costOf(cluster, () => produce(cluster, 100_000)),
    fetchedFromFile: await costOf(cluster, () => world.settle(fetchFromFile())),
    producedToThree: await costOf(cluster, () => produce(cluster, BATCH_BYTES, TOPICS)),
  }).toEqual({
    producedAndFetched: { promises: 22, timers: 6, turnEnds: 6, buffers: 6, diskCalls: 3, threadTrips: 0 },
    produced: { promises: 17, timers: 5, turnEnds: 3, buffers: 5, diskCalls: 3, threadTrips: 0 },
    fetchedFromCache: { promises: 0, timers: 0, turnEnds: 1, buffers: 1, diskCalls: 0, threadTrips: 0 },
    producedSmall: { promises: 17, timers: 5, turnEnds: 4, buffers: 5, diskCalls: 3, threadTrips: 0 },
    producedLarge: { promises: 27, timers: 5, turnEnds: 3, buffers: 5, diskCalls: 3, threadTrips: 3 },
    fetchedFromFile: { promises: 12, timers: 0, turnEnds: 1, buffers: 2, diskCalls: 1, threadTrips: 1 },
    producedToThree: { promises: 17, timers: 5, turnEnds: 3, buffers: 5, diskCalls: 9, threadTrips: 0 },
  });
});
