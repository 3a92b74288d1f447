import { expect, test } from "vitest";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { batchBaseOffset, Codec } from "../records/batch.ts";
import { buildBatch } from "../records/build.ts";
import type { Decompressed } from "../records/compression.ts";
import { produceTo } from "../replication/produce.ts";
import { PartitionBench } from "../replication/testing/partition-bench.ts";
import { partitionForKey } from "../protocol/internal-topics.ts";
import { InternalTopic, type PartitionLoader } from "./internal-topic.ts";

const TOPIC = "__transaction_state";

class OffsetCollector implements PartitionLoader {
  readonly offsets: string[] = [];

  batch(bytes: Buffer, at: number, _size: number, decompressed?: Decompressed): void {
    const offset = batchBaseOffset(bytes, at);
    this.offsets.push(Buffer.isBuffer(decompressed) ? `${offset} of ${decompressed.length >> 20} MiB` : `${offset}`);
  }
}

/** Partitions 0 and 1 exist and hold three batches each. `calls` records what the listener is told. */
async function setUp(partitionCount = (): Promise<number> => Promise.resolve(3)) {
  const bench = new PartitionBench({});
  const { host } = bench.node;
  for (const index of [0, 1]) {
    const partition = bench.create(TOPIC, index, { cleanupPolicy: ["compact"] });
    partition.become({ leader: 1, leaderEpoch: 0, isr: [1], replicas: [1], zkVersion: 0 });
    for (const key of ["a", "b", "c"]) {
      const batch = buildBatch([{ key: Buffer.from(key), value: null, timestamp: host.clock.wallMs() }], {});
      const options = { acks: 1, timeoutMs: 1000, origin: "coordinator" } as const;
      await bench.settle(Promise.resolve(produceTo(partition, batch, options, () => 1, host.timers)));
    }
  }
  const calls: string[] = [];
  const topic = new InternalTopic({
    host,
    topic: TOPIC,
    loadBytes: 1,
    partitionCount,
    replicas: () => ({
      find: (name, index) => bench.partitions.get(`${name}-${index}`) ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    }),
    listener: {
      partitionCountKnown: (count) => void calls.push(`count ${count}`),
      partitionCountFailed: (error) => void calls.push(`count failed: ${error.message}`),
      elected: (partition, epoch) => void calls.push(`elected ${partition} in ${epoch}`),
      epochChanged: (partition, epoch) => void calls.push(`epoch of ${partition} is ${epoch}`),
      resigned: (partition) => void calls.push(`resigned ${partition}`),
      createLoader: () => new OffsetCollector(),
      loaded: (partition, epoch, loader, failure) =>
        void calls.push(`loaded ${partition} in ${epoch}: ${failure ?? loader.offsets.join()}`),
      loadAborted: (partition) => void calls.push(`aborted ${partition}`),
    },
  });
  return { bench, topic, calls };
}

/** The same, once the partition count is known, so that role changes take effect at once. */
async function setUpWithCount(): ReturnType<typeof setUp> {
  const { bench, topic, calls } = await setUp();
  topic.onRole(0, 0);
  topic.onRole(0, undefined);
  await bench.run(100);
  expect(calls.splice(0)).toEqual(["count 3"]);
  return { bench, topic, calls };
}

/** A queued load starts in a microtask, and cannot end until the simulated world runs. */
function loadStarted(): Promise<void> {
  return Promise.resolve();
}

test("maps a key to a partition by its Java hash code", () => {
  expect(partitionForKey("hello", 50)).toBe(22);
  // Its hash code is Integer.MIN_VALUE, which has no absolute value.
  expect(partitionForKey("polygenelubricants", 7)).toBe(0);
});

test("loads each partition from its start, in order of election", async () => {
  const { bench, topic, calls } = await setUp();
  topic.onRole(1, 4);
  topic.onRole(0, 7);
  await bench.run(100);
  expect(calls).toEqual([
    "count 3",
    "elected 1 in 4",
    "elected 0 in 7",
    "loaded 1 in 4: 0,1,2",
    "loaded 0 in 7: 0,1,2",
  ]);
});

test("retries the partition count and then applies only the latest role", async () => {
  let attempts = 0;
  const { bench, topic, calls } = await setUp(() =>
    attempts++ === 0 ? Promise.reject(new OperationalError("ERR_TEST", "no session")) : Promise.resolve(3),
  );
  topic.onRole(0, 1);
  await bench.run(100);
  topic.onRole(0, 2);
  await bench.run(2000);
  expect(calls).toEqual(["count failed: no session", "count 3", "elected 0 in 2", "loaded 0 in 2: 0,1,2"]);
});

test("continues a load when only the leader epoch changes", async () => {
  const { bench, topic, calls } = await setUpWithCount();
  topic.onRole(0, 1);
  await loadStarted();
  topic.onRole(0, 2);
  await bench.run(100);
  expect(calls).toEqual(["elected 0 in 1", "epoch of 0 is 2", "loaded 0 in 2: 0,1,2"]);
});

test("aborts a load on resignation and starts over when elected again", async () => {
  const { bench, topic, calls } = await setUpWithCount();
  topic.onRole(0, 1);
  await loadStarted();
  topic.onRole(0, undefined);
  topic.onRole(0, 3);
  await bench.run(100);
  expect(calls).toEqual(["elected 0 in 1", "resigned 0", "elected 0 in 3", "aborted 0", "loaded 0 in 3: 0,1,2"]);
});

test("reports a partition that cannot be read as loaded with a failure", async () => {
  const { bench, topic, calls } = await setUpWithCount();
  topic.onRole(2, 1);
  await bench.run(100);
  expect(calls).toEqual(["elected 2 in 1", "loaded 2 in 1: UNKNOWN_TOPIC_OR_PARTITION"]);
});

test("close resigns everywhere, drops queued loads and ignores later roles", async () => {
  const { bench, topic, calls } = await setUpWithCount();
  topic.onRole(0, 1);
  topic.onRole(1, 1);
  await loadStarted();
  await bench.settle(topic.close());
  topic.onRole(0, 2);
  await bench.run(100);
  expect(calls).toEqual(["elected 0 in 1", "elected 1 in 1", "resigned 0", "resigned 1", "aborted 0"]);
});

test("a load includes batches that are appended meanwhile, and hands over compressed ones decompressed", async () => {
  const { bench, topic, calls } = await setUpWithCount();
  const { clock, timers } = bench.node.host;
  topic.onRole(0, 1);
  await loadStarted();
  const record = { key: Buffer.from("d"), value: Buffer.alloc(2 << 20), timestamp: clock.wallMs() };
  const partition = must(bench.partitions.get(`${TOPIC}-0`), "partition 0");
  const options = { acks: 1, timeoutMs: 1000, origin: "coordinator" } as const;
  await bench.settle(
    Promise.resolve(produceTo(partition, buildBatch([record], { codec: Codec.gzip }), options, () => 1, timers)),
  );
  await bench.run(1000);
  expect(calls).toEqual(["elected 0 in 1", "loaded 0 in 1: 0,1,2,3 of 2 MiB"]);
});
