// @tier release
import { expect, test } from "vitest";
import { crash, logOf, setDefault, smallCluster, stateMetric } from "../../../test/support/simulated/small-cluster.ts";
import { OFFSETS, produceErrors } from "../../../test/support/simulated/transaction-cluster.ts";
import { PRODUCER_ENTRY_BYTES } from "../log/producers/producer-entry.ts";
import { apis } from "../protocol/apis.ts";
import { errorName } from "../protocol/error-codes.ts";
import { buildBatch } from "../records/build.ts";

const IDLE_MS = 30_000;

async function start(count = 1, settings = []) {
  const idle = `odradek.producer.id.min.idle.ms=${IDLE_MS}`;
  const cluster = await smallCluster(count, [idle, ...settings]);
  const { brokers } = cluster;
  const write = async (producerId, { baseSequence = 0, ageMs = 0 } = {}) => {
    const timestamp = brokers.node(1).host.clock.wallMs() - ageMs;
    const records = [
      buildBatch([{ key: null, value: null, timestamp }], { producerId, producerEpoch: 0, baseSequence }),
    ];
    const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
    return produceErrors(
      await cluster.send("t", apis.produce, 8, { transactionalId: null, acks: 1, timeoutMs: 1000, topicData }),
    );
  };
  let nextId = 10_000;
  const init = { transactionalId: null, transactionTimeoutMs: 0 };
  return {
    cluster,
    limit: Math.ceil(stateMetric(cluster, "producers", "limit_bytes") / PRODUCER_ENTRY_BYTES),
    write,
    jobs: async (runs, ageMs = 0) => {
      for (let run = 0; run < runs; run++) expect(await write(nextId++, { ageMs })).toBe("NONE");
    },
    init: async () => errorName((await cluster.send("t", apis.initProducerId, 4, init)).errorCode),
    idle: () => brokers.world.run({ forMs: IDLE_MS + 12_000 }),
    log: () => cluster.leader("t").log,
  };
}

test("at the limit new producers wait, known ones go on, and idle ones make room", async () => {
  const { cluster, limit, write, jobs, init, idle, log } = await start();
  const open = await cluster.init();
  await cluster.write(open, "t", 0, "open");
  await jobs(limit - 1);
  expect(logOf(cluster)).toMatch(/near its memory limit.*producers.*clientId: 'test'/);
  expect(await init()).toBe("COORDINATOR_LOAD_IN_PROGRESS");
  await jobs(0.02 * limit);
  await expect(jobs(0.02 * limit)).rejects.toThrow("POLICY_VIOLATION");
  expect(await write(10_000, { baseSequence: 1 })).toBe("NONE");
  await idle();
  expect(await init()).toBe("NONE");
  expect([10_000, 10_001, open.producerId].map((id) => log().producers.has(id))).toEqual([true, false, true]);
  expect(await write(10_001, { baseSequence: 1 })).toBe("NONE");
  expect(stateMetric(cluster, "producers")).toBe(
    [...log().producers.values()].reduce((sum, { bytes }) => sum + bytes, 0),
  );
  await cluster.brokers.send(1, apis.deleteTopics, 4, { topicNames: ["t"], topics: [], timeoutMs: 5000 });
  await cluster.until(() => stateMetric(cluster, "producers") === 0);
});

test("old timestamps do not let a retry through, at the limit or after a crash", async () => {
  const { cluster, limit, write, jobs, log } = await start(1, ["producer.id.expiration.check.interval.ms=1000"]);
  await jobs(limit, 2 * 86_400_000);
  await cluster.brokers.world.run({ forMs: 12_000 });
  await write(10_000);
  await crash(cluster);
  expect(await write(10_001)).toBe("NONE");
  expect(log().endOffset).toBe(limit);
});

test("a follower that catches up and a recovery do not bring back all expired producers", async () => {
  const { cluster, limit, write, jobs, init, idle, log } = await start(2);
  await cluster.brokers.stop(2);
  for (let round = 0; round < 7; round++) {
    await idle();
    await jobs(limit / 4);
  }
  const { endOffset } = log();
  await crash(cluster);
  expect(await init()).toBe("NONE");
  expect(await write(10_000 + endOffset - Math.ceil(limit / 4))).toBe("NONE");
  expect(log().endOffset).toBe(endOffset);
  await cluster.brokers.start(2);
  await cluster.until(() => cluster.replica(2, "t")?.log.endOffset === endOffset);
  expect(cluster.replica(2, "t").log.producers.size).toBeLessThan(1.2 * limit);
});

test("recent producers are all loaded, even far above the limit", async () => {
  const { cluster, limit, write, jobs, log } = await start();
  await jobs(limit);
  await crash(cluster, 0.25);
  expect(log().producers.size).toBe(limit);
  expect(await write(10_000, { baseSequence: 1 })).toBe("NONE");
});

test("producers that all write again stay within the pool, and their retries are recognized", async () => {
  const { cluster, limit, write, jobs, log } = await start();
  await jobs(limit);
  const last = 10_000 + Math.floor(0.6 * limit);
  for (let id = 10_000; id <= last; id++) expect(await write(id, { baseSequence: 1 })).toBe("NONE");
  expect(stateMetric(cluster, "producers")).toBeLessThan(1.01 * limit * PRODUCER_ENTRY_BYTES);
  const { endOffset } = log();
  expect(await write(10_000)).toBe("NONE");
  expect(await write(last, { baseSequence: 1 })).toBe("NONE");
  expect(await write(last)).toBe("NONE");
  expect(log().endOffset).toBe(endOffset);
});

test("a lower expiry frees idle producers at once", async () => {
  const { cluster, jobs, idle, log } = await start();
  await jobs(10);
  await idle();
  await jobs(1);
  await setDefault(cluster, "producer.id.expiration.ms", "10000");
  await cluster.brokers.world.run({ forMs: 1000 });
  expect(log().producers.size).toBe(1);
});

test("producers that a recovery replays give way to the groups that are loaded after them", async () => {
  const { cluster, limit, jobs, idle } = await start();
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 7, committedMetadata: "" }] }];
  for (let group = 0; stateMetric(cluster, "groups") < 0.6 * limit * PRODUCER_ENTRY_BYTES; group++)
    await cluster.send(OFFSETS, apis.offsetCommit, 8, { groupId: `${group}`.padEnd(10_000), topics });
  for (let round = 0; round < 9; round++) {
    await jobs(limit / 10);
    await idle();
  }
  await crash(cluster);
  expect(stateMetric(cluster, "producers")).toBeLessThan(0.6 * limit * PRODUCER_ENTRY_BYTES);
});

test.each([
  [[], "86400000"],
  [["transactional.id.expiration.ms=864000000"], "864000000"],
  [["transactional.id.expiration.ms=1000"], "86400000"],
])(
  "with %j in the file, producers expire after %s ms, whatever the ids' dynamic expiry",
  async (settings, expected) => {
    const { cluster } = await start(1, settings);
    await setDefault(cluster, "transactional.id.expiration.ms", "259200000");
    await cluster.brokers.world.run({ forMs: 1000 });
    const resources = [{ resourceType: 4, resourceName: "1", configurationKeys: ["producer.id.expiration.ms"] }];
    const { results } = await cluster.send("t", apis.describeConfigs, 1, { resources });
    expect(results[0].configs[0].value).toBe(expected);
  },
);
