// @tier release
import { expect, test } from "vitest";
import { compactedReplicas } from "../test/support/simulated/compacted-replicas.ts";

const manyKeys = (count) => Array.from({ length: count }, (_, index) => `key-${index}=${"v".repeat(300)}`);

test("an aborted record stays hidden on a replica that missed its marker", async () => {
  const s = await compactedReplicas();
  const producer = await s.producer();
  await producer.write("bob=aborted");
  await s.inSync();
  await s.stop(2);
  await s.cluster.ready();
  await producer.abort();
  const marker = s.cluster.leader("t").log.endOffset - 1;
  await producer.commit("carol=committed");
  await s.compactAway(marker);
  await s.brokers.start(2);
  await s.inSync();
  expect([await s.served(), s.copies()]).toEqual([["alice=here", "carol=committed"], 1]);
});

test("a follower that keeps running is copied each time that it was cut off for too long", async () => {
  const s = await compactedReplicas();
  for (const copies of [1, 2]) {
    s.world.net.isolate(s.brokers.node(2));
    await s.cluster.until(() => s.cluster.replica(1, "t").inSync.length === 1);
    await s.deleteAlice();
    s.world.net.heal();
    await s.inSync();
    expect([await s.served(), s.copies()]).toEqual([[], copies]);
    await s.put("alice=again");
    await s.inSync();
  }
});

test.each([
  ["before it reaches the gap", (log) => log.endOffset > 3],
  ["once it is marked", (log) => log.damage !== undefined],
  ["while its segments are swapped", (log) => (log.damage?.holes.length ?? 0) > 0],
  ["after the copy", (log, s) => s.copies() > 0 && s.said("Repaired a damaged replica", 2).length > 0],
])("a key stays deleted if the returning replica is killed %s", async (_, isTime) => {
  const s = await compactedReplicas(1000, ["replica.fetch.max.bytes=400"]);
  await s.stop(2);
  const keys = manyKeys(10);
  await s.put(...keys);
  await s.deleteAlice();
  await s.brokers.start(2);
  await s.cluster.until(() => {
    const log = s.cluster.replica(2, "t")?.log;
    return log !== undefined && isTime(log, s);
  });
  s.brokers.kill(2);
  await s.brokers.start(2);
  await s.inSync();
  expect(await s.served()).toEqual(keys);
});

test("a replica whose disk cannot hold its log twice is copied too", async () => {
  const s = await compactedReplicas(1000, ["odradek.disk.reserve.bytes=0"]);
  await s.setConfig("segment.bytes", "500000");
  const keys = Array.from({ length: 8 }, (_, index) => `key-${index}=${"v".repeat(300_000)}`);
  await s.put(...keys);
  await s.inSync();
  await s.stop(2);
  await s.setConfig("segment.bytes", "1000");
  await s.setConfig("min.cleanable.dirty.ratio", "0");
  await s.deleteAlice();
  s.brokers.node(2).disk.leaveFree("/kafka", 1_500_000);
  await s.brokers.start(2);
  await s.inSync();
  const keyOf = (text) => text.split("=")[0];
  expect([(await s.served()).map(keyOf), s.copies()]).toEqual([keys.map(keyOf), 1]);
  expect(s.said("Keeping a damaged replica's segments", 2)).toEqual([]);
});

test("a stale replica whose leader stops during the copy waits for it", async () => {
  const s = await compactedReplicas();
  await s.stop(2);
  await s.deleteAlice();
  await s.brokers.start(2);
  await s.cluster.until(() => s.copies() > 0);
  s.brokers.kill(1);
  await s.world.run({ forMs: 30_000 });
  await s.brokers.start(1);
  await s.inSync();
  expect([await s.served(), s.copies()]).toEqual([[], 1]);
});

test("a cluster that was stopped as a whole copies nothing", async () => {
  const s = await compactedReplicas();
  await s.deleteAlice();
  await s.stop(2);
  await s.put("bob=late");
  await s.stop(1);
  await s.world.run({ forMs: 60_000 });
  for (const id of [1, 2]) await s.brokers.start(id);
  await s.inSync();
  expect([await s.served(), s.copies()]).toEqual([["bob=late"], 0]);
});

test("a long absence copies nothing if the leader has removed nothing that the replica lacks", async () => {
  const s = await compactedReplicas(0);
  for (const writes of [[], manyKeys(10)]) {
    await s.stop(2);
    await s.put(...writes);
    await s.world.run({ forMs: 10_000 });
    await s.brokers.start(2);
    await s.inSync();
  }
  expect(s.copies()).toBe(0);
});

test("a short absence copies nothing, although the leader has compacted meanwhile", async () => {
  const s = await compactedReplicas(86_400_000);
  await s.stop(2);
  await s.put("bob=old", "bob=new");
  await s.compactAway(1);
  await s.brokers.start(2);
  await s.inSync();
  expect([await s.served(), s.copies()]).toEqual([["alice=here", "bob=new"], 0]);
});

test.each([
  ["that returns is copied once", 1, (s) => s.stop(2)],
  ["that is new is not copied again", 0, (s) => s.stop(2).then(() => s.brokers.replace(2))],
])("with delete.retention.ms=0 and many gaps, a replica %s", async (_, copies, leave) => {
  const s = await compactedReplicas(0, ["replica.fetch.max.bytes=400"]);
  await leave(s);
  const keys = manyKeys(10);
  for (const key of keys) await s.put("busy=1", key);
  await s.deleteAlice();
  await s.brokers.start(2);
  await s.inSync();
  expect([await s.served(), s.copies()]).toEqual([keys, copies]);
});
