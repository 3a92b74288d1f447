import { expect, test } from "vitest";
import { World } from "../../../host/sim/world.ts";
import { defaultLogConfig, type LogConfig } from "../log-config.ts";
import type { PartitionLog } from "../log.ts";
import { LogManager } from "../manager/log-manager.ts";
import { logManagerDefaults } from "../manager/options.ts";
import { testBatch, type TestBatch } from "../testing.ts";
import type { ScrubberConfig } from "./scrubber.ts";

const FIRST = "/d/t-0/00000000000000000000";
const KIB = 1024;

/** A log manager on a simulated machine. It records the scrubber's reads and what it reports, and repairs nothing. */
async function machine(scrubber: Partial<ScrubberConfig> = {}, config: Partial<LogConfig> = {}, seed = 1) {
  const world = new World({ seed });
  const node = world.addNode("broker");
  const reads: { path: string; bytes: number; atMs: number }[] = [];
  const reported: string[] = [];
  const hooks: { onRead?: (path: string, into: Buffer, position: number) => void } = {};
  const watch = (log: PartitionLog) => void (log.onCorrupt = (base) => void reported.push(`${log.name}@${base}`));
  const open = async () => {
    const { host } = node;
    const readUncached = host.disk.readUncached.bind(host.disk);
    host.disk.readUncached = async (path, into, position) => {
      reads.push({ path, bytes: into.length, atMs: host.clock.wallMs() });
      const count = await readUncached(path, into, position);
      hooks.onRead?.(path, into, position);
      return count;
    };
    const manager = await world.settle(
      LogManager.open({
        ...logManagerDefaults,
        host,
        directories: ["/d"],
        failed: new Map(),
        producerExpirationMs: Infinity,
        configOf: () => ({
          ...defaultLogConfig,
          retentionMs: -1,
          segmentBytes: 1000,
          indexIntervalBytes: 100,
          ...config,
        }),
        scrubber: { periodMs: 20_000, bytesPerSecond: 1e9, ...scrubber },
        onDirectoryFailed: (_, error) => expect.unreachable(error.message),
      }),
    );
    for (const log of manager.logs) watch(log);
    return manager;
  };
  const append = (log: PartitionLog, count: number, batch: TestBatch = {}) => {
    for (let index = 0; index < count; index++) {
      const bytes = testBatch({ bytes: 100, timestamp: 1000 + log.endOffset, ...batch });
      log.appendAsLeader(bytes, { leaderEpoch: 0, origin: "client" }, () => undefined);
    }
  };
  const self = {
    world,
    node,
    reads,
    reported,
    hooks,
    append,
    manager: await open(),
    fill: async (topic: string, count: number, batch?: TestBatch) => {
      const log = await world.settle(self.manager.getOrCreate(topic, 0));
      watch(log);
      append(log, count, batch);
      await world.settle(log.flush());
      return log;
    },
    restart: async (whileDown = () => {}, isClean = true) => {
      if (isClean) await world.settle(self.manager.close());
      whileDown();
      node.kill();
      node.start();
      self.manager = await open();
      self.manager.maintenance.start();
    },
    scrubber: () => self.manager.maintenance.scrubber!,
    passes: (count: number) => world.run({ until: () => self.scrubber().counts.passes >= count, withinMs: 600_000 }),
    said: () => node.log.lines().join("\n"),
  };
  return self;
}

test("reads every byte once in each half of the period, spread over that time", async () => {
  const { fill, manager, passes, reads, reported, said } = await machine();
  const logs = [await fill("t", 27), await fill("u", 22)];
  manager.maintenance.start();
  await passes(2);
  const sizes = logs.flatMap(({ segments }) => segments.map(({ sizeBytes }) => sizeBytes));
  expect(reads.map(({ bytes }) => bytes)).toEqual([...sizes, ...sizes]);
  const gaps = reads.slice(1).map(({ atMs }, index) => atMs - reads[index].atMs);
  expect(Math.min(...gaps)).toBeGreaterThan(700);
  expect(Math.abs(reads[sizes.length].atMs - reads[0].atMs - 10_000)).toBeLessThan(200);
  expect([reported, said()]).toEqual([[], expect.not.stringContaining("within its period")]);
});

