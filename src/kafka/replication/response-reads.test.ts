// @tier release
import { expect, test } from "vitest";
import { fetchFrom } from "../broker/testing/fetch-from.ts";
import { testBatch } from "../log/testing.ts";
import { FILE_READS_MAX } from "./response-reads.ts";
import { append, PartitionBench } from "./testing/partition-bench.ts";

const BATCH_BYTES = testBatch().length;
const PARTITIONS = 300;
const BATCHES = 3;
/** Each file read takes this long, as it takes one turn on a busy broker. */
const TURN_MS = 1000;
/** One finds the batch, and one reads it. */
const TURNS_PER_READ = 2;

async function backlog(maxBytes = 1e6) {
  const bench = new PartitionBench({ tailBytesMax: 0 });
  const targets = Array.from({ length: PARTITIONS }, (_, index) => {
    const partition = bench.led({}, "t", index);
    for (let batch = 0; batch < BATCHES; batch++) append(partition);
    return { partition, fetchOffset: 0, currentLeaderEpoch: -1, lastFetchedEpoch: -1, maxBytes };
  });
  await bench.run(1000);
  bench.node.disk.hang({ of: ["read"], ms: TURN_MS });
  const defaults = { bound: "highWatermark", leaderOnly: true, minBytes: 1, maxWaitMs: 0, firstBatch: "whole once" };
  const start = (options) => fetchFrom(targets, { ...defaults, maxBytes: 1e6, ...options }, bench);
  const fetch = async (options) => {
    const beganMs = bench.nowMs;
    const batches = (await bench.settle(start(options))).map(({ bytes }) => bytes / BATCH_BYTES);
    return { batches: batches.filter((count) => count > 0), turns: Math.floor((bench.nowMs - beganMs) / TURN_MS) };
  };
  return { bench, start, fetch };
}

function leaseOf(room, fileReads = { count: 0 }) {
  const held = [];
  return { room, fileReads, held, hold: (bytes) => held.push(bytes) };
}

test("a backlog in many partitions takes a few turns", async () => {
  const { fetch } = await backlog();
  expect(await fetch({})).toEqual({
    batches: Array(PARTITIONS).fill(BATCHES),
    turns: TURNS_PER_READ * (1 + Math.ceil((PARTITIONS - 1) / FILE_READS_MAX)),
  });
});

test("the response stays within its limit, and no partition is read for the bytes that are left", async () => {
  const { fetch } = await backlog();
  expect(await fetch({ maxBytes: 11 * BATCH_BYTES - 1 })).toEqual({ batches: [3, 3, 3, 1], turns: 2 * TURNS_PER_READ });
});

test("room that was reserved and not used goes to further partitions", async () => {
  const { fetch } = await backlog(2 * BATCH_BYTES - 1);
  expect((await fetch({ minBytes: 40 * BATCH_BYTES, maxBytes: 40 * BATCH_BYTES })).batches).toHaveLength(40);
  expect((await fetch({ maxBytes: 40 * BATCH_BYTES })).batches.length).toBeGreaterThanOrEqual(39);
});

test("only the first batch may exceed the limit", async () => {
  const { fetch } = await backlog();
  expect((await fetch({ maxBytes: 1 })).batches).toEqual([1]);
});

test("running reads count against the memory for responses", async () => {
  const { fetch } = await backlog();
  const lease = leaseOf(11 * BATCH_BYTES - 1);
  expect((await fetch({ lease })).batches).toEqual([3, 3, 3, 1]);
  expect([Math.max(...lease.held), lease.held.at(-1)]).toEqual([lease.room, 10 * BATCH_BYTES]);
});

test("consumers share one limit of reads, beyond which each still has one", async () => {
  const { bench, start } = await backlog();
  const fileReads = { count: 0 };
  const fetches = Array.from({ length: 5 }, () => start({ lease: leaseOf(1e6, fileReads) }));
  await bench.run((TURNS_PER_READ + 0.5) * TURN_MS);
  expect(fileReads.count).toBeGreaterThanOrEqual(FILE_READS_MAX);
  expect(fileReads.count).toBeLessThan(FILE_READS_MAX + fetches.length);
  bench.node.disk.thaw();
  const results = (await bench.settle(Promise.all(fetches))).flat();
  expect([results.every(({ bytes }) => bytes === BATCHES * BATCH_BYTES), fileReads.count]).toEqual([true, 0]);
});
