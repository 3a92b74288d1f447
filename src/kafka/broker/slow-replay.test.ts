import { expect, test } from "vitest";
import { Queue } from "../../../test/support/simulated/share-queue.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { apis } from "../protocol/apis.ts";

const PARTITIONS = 48;
/** Large enough to be written on the thread pool. */
const BYTES = 100_000;

test("beside a replay from a slow disk, no append waits, nobody is demoted, and a deletion finishes", async () => {
  const brokers = new SimulatedBrokers(2, { settings: ["log.segment.delete.delay.ms=2000"], logLinesMax: 1000 });
  await brokers.start(1);
  const { world } = brokers;
  const { disk, log } = brokers.node(1);
  const isDemoted = () => log.lines().some((line) => line.includes("Broker is demoted"));
  const old = await new Queue(brokers, "old", PARTITIONS).create();
  const live = await new Queue(brokers, "live").create();
  await new Queue(brokers, "gone", 20).create();
  for (const index of old.partitions) await old.produce(1, { index, bytes: BYTES });
  await brokers.stop(1);
  brokers.kill(1);
  disk.options.poolSize = 4;
  await brokers.start(1);
  await brokers.start(2);
  await live.pass(2000);
  // A first write also saves the leader epochs and the list of active logs, which takes more threads for a moment.
  await live.produce(1);
  await brokers.send(1, apis.deleteTopics, 3, { topicNames: ["gone"], timeoutMs: 5000 });
  const deleted = () => [...disk.files.directory("/kafka").entries.keys()].filter((name) => name.startsWith("gone"));
  expect(deleted()).toHaveLength(20);

  disk.options.readBytesPerSecond = 2 * BYTES;
  const consumer = await world.settle(brokers.connect(1));
  const partitions = old.partitions.map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 2 * BYTES }));
  const fetch = () =>
    consumer.send(apis.fetch, 4, { maxWaitMs: 0, minBytes: 1, topics: [{ topic: "old", partitions }] });
  const replay = fetch();
  await live.pass(1000);
  const waitsBefore = disk.poolWaits.write;
  for (let count = 0; count < 20; count++) {
    await live.produce(1, { bytes: BYTES });
    await live.pass(500);
  }
  expect([disk.poolWaits.write - waitsBefore, deleted()]).toEqual([0, []]);
  expect(isDemoted()).toBe(false);
  const { responses } = await world.settle(replay, 60_000);
  expect(responses[0].partitions.filter(({ records }) => records[0].length > BYTES)).toHaveLength(PARTITIONS);

  disk.hang({ of: ["read"], blocks: false });
  void fetch();
  await live.pass(7000);
  expect(isDemoted()).toBe(true);
});
