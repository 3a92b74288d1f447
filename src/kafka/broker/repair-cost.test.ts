// @tier release
import { expect, test } from "vitest";
import { shortOrFull } from "../../../test/support/harness/iterations.ts";
import { damagedCluster } from "../../../test/support/simulated/damaged-cluster.ts";

const REPAIRED = "Repaired a damaged replica";
const SEGMENT_BYTES = 1000;

/** Two producers' transactions overlap and span segments. Each round has 10 offsets, and an abort marker at its fifth. */
async function filled(count, rounds, settings = []) {
  const c = await damagedCluster(count, {}, settings);
  const [x, y] = [await c.producer("x"), await c.producer("y")];
  for (let n = 0; n < rounds; n++) {
    await x.write(`x${n}`);
    await y.write(`y${n}`);
    await x.abort("a", "b");
    await y[n % 2 === 0 ? "abort" : "commit"](`c${n}`, `d${n}`, `e${n}`, `f${n}`);
  }
  const log = (id) => c.cluster.replica(id, "t").log;
  for (const id of c.brokers.ids)
    await c.world.settle(
      log(id)
        .flush()
        .then(() => log(id).pruneSnapshots()),
    );
  await c.world.run({ forMs: 1500 });
  /** All that a log derives from its batches. */
  const derived = async (id) => ({
    aborted: await c.world.settle(log(id).readAbortedTransactions(0, Infinity)),
    producers: [...log(id).producers.values()].map((one) => [
      one.producerId,
      one.lastSequence,
      one.currentTxnFirstOffset,
    ]),
    epochs: log(id).epochs.filter(({ startOffset }) => startOffset < log(id).endOffset),
  });
  const bytesRead = () => c.said(REPAIRED).map((line) => Number(/bytesRead: (\d+)/.exec(line)[1]));
  return { ...c, log, derived, bytesRead, before: await derived(1), committed: await c.cluster.read("t") };
}

test.each([8, 80])(
  "a copy reads a few segments of a log of %i rounds, and changes no derived state",
  async (rounds) => {
    const c = await filled(2, rounds);
    // A record, an abort marker, a leader epoch, and the oldest segment.
    for (const [offset, byte] of [[5 * rounds], [5 * rounds + 4], [5 * rounds + 1, 15], [1]]) {
      c.flip(2, offset, byte);
      await c.settle();
      expect([c.stored(2).equals(c.stored(1)), await c.derived(2)]).toEqual([true, c.before]);
    }
    expect(c.bytesRead()).toHaveLength(4);
    expect(Math.max(...c.bytesRead())).toBeLessThan(7 * SEGMENT_BYTES);
  },
);

test.each([8, 80])("a replica of %i rounds reads a few segments to get a missing one back", async (rounds) => {
  const c = await filled(2, rounds);
  const removals = [
    () => c.whileStopped([2], () => c.remove(2, rounds / 4)),
    async () => {
      c.brokers.kill(2);
      c.remove(2, 1);
      await c.brokers.start(2);
    },
    async () => c.remove(2, 3),
  ];
  for (const remove of removals) {
    await remove();
    await c.settle();
    expect([c.stored(2).equals(c.stored(1)), await c.derived(2)]).toEqual([true, c.before]);
  }
  expect(Math.max(...c.bytesRead())).toBeLessThan(7 * SEGMENT_BYTES);
});

test.each([".snapshot", ".txnindex"])(
  "a repair rebuilds each %s that was derived while a segment was missing",
  async (suffix) => {
    const c = await filled(2, 20);
    await c.whileStopped([2], () => {
      c.remove(2, 3);
      for (const name of c.names(2))
        if (name.endsWith(suffix)) c.brokers.node(2).disk.files.remove(`/kafka/t-0/${name}`);
    });
    await c.settle();
    expect([c.stored(2).equals(c.stored(1)), await c.derived(2)]).toEqual([true, c.before]);
    expect(c.bytesRead()[0]).toBeGreaterThan(c.stored(1).length);
  },
);

test.each([
  ["keeps its minimum ISR", "1", true],
  ["falls below its minimum ISR", "2", false],
])("a repair whose partition %s (%s) stays throttled: %s", async (_, inSyncMin, isThrottled) => {
  const c = await filled(2, 20, ["odradek.repair.io.max.bytes.per.second=1024"]);
  await c.whileStopped([2], () => {
    for (let count = 0; count < 8; count++) c.remove(2, 2);
  });
  await c.cluster.until(() => c.cluster.replica(2, "t")?.log.damage !== undefined);
  await c.world.run({ forMs: 2000 });
  expect([c.said("Found damage in a log").length, c.said(REPAIRED)]).toEqual([1, []]);
  await c.setConfig("min.insync.replicas", inSyncMin);
  await c.world.run({ forMs: 5000 });
  expect(c.said(REPAIRED)).toHaveLength(isThrottled ? 0 : 1);
});

test.each([8, 80])("the only replica of %i rounds reads a few segments to give up a record", async (rounds) => {
  const c = await filled(1, rounds);
  c.flip(1, 35);
  await c.settle();
  expect([await c.cluster.read("t"), await c.derived(1)]).toEqual([
    c.committed.filter((one) => one !== "c3"),
    c.before,
  ]);
  expect(c.bytesRead()[0]).toBeLessThan(10 * SEGMENT_BYTES);
});

