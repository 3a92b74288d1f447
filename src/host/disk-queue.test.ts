import { expect, test } from "vitest";
import { DiskLane, LANE_MAX } from "./disk-lane.ts";
import { DiskQueue, GIVE_WAY_MS_MAX } from "./disk-queue.ts";
import { DiskWatch } from "./disk-watch.ts";
import { Loan } from "./loan.ts";
import { RateLimiter } from "./rate-limiter.ts";
import { World } from "./sim/world.ts";
import { Sleeper } from "./wait.ts";

const MIB = 1024 * 1024;

function setUp({ directories = ["/a"], isLoopIdle = false, ...options } = {}) {
  const world = new World({ seed: "1", disk: { poolSize: 4, spikesPerMille: 0, ...options } });
  const node = world.addNode("a");
  const watch = new DiskWatch(node.host.clock, { slowMs: 2000, stalledMs: 5000, holdMs: 12_000 });
  const host = isLoopIdle ? { ...node.host, threads: { ...node.host.threads, loopMs: () => 0 } } : node.host;
  const { disk } = new DiskQueue(host, directories, watch);
  for (const path of directories) disk.makeDirectorySync(path);
  let names = 0;
  /** A new file, with so many recent bytes. */
  const open = (bytes = 0, directory = "/a") => {
    const file = disk.openSync(`${directory}/${names++}`, "write");
    if (bytes > 0) file.writeSync([Buffer.alloc(bytes, 1)], 0);
    return file;
  };
  const start = (count, task) => {
    const work = { left: count };
    for (let index = 0; index < count; index++) void task().then(() => work.left--);
    return work;
  };
  const replay = (count, into = Buffer.alloc(MIB)) => start(count, () => open().read(into, 0));
  const append = async () => {
    const file = open();
    await world.settle(file.write([Buffer.alloc(10)], 0).then(() => file.sync()));
  };
  const paceAfter = async (ms) => {
    for (let left = ms; left > 0; left -= 500) {
      await world.run({ forMs: 500 });
      watch.advance(500);
    }
    return watch.advance(0);
  };
  return { world, node, disk, open, start, replay, append, paceAfter };
}

test.each([4, 8])("of %i threads, slow reads leave one for appends and syncs", async (poolSize) => {
  const { world, node, replay, append } = setUp({ poolSize, readBytesPerSecond: 10 * MIB });
  for (const reads = replay(64); reads.left > 0; await world.run({ forMs: 100 })) await append();
  expect(node.disk.poolWaits).toEqual({ read: 0, write: 0, sync: 0 });
});

test.each([
  ["a busy broker, one append waits for a bounded part of them", false, 1],
  ["any other broker, no append waits", true, 0],
])("when quick reads turn slow on %s", async (_, isLoopIdle, waits) => {
  const { world, node, replay, append } = setUp({ isLoopIdle });
  await world.run({ forMs: 100 });
  const reads = replay(500);
  await world.run({ until: () => reads.left < 100, withinMs: 1000 });
  node.disk.options.readBytesPerSecond = 10 * MIB;
  await world.run({ forMs: 10 });
  const { left } = reads;
  await append();
  expect(left - reads.left).toBeLessThanOrEqual(LANE_MAX.bytes / MIB);
  for (; reads.left > 0; await world.run({ forMs: 100 })) await append();
  expect(node.disk.poolWaits).toMatchObject({ write: waits, sync: 0 });
});

test("recent bytes are read at once, and old ones soon, however long the turns are", async () => {
  const { world, node, open, start, replay } = setUp({ poolSize: 8, latencyMs: [1, 1] });
  const recent = start(64, () => open(1).read(Buffer.alloc(1), 0));
  expect(node.disk.works.size).toBe(64);
  await world.run({ until: () => recent.left === 0, withinMs: 1000 });
  replay(500, Buffer.alloc(1));
  const started = [];
  for (let turn = 0; turn < 3; turn++) {
    started.push(node.disk.works.size);
    node.pause();
    await world.run({ forMs: 300 });
    node.resume();
    await world.run({ forMs: 0.5 });
  }
  expect(started).toEqual([4, 8, 16]);
});

test("a read of recent bytes overtakes a replay", async () => {
  const { world, open, replay } = setUp({ readBytesPerSecond: 10 * MIB });
  const reads = replay(64);
  await world.settle(open(1).read(Buffer.alloc(1), 0));
  expect(reads.left).toBeGreaterThanOrEqual(62);
});

test.each([
  [200, 1],
  [4, 50],
])("%i reads of %i MiB do not make the disk slow, but its freezing does", async (count, mib) => {
  const { node, replay, paceAfter } = setUp({ readBytesPerSecond: 10 * MIB });
  replay(count, Buffer.alloc(mib * MIB));
  expect(await paceAfter(15_000)).toBe("ok");
  node.disk.hang();
  expect(await paceAfter(5000)).toBe("stalled");
});