test("keeps to its budget with batches larger than a read, and warns that the period is too short", async () => {
  const { fill, manager, passes, reads, reported, said } = await machine(
    { periodMs: 2000, bytesPerSecond: 256 * KIB },
    { segmentBytes: 1e7 },
  );
  const log = await fill("t", 3, { bytes: 700 * KIB });
  manager.maintenance.start();
  await passes(1);
  expect([reads.length, reads.reduce((sum, { bytes }) => sum + bytes, 0), reported]).toEqual([9, log.sizeBytes, []]);
  expect(reads[8].atMs - reads[0].atMs).toBeGreaterThan(7900);
  expect(said()).toContain("Scrubber cannot verify the logs within its period");
});

test.each([
  ["a record", ".log", 300],
  ["a length", ".log", 9],
  ["a base offset", ".log", 172 + 7],
  ["a leader epoch", ".log", 172 + 15],
  ["the last base offset", ".log", 4 * 172 + 7],
  ["a position in the offset index", ".index", 7],
  ["an offset in the offset index", ".index", 1],
  ["a timestamp in the time index", ".timeindex", 12 + 5],
  ["the greatest timestamp in the time index", ".timeindex", 3 * 12 + 6],
])("finds damage to %s, and stops asking for repairs that do not help", async (_, suffix, position) => {
  const { fill, restart, passes, node, reported, said, scrubber } = await machine();
  expect((await fill("t", 20)).segments[0].sizeBytes).toBe(5 * 172);
  await restart(() => void node.disk.corrupt(`${FIRST}${suffix}`, position));
  await passes(1);
  expect(reported).toEqual(["t-0@0"]);
  await passes(4);
  expect([reported.length, scrubber().findings.unrepaired.length]).toEqual([2, 1]);
  expect(said()).toContain("Scrubber cannot read or repair a segment");
});

test("finds damage in the active segment, a shortened file and a removed one", async () => {
  const { fill, manager, passes, node, reported } = await machine();
  await fill("t", 12);
  node.host.disk.removeSync(`${FIRST}.log`);
  node.host.disk.openSync("/d/t-0/00000000000000000005.log", "update").truncateSync(172);
  node.disk.corrupt("/d/t-0/00000000000000000010.log", 100);
  manager.maintenance.start();
  await passes(1);
  expect(reported).toEqual(["t-0@0", "t-0@5", "t-0@10"]);
});

test("writes the cached bytes again if only the disk has the damage", async () => {
  const { fill, manager, passes, node, hooks, reported, said } = await machine();
  await fill("t", 10);
  let isRotten = true;
  hooks.onRead = (path, into, position) => void (into[300 - position] ^= Number(isRotten && path === `${FIRST}.log`));
  node.disk.inject = ({ operation, path }) => void (isRotten &&= !(operation === "write" && path === `${FIRST}.log`));
  const before = node.disk.peek(`${FIRST}.log`);
  manager.maintenance.start();
  await passes(1);
  expect([isRotten, reported, node.disk.peek(`${FIRST}.log`)]).toEqual([false, [], before]);
  expect(said()).toContain("rewrote the bytes from the page cache");
});

test("an unreadable segment or checkpoint is reported, and fails no directory", async () => {
  const { fill, manager, passes, node, scrubber, said, reported } = await machine();
  const log = await fill("t", 10);
  node.disk.inject = ({ path }) => (path === `${FIRST}.log` || path.includes("scrubber") ? "EIO" : undefined);
  manager.maintenance.start();
  await passes(1);
  expect([log.isOpen, reported, scrubber().findings.unrepaired]).toMatchObject([true, [], [{ baseOffset: 0 }]]);
  expect(said()).toMatch(/cannot read or repair a segment.*the disk failed/);
  expect(said()).toContain("Failed to save the scrubber's checkpoint");
  node.disk.inject = undefined;
  await passes(2);
  expect(scrubber().findings.unrepaired).toEqual([]);
});