test.each([
  ["a marker before it", 34, 21],
  ["the next batch after it", 48, 40],
  ["a later leader epoch", 62, 14],
])("damage to %s that nothing has found yet spoils no repair", async (_, offset, byte) => {
  const c = await filled(2, 10);
  c.flip(2, 40);
  c.flip(2, offset, byte);
  c.log(2).onCorrupt(c.log(2).segments.findLast(({ baseOffset }) => baseOffset <= 40).baseOffset);
  await c.cluster.until(() => c.said(REPAIRED).length > 0);
  expect(await c.derived(2)).toEqual(c.before);
  await c.settle();
  expect([c.stored(2).equals(c.stored(1)), await c.derived(2)]).toEqual([true, c.before]);
});

test("corrupt bytes that hide a cleaner's gap make a repair read on to the end of the log", async () => {
  const c = await filled(2, 20);
  const { path, at, bytes } = c.batches(2).find(({ offset }) => offset === 17);
  await c.whileStopped([2], () => {
    const { disk } = c.brokers.node(2);
    const rest = Buffer.from(disk.peek(path).subarray(at + bytes.length));
    disk.files.file(path).content.resize(at);
    disk.files.file(path).content.write(rest, at);
    disk.files.remove("/kafka/t-0/odradek-segments");
    c.flip(2, 16);
  });
  await c.settle();
  expect(c.stored(2).equals(c.stored(1))).toBe(true);
  expect(c.bytesRead()[0]).toBeGreaterThan(c.stored(1).length);
});

test("a repair rebuilds an epoch history that the repaired segment contradicts", async () => {
  const c = await filled(2, 8);
  c.log(2).assignEpoch(7, 41);
  c.flip(2, 40);
  await c.settle();
  expect([c.stored(2).equals(c.stored(1)), await c.derived(2)]).toEqual([true, c.before]);
});

test.each([
  ["corrupt", "kill"],
  ["corrupt", "powerLoss"],
  ["missing", "powerLoss"],
])("a repair of a %s segment survives a %s at any disk operation", async (harm, crash) => {
  const c = await filled(2, 6);
  const node = c.brokers.node(2);
  for (let operations = 0, left = -1; left < 0; operations += shortOrFull(11, 1)) {
    await c.world.settle(c.log(2).pruneSnapshots());
    if (harm === "missing") await c.whileStopped([2], () => c.remove(2, 1));
    left = operations;
    node.disk.inject = ({ path, operation }) => {
      if (!path.includes("/t-0") || ["read", "stat", "open", "list"].includes(operation) || left-- !== 0)
        return undefined;
      node[crash]();
      return "ESHUTDOWN";
    };
    let wasDamaged = false;
    const isRepaired = () => {
      const replica = c.cluster.replica(2, "t");
      wasDamaged ||= replica?.log.damage !== undefined;
      return wasDamaged && replica.isRunning;
    };
    if (harm === "corrupt") c.flip(2, 24);
    await c.cluster.until(() => left < 0 || isRepaired());
    node.disk.inject = undefined;
    if (left < 0) {
      c.brokers.kill(2);
      await c.brokers.start(2);
    }
    await c.settle();
    expect([operations, c.stored(2).equals(c.stored(1)), await c.derived(2)]).toEqual([operations, true, c.before]);
  }
});

test.each([3, -1])("a leader serves while the damaged index of segment %i is rebuilt", async (index) => {
  const c = await damagedCluster(2, { "index.interval.bytes": "1" });
  await (await c.producer()).commit(...Array.from({ length: 58 }, (_, n) => `k${n}`));
  const { disk } = c.brokers.node(1);
  const path = c.segments(1).at(index).replace(".log", ".index");
  let intact;
  await c.whileStopped([2, 1], () => {
    intact = Buffer.from(disk.peek(path));
    disk.corrupt(path, 7);
  });
  await c.settle();
  expect([c.said("Rebuilt the damaged indexes").length, c.said(REPAIRED), c.cluster.leaderId("t")]).toEqual([1, [], 1]);
  expect(disk.peek(path)).toEqual(intact);
});

test.each([40, 400])("a copy of the first abort after %i records reads a few segments", async (count) => {
  const c = await damagedCluster(2);
  const producer = await c.producer();
  const values = (length) => Array.from({ length }, (_, n) => `k${n}`);
  await producer.commit(...values(count));
  await producer.abort(...values(15));
  await producer.commit(...values(60));
  const log = () => c.cluster.replica(2, "t").log;
  await c.world.settle(log().flush());
  await c.world.settle(log().pruneSnapshots());
  const aborted = () => c.world.settle(log().readAbortedTransactions(0, Infinity));
  const before = await aborted();
  c.flip(2, before[0].lastOffset);
  await c.settle();
  expect([c.stored(2).equals(c.stored(1)), await aborted()]).toEqual([true, before]);
  expect(Number(/bytesRead: (\d+)/.exec(c.said(REPAIRED).join())[1])).toBeLessThan(7 * SEGMENT_BYTES);
});
