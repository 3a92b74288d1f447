import { expect, test } from "vitest";
import { crash, logOf, smallCluster, stateMetric } from "../../../test/support/simulated/small-cluster.ts";
import { produceErrors } from "../../../test/support/simulated/transaction-cluster.ts";
import { PRODUCER_ENTRY_BYTES } from "../log/producers/producer-memory.ts";
import { apis } from "../protocol/apis.ts";
import { errorName } from "../protocol/error-codes.ts";
import { buildBatch } from "../records/build.ts";

const LIMIT = 100;
const IDLE_MS = 20_000;

async function start(count = 1, settings = []) {
  const idle = `odradek.producer.id.min.idle.ms=${IDLE_MS}`;
  const cluster = await smallCluster("producers", LIMIT * PRODUCER_ENTRY_BYTES, count, [idle, ...settings]);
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
  const { cluster, write, jobs, init, idle, log } = await start();
  const open = await cluster.init();
  await cluster.write(open, "t", 0, "open");
  await jobs(LIMIT - 1);
  expect(logOf(cluster)).toMatch(/near its memory limit.*producers.*clientId: 'test'/);
  expect(await init()).toBe("COORDINATOR_LOAD_IN_PROGRESS");
  await jobs(0.2 * LIMIT);
  expect(await write(5000)).toBe("POLICY_VIOLATION");
  expect(await write(10_000, { baseSequence: 1 })).toBe("NONE");
  await idle();
  expect(await init()).toBe("NONE");
  expect([10_000, 10_001, open.producerId].map((id) => log().producers.has(id))).toEqual([true, false, true]);
  expect(await write(10_001, { baseSequence: 1 })).toBe("NONE");
  expect(stateMetric(cluster, "producers")).toBe(log().producers.size * PRODUCER_ENTRY_BYTES);
  await cluster.brokers.send(1, apis.deleteTopics, 4, { topicNames: ["t"], topics: [], timeoutMs: 5000 });
  await cluster.until(() => stateMetric(cluster, "producers") === 0);
});

test("old timestamps do not let a retry through, at the limit or after a crash", async () => {
  const { cluster, write, jobs, log } = await start(1, ["producer.id.expiration.check.interval.ms=1000"]);
  await jobs(LIMIT, 2 * 86_400_000);
  await cluster.brokers.world.run({ forMs: 12_000 });
  await write(10_000);
  await crash(cluster);
  expect(await write(10_001)).toBe("NONE");
  expect(log().endOffset).toBe(LIMIT);
});

test("a follower that catches up and a recovery do not bring back all expired producers", async () => {
  const { cluster, write, jobs, init, idle, log } = await start(2);
  await cluster.brokers.stop(2);
  for (let round = 0; round < 5; round++) {
    await idle();
    await jobs(LIMIT / 2);
  }
  const { endOffset } = log();
  await crash(cluster);
  expect(await init()).toBe("NONE");
  expect(await write(10_000 + endOffset - LIMIT / 2)).toBe("NONE");
  expect(log().endOffset).toBe(endOffset);
  await cluster.brokers.start(2);
  await cluster.until(() => cluster.replica(2, "t")?.log.endOffset === endOffset);
  expect(cluster.replica(2, "t").log.producers.size).toBeLessThan(1.4 * LIMIT);
});

test("recent producers are all loaded, even far above the limit", async () => {
  const { cluster, write, jobs, log } = await start();
  await jobs(LIMIT);
  await crash(cluster, 0.25);
  expect(log().producers.size).toBe(LIMIT);
  expect(await write(10_000, { baseSequence: 1 })).toBe("NONE");
});