test("a broker that is killed every 15 seconds completes its pass, and does not repeat it early", async () => {
  const cluster = await machine({ periodMs: 600_000 });
  const { segments } = await cluster.fill("t", 30);
  for (let restarts = 0; restarts < 10; restarts++) {
    await cluster.restart(undefined, false);
    await cluster.world.run({ forMs: 15_000 });
  }
  const read = cluster.reads.map(({ path }) => Number(/(\d+)\.log/.exec(path)?.[1]));
  expect(read.slice(0, 5)).toEqual(segments.slice(0, 5).map(({ baseOffset }) => baseOffset));
  expect([read.length <= 6, cluster.scrubber().verifiedSinceMs]).toEqual([true, expect.any(Number)]);

  await cluster.restart(() => void cluster.node.disk.corrupt("/d/scrubber-checkpoint", 0));
  await cluster.world.run({ forMs: 15_000 });
  expect(cluster.reads.slice(read.length).map(({ path }) => path)).toEqual([`${FIRST}.log`]);
});

test.each([
  ["nothing", undefined, []],
  ["the damage at its end", 39 * 50 * KIB + 9000, ["t-0@0"]],
])("a segment that takes longer than the broker stays up is completed, and shows %s", async (_, position, found) => {
  const cluster = await machine({ periodMs: 600_000, bytesPerSecond: 128 * KIB }, { segmentBytes: 1e7 });
  await cluster.fill("t", 40, { bytes: 50 * KIB });
  await cluster.restart(() => void (position !== undefined && cluster.node.disk.corrupt(`${FIRST}.log`, position)));
  let restarts = 0;
  for (; cluster.scrubber().verifiedSinceMs === undefined && restarts < 9; restarts++) {
    await cluster.restart();
    await cluster.world.run({ forMs: 17_000 });
  }
  expect([restarts > 1, restarts < 9, cluster.reported]).toEqual([true, true, found]);
});

test("does not delay a shutdown in the middle of a segment", async () => {
  const { fill, manager, world, reads } = await machine({ bytesPerSecond: KIB }, { segmentBytes: 1e7 });
  await fill("t", 3, { bytes: 200 * KIB });
  manager.maintenance.start();
  await world.run({ until: () => reads.length > 0, withinMs: 60_000 });
  await world.settle(manager.close(), 2000);
  expect(reads).toHaveLength(1);
});

test.each([1, 2, 3])("reports nothing while logs are appended to, truncated and deleted (seed %i)", async (seed) => {
  const config = { segmentBytes: 700 * KIB, retentionBytes: 1500 * KIB, fileDeleteDelayMs: 1 };
  const { fill, append, manager, world, node, reported, scrubber, said } = await machine(
    { periodMs: 100 },
    config,
    seed,
  );
  const { random } = node.host;
  let log = await fill("t", 30, { bytes: 50 * KIB });
  manager.maintenance.start();
  for (let step = 0; step < 150; step++) {
    append(log, 1 + random.below(4), { bytes: random.below(100 * KIB) });
    log.setHighWatermark(log.endOffset);
    await world.run({ forMs: random.below(20) });
    const action = random.below(20);
    if (action < 6) await world.settle(log.truncateTo(Math.max(log.startOffset, log.endOffset - random.below(6))));
    else if (action < 12) await world.settle(log.deleteOldSegments());
    else if (action === 12) await world.settle(log.truncateFullyAndStartAt(log.endOffset + 5));
    else if (action === 13) {
      await world.settle(manager.delete("t", 0));
      log = await fill("t", 10, { bytes: 50 * KIB });
    }
  }
  expect([reported, said()]).toEqual([[], expect.not.stringMatching(/Scrubber (found|cannot read)/)]);
  expect(scrubber().counts.passes).toBeGreaterThan(10);
});