test("a large read ends where the file does", async () => {
  const { world, open } = setUp();
  const into = Buffer.alloc(9 * MIB);
  expect(await world.settle(open(5 * MIB).read(into, 1))).toBe(5 * MIB - 1);
  expect(into.indexOf(0)).toBe(5 * MIB - 1);
});

test("a frozen directory holds up no reads of another", async () => {
  const { world, node, open, start, replay } = setUp({ directories: ["/a", "/b"] });
  node.disk.hang({ under: "/a", blocks: false });
  const [frozen, healthy] = [replay(64), start(64, () => open(0, "/b").read(Buffer.alloc(1), 0))];
  await world.run({ forMs: 1000 });
  expect([frozen.left, healthy.left]).toEqual([64, 0]);
});

test("long syncs and large removals take one thread each, and a close waits for its file's sync", async () => {
  const { world, node, disk, open, start } = setUp();
  node.disk.hang({ of: ["sync", "write"], ms: 1000, blocks: false });
  const syncs = start(4, () => {
    const file = open(17 * MIB);
    return Promise.all([file.sync(), file.close()]);
  });
  const removals = start(4, () => disk.background.remove("/a/old", 1024 * MIB, () => disk.remove("/a/old")));
  await world.run({ forMs: 500 });
  expect(node.disk.works.size).toBe(2);
  await world.run({ forMs: 4000 });
  expect([syncs.left, removals.left]).toEqual([0, 0]);
});

test("background work shares its rate evenly, and slows down but goes on while clients keep the disk busy", async () => {
  const { world, node, disk, replay } = setUp({ readBytesPerSecond: 10 * MIB });
  const limiter = new RateLimiter(node.host, () => 40);
  const steps = [0, 0];
  const work = async (index) => {
    for (const sleeper = new Sleeper(node.host.timers); ; steps[index]++) {
      await limiter.take(1, sleeper);
      await disk.background.giveWay("/a/log");
    }
  };
  void Promise.all([work(0), work(1)]);
  await world.run({ forMs: 2010 });
  expect(steps).toEqual([40, 40]);
  replay(64);
  await world.run({ forMs: 1000 });
  steps.fill(0);
  await world.run({ forMs: 10 * GIVE_WAY_MS_MAX });
  expect(Math.min(...steps)).toBeGreaterThanOrEqual(8);
  expect(Math.max(...steps)).toBeLessThanOrEqual(10);
});

test("small old reads overtake a replay, but cannot stop it", async () => {
  const { world, replay } = setUp({ readBytesPerSecond: 10 * MIB });
  const [large, few, many] = [replay(64), replay(10, Buffer.alloc(4096)), replay(640, Buffer.alloc(4096))];
  await world.run({ until: () => few.left === 0, withinMs: 10_000 });
  expect(large.left).toBe(62);
  await world.run({ until: () => many.left === 0, withinMs: 10_000 });
  expect(large.left).toBe(52);
});

test("operations that were slow together halve a lane only once", async () => {
  const { world, node } = setUp();
  const lane = new DiskLane(node.host, 1, "quick");
  const ends = [];
  const run = () => lane.run(1, () => new Promise((end) => ends.push(end)));
  const slow = Array.from({ length: 64 }, run);
  await world.run({ forMs: 100 });
  for (const end of ends.splice(0)) end();
  await world.settle(Promise.all(slow));
  for (let count = 0; count < 64; count++) void run();
  expect(ends).toHaveLength(32);
});

test("writeback on a stalled disk takes one thread, and the watch does not time it", async () => {
  const { world, node, open, start, paceAfter } = setUp();
  node.disk.hang({ of: ["sync"] });
  const file = open(MIB);
  const calls = start(10, () => file.startWriteback(0, MIB));
  await world.settle(file.write([Buffer.alloc(10)], MIB));
  expect([await paceAfter(10_000), calls.left]).toEqual(["ok", 10]);
  expect(node.disk.poolWaits).toEqual({ read: 0, write: 0, sync: 0 });
  node.disk.thaw();
  await world.run({ until: () => calls.left === 0, withinMs: 1000 });
});

test("a send that hangs stalls the disk and slows background work, but holds up no read", async () => {
  const { world, node, disk, open, replay, paceAfter } = setUp();
  const [hung, slow] = [new Loan(), new Loan()];
  for (const loan of [hung, hung, slow]) open().lend(loan);
  const reads = replay(8);
  expect([await paceAfter(10_000), reads.left]).toEqual(["stalled", 0]);
  slow.end();
  await world.run({ forMs: 1 });
  const beganMs = node.host.clock.monotonicMs();
  await world.settle(disk.background.giveWay("/a/0"));
  expect(node.host.clock.monotonicMs() - beganMs).toBeGreaterThanOrEqual(GIVE_WAY_MS_MAX);
  hung.end();
  expect(await paceAfter(30_000)).toBe("ok");
});
