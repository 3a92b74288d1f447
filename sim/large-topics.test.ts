// @tier release
import { beforeAll, expect, test } from "vitest";
import { browseRecords, type RecordQuery } from "../src/console/views/records.ts";
import { moveToLogDirs } from "../src/kafka/client/admin/log-dirs.ts";
import { alterReassignments } from "../src/kafka/client/admin/reassignments.ts";
import { buildProduce, readProduce } from "../src/kafka/client/producer/produce-request.ts";
import { readBrokerConfig } from "../src/kafka/config/broker-config.ts";
import { produce } from "../src/kafka/protocol/messages/produce.ts";
import { buildBatch } from "../src/kafka/records/build.ts";
import { readBrokerDisks } from "../src/disaster-recovery/recover/broker-disks.ts";
import { diskUse, type DiskUse } from "../test/support/simulated/disk-use.ts";
import { OffsetsSite } from "./keep-offsets/site.ts";

/** Counts what operations on a topic cost at two sizes, ten times apart. */

const BATCH_BYTES = 16_000;
const SEGMENT_BYTES = 2 ** 20;
const AT = { topic: "large", partition: 0 };

async function countUses(batches: number) {
  const site = new OffsetsSite(2, 1, {}, ["odradek.scrubber.enable=false", "replica.fetch.max.bytes=1048576"]);
  const { world, cluster } = site;
  const uses: Record<string, DiskUse> = {};
  const count = async (name: string, task: () => Promise<unknown>) => {
    uses[name] = await diskUse(site.nodes, /large/, task);
  };
  const until = (isDone: () => boolean) => world.run({ until: isDone, withinMs: 120_000 });
  const replicaOn = (id: number) => cluster.running(id)?.partitions.find(({ log }) => log.topic === AT.topic);
  const [first, second] = cluster.brokers.map((node) => readBrokerConfig(cluster.brokerProperties(node), "f").config);

  await site.start();
  const configs = new Map(Object.entries({ "segment.bytes": String(SEGMENT_BYTES), "retention.ms": "-1" }));
  await world.settle(site.admin.cluster.createTopic({ name: AT.topic, assignment: [[first.brokerId]], configs }));
  for (let timestamp = 0; timestamp < batches; timestamp++) {
    const batch = buildBatch([{ key: null, value: Buffer.alloc(BATCH_BYTES, "x"), timestamp }]);
    const request = () => buildProduce(AT.topic, [[0, batch]], { acks: -1, timeoutMs: 5000 });
    await world.settle(site.admin.client.sendToLeader(AT, produce, request, (sent) => readProduce(sent)(0).code));
  }
  await site.backUp();
  await site.stop();
  await count("recover", () => world.settle(readBrokerDisks(cluster.brokers[0].start().disk, first)));
  site.crash("kill");
  await site.start();
  await count("a restore", () => site.restore({ topics: [AT.topic], newName: "large-copy" }));
  await site.stop();
  await count("the start after a restore", () => site.start());
  await site.stop();
  await count("a later start", () => site.start());

  const browse = (query: Partial<RecordQuery>) =>
    world.settle(
      browseRecords(site.admin, { ...AT, readCommitted: true, start: { kind: "newest" }, limit: 10, ...query }),
    );
  const search = async (kind: "oldest" | "newest") => {
    for (let rest; rest?.length !== 0;)
      ({ rest } = await browse({ start: { kind }, filter: { text: "absent", field: "key" }, rest }));
  };
  await count("the newest page", () => browse({}));
  await count("the page of a timestamp", () => browse({ start: { kind: "time", time: batches - 100 } }));
  await count("a search forwards", () => search("oldest"));
  await count("a search backwards", () => search("newest"));

  await count("a move between brokers", async () => {
    await world.settle(alterReassignments(site.admin.client, [{ ...AT, replicas: [second.brokerId] }], 5000));
    await until(() => replicaOn(second.brokerId)?.isLeader === true);
  });
  // Empties the cache of the newest batches, and removes the former replica.
  await site.stop();
  await site.start();
  const directory = second.logDirs.find((path) => path !== replicaOn(second.brokerId).log.logDirectory);
  await count("a move between directories", async () => {
    await world.settle(moveToLogDirs(site.admin.client, second.brokerId, [{ ...AT, directory }]));
    await until(() => replicaOn(second.brokerId)?.log.logDirectory === directory);
  });
  const storedBytes = () => cluster.brokers[1].disk.files.bytesUnder(directory);
  const leftBytes = storedBytes() - batches * BATCH_BYTES;
  await count("a deletion", async () => {
    await world.settle(site.admin.cluster.deleteTopics([AT.topic]));
    await until(() => storedBytes() <= leftBytes);
  });
  return { uses, bytes: batches * BATCH_BYTES };
}

let small: Awaited<ReturnType<typeof countUses>>;
let large: typeof small;
beforeAll(async () => {
  [small, large] = [await countUses(200), await countUses(2000)];
}, 300_000);

test.each(["recover", "a later start", "the newest page", "the page of a timestamp", "a deletion"])(
  "%s reads no more records of a larger topic",
  (name) => {
    expect(large.uses[name].readBytes).toBeLessThanOrEqual(1.5 * small.uses[name].readBytes);
    expect(large.uses[name].operations).toBeLessThan(10 * small.uses[name].operations);
  },
);

// The restore has written these small segments at nearly the same time, so their ages do not rule out an overlap.
test("the start after a restore reads only the end of each segment", () => {
  const segments = (2 * large.bytes) / SEGMENT_BYTES;
  expect(large.uses["the start after a restore"].readBytes).toBeLessThan(segments * BATCH_BYTES);
});

test.each([
  ["a restore", 2.1],
  ["a search forwards", 1.1],
  // Its windows overlap, and one that crosses the end of these small segments is fetched again.
  ["a search backwards", 2.5],
  ["a move between brokers", 1.1],
  ["a move between directories", 1.1],
])("%s reads each byte at most %d times, in few operations for each segment", (name, times) => {
  expect(large.uses[name].readBytes).toBeGreaterThan(large.bytes);
  expect(large.uses[name].readBytes).toBeLessThan(times * large.bytes);
  expect(large.uses[name].operations).toBeLessThan((50 * large.bytes) / SEGMENT_BYTES);
});
