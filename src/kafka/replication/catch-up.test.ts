// @tier release
import { expect, test } from "vitest";
import { sleep } from "../../host/wait.ts";
import { testBatch } from "../log/testing.ts";
import { FollowerSessions } from "./follower-sessions.ts";
import { append, PartitionBench } from "./testing/partition-bench.ts";

const BATCH_BYTES = testBatch().length;
const MS_PER_BATCH = 10;
const RUN_MS = 20_000;
const BATCHES_AT_FULL_SPEED = RUN_MS / MS_PER_BATCH;

/** Broker 2 is in sync and replicates as fast as it can. Broker 3 starts 200 batches behind. */
async function saturate({ partitionCount = 20, slowness = 1, waitsForAcks = true, stopsAtMs = Infinity }) {
  const bench = new PartitionBench({ tailBytesMax: 1e7 });
  const { random, clock, timers } = bench.node.host;
  const partitions = Array.from({ length: partitionCount }, (_, index) => bench.led({ isr: [1, 2] }, "t", index));
  const sessions = new FollowerSessions({ slots: 9, random, clock, timers, find: (_, index) => partitions[index] });
  const backlog = 200 / partitionCount;
  const replicated = { 2: 0, 3: 0 };
  const produce = (partition) => partition.acknowledge(append(partition), () => produce(partition));
  const follow = async (replicaId, from, msPerBatch, untilMs) => {
    const offsets = partitions.map(() => from);
    for (let sessionId = 0, sessionEpoch = 0; bench.world.nowMs < untilMs; sessionEpoch++) {
      const limits = { minBytes: 1, maxBytes: 20 * BATCH_BYTES, maxWaitMs: 500 };
      const usual = { topic: "t", currentLeaderEpoch: 0, lastFetchedEpoch: -1, logStartOffset: 0 };
      const response = await sessions.fetch({
        ...limits,
        replicaId,
        clientId: "fetcher",
        sessionId,
        sessionEpoch,
        partitions: offsets.map((fetchOffset, partition) => ({
          ...usual,
          partition,
          fetchOffset,
          maxBytes: 2 * BATCH_BYTES,
        })),
        forgotten: [],
      });
      sessionId = response.sessionId;
      const before = replicated[replicaId];
      for (const {
        requested: { partition },
        fetched,
      } of response.partitions) {
        offsets[partition] += fetched.bytes / BATCH_BYTES;
        replicated[replicaId] += fetched.bytes / BATCH_BYTES;
      }
      await sleep(timers, Math.max(1, (replicated[replicaId] - before) * msPerBatch));
    }
  };
  for (const partition of partitions) {
    const unawaited = backlog + (waitsForAcks ? 0 : BATCHES_AT_FULL_SPEED / partitionCount);
    for (let count = 0; count < unawaited; count++) append(partition);
    if (waitsForAcks) for (let count = 0; count < 5; count++) produce(partition);
  }
  const inSync = follow(2, backlog, MS_PER_BATCH, RUN_MS);
  const lagging = follow(3, 0, slowness * MS_PER_BATCH, Math.min(stopsAtMs, RUN_MS));
  await bench.settle(Promise.all([inSync, lagging]));
  return { joined: bench.proposed.size, speed: replicated[2] / BATCHES_AT_FULL_SPEED };
}

test.each([
  { partitionCount: 1, slowness: 1 },
  { partitionCount: 8, slowness: 1 },
  { partitionCount: 40, slowness: 1 },
  { partitionCount: 20, slowness: 1.3 },
])("a follower joins every ISR although producers saturate replication: %o", async (load) => {
  const { joined, speed } = await saturate(load);
  expect(joined).toBe(load.partitionCount);
  expect(speed).toBeGreaterThan(0.5);
});

test.each([
  ["is far too slow", { partitionCount: 1, slowness: 3 }],
  ["has stopped", { partitionCount: 1, stopsAtMs: 500 }],
  ["lags behind producers that do not wait", { waitsForAcks: false }],
])("replication keeps its speed if the other follower %s", async (_, load) => {
  expect((await saturate(load)).speed).toBeGreaterThan(0.97);
});
