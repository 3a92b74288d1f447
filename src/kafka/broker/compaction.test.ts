import { expect, test } from "vitest";
import { parseExposition, sampleOf } from "../../../test/support/monitoring/exposition.ts";
import { produceBatch } from "../../../test/support/requests/produce-batch.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { must } from "../../lib/assert.ts";
import { renderMetrics } from "../../lib/metrics.ts";
import { ClusterAdmin, type ConfigResource } from "../client/admin/cluster-admin.ts";
import { storedRecords } from "../log/cleaner/testing.ts";
import { ErrorCode } from "../protocol/error-codes.ts";

const TOPIC = { type: "topic", name: "t" } as const;
const DEFAULTS = { type: "broker", name: "" } as const;
const FIRST_SEGMENT = "/kafka/t-0/00000000000000000000.log";

/** A partition on every broker, with 21 batches in segments of 4. Batch n has the keys `own-n` and `shared`. */
async function scene(brokers: number, settings: readonly string[] = []) {
  const cluster = await SimulatedBrokers.start(brokers, ["log.cleaner.backoff.ms=500", ...settings]);
  const { world } = cluster;
  const admin = new ClusterAdmin(cluster.client());
  const configs = new Map([["segment.bytes", "700"]]);
  await world.settle(admin.createTopic({ name: "t", partitions: 1, replicationFactor: brokers, configs }));
  const partition = (id: number) => cluster.broker(id).partitions.find(({ topic }) => topic === "t");
  const leaderId = () => cluster.ids.find((id) => partition(id)?.isLeader === true);
  const until = (condition: () => boolean) => world.run({ until: condition, withinMs: 60_000 });
  await until(() => leaderId() !== undefined);
  const leader = await world.settle(cluster.connect(must(leaderId(), "a leader")));
  const produce = (...keys: readonly (string | null)[]): Promise<number> => {
    const value = Buffer.alloc(40);
    const records = keys.map((key) => ({ key: key === null ? null : Buffer.from(key), value, timestamp: 1e13 }));
    return world.settle(produceBatch(leader, "t", records));
  };
  for (let batch = 0; batch < 21; batch++) await produce(`own-${batch}`, "shared");
  const log = (id = 1) => must(partition(id), "the partition").log;
  return {
    cluster,
    until,
    produce,
    set: async (resource: ConfigResource, name: string, value: string): Promise<void> => {
      const outcome = await world.settle(admin.alterConfigs(resource, [{ kind: "set", name, value }]));
      expect(outcome).toMatchObject({ code: 0 });
      await world.run({ forMs: 200 });
    },
    /** As a consumer reads them, so from the tail cache where it has them. */
    keys: async (id = 1): Promise<(string | null)[]> => {
      const { endOffset } = log(id);
      const chunks: Buffer[] = [];
      for (let offset = 0; offset < endOffset;) {
        const limits = { offset, maxBytes: 1e6, maxOffset: endOffset, minOneMessage: true };
        const read = await world.settle(log(id).read(limits));
        if (read.kind === "refused") throw new Error(read.message);
        chunks.push(...read.chunks);
        offset = read.nextOffset;
      }
      return (await storedRecords(Buffer.concat(chunks), log(id))).map(({ key }) => key);
    },
    said: (text: string, id = 1): boolean => cluster.node(id).log.lines().join("\n").includes(text),
    metric: (name: string) => sampleOf(parseExposition([...renderMetrics(cluster.broker(1).families)].join("")), name),
  };
}

const COMPACTED = [...Array.from({ length: 20 }, (_, batch) => `own-${batch}`), "shared", "own-20", "shared"];

test("the policy and the cleaner's limits can be changed at run time, and metrics show the cleaner's work", async () => {
  const { cluster, set, until, said, keys, produce, metric } = await scene(1);
  await set(DEFAULTS, "log.cleaner.io.max.bytes.per.second", "1");
  await set(DEFAULTS, "log.cleaner.dedupe.buffer.size", String(2 * 1024 * 1024));
  await set(DEFAULTS, "log.cleaner.io.buffer.load.factor", "0.0001");
  await set(DEFAULTS, "log.cleaner.min.cleanable.ratio", "0");
  await set(DEFAULTS, "log.cleanup.policy", "compact");
  expect(await produce("a", null)).toBe(ErrorCode.INVALID_RECORD);
  await cluster.world.run({ forMs: 3000 });
  expect([said("Compacted log"), metric("kafka_log_logcleanermanager_max_dirty_percent")]).toEqual([false, 100]);
  expect(metric("kafka_log_logcleanermanager_time_since_last_run_ms")).toBeGreaterThan(2000);
  await set(DEFAULTS, "log.cleaner.io.max.bytes.per.second", "1e9");
  await cluster.world.run({ forMs: 3000 });
  await until(() => said("endOffset: 40"));
  expect(await keys()).toEqual(COMPACTED);
  // The map held eight keys.
  expect(said("firstDirty: 0, endOffset: 14")).toBe(true);
  expect(metric("kafka_log_logcleanermanager_max_dirty_percent")).toBe(0);
  expect(metric("kafka_log_logcleaner_cleaner_recopy_percent")).toSatisfy((percent) => percent > 50 && percent < 100);
  expect(metric("kafka_utils_throttler_cleaner_io_count")).toBeGreaterThan(5 * 700);
  expect(metric('kafka_log_logcleanermanager_uncleanable_partitions_count{logDirectory="/kafka"}')).toBe(0);
  await set(TOPIC, "cleanup.policy", "delete");
  expect(await produce("a", null)).toBe(ErrorCode.NONE);
});

test("the gaps of a log that is no longer compacted are not taken for damage after a crash", async () => {
  const { cluster, set, produce, said, keys } = await scene(1);
  for (let batch = 0; batch < 20; batch++) await produce("shared");
  await set(TOPIC, "cleanup.policy", "compact,delete");
  await cluster.world.run({ forMs: 2000 });
  await set(TOPIC, "cleanup.policy", "delete");
  const before = await keys();
  expect(before.length).toBeLessThan(30);
  cluster.kill(1);
  await cluster.start(1);
  await cluster.world.run({ forMs: 2000 });
  expect([said("Found damage"), await keys()]).toEqual([false, before]);
});

test("a corrupt batch that the cleaner finds is repaired from another replica, and then compacted", async () => {
  const { cluster, set, until, said, keys } = await scene(2);
  const { disk, host } = cluster.node(2);
  const file = host.disk.openSync(FIRST_SEGMENT, "write");
  file.writeSync([Buffer.of((disk.peek(FIRST_SEGMENT)?.[250] ?? 0) ^ 1)], 250);
  file.closeSync();
  await set(TOPIC, "cleanup.policy", "compact");
  await until(() => said("Compacted log", 2));
  expect([said("has a wrong checksum", 2), said("Found damage", 2)]).toEqual([true, true]);
  expect(await keys(2)).toEqual(COMPACTED);
});
