import { expect, test } from "vitest";
import { diskUse } from "../../../../test/support/simulated/disk-use.ts";
import { must } from "../../../lib/assert.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import type { LogConfig } from "../log-config.ts";
import { SegmentScrub } from "../scrubber/segment-scrub.ts";
import { LogFixture } from "../testing.ts";

const FIRST = "00000000000000000000";
const BLOCK = 4096;
const ONE_BATCH = { maxBytes: 1 };

/** Appends aborted transactions of one record. Every batch is indexed, and its timestamp is 1000 plus its offset. */
function abort(fixture: LogFixture, count: number, producerId = 1, bytes = 10) {
  for (let baseSequence = 0; baseSequence < count; baseSequence++) {
    const timestamp = 1000 + fixture.log.endOffset;
    fixture.append({ transactional: true, producerId, producerEpoch: 0, baseSequence, timestamp, bytes });
    const marker = { committed: false, coordinatorEpoch: 0, timestamp: timestamp + 1 };
    fixture.appendBytes(buildEndTxnMarker(producerId, 0, marker), 0, "coordinator");
    fixture.log.setHighWatermark(fixture.log.endOffset);
  }
  return fixture.settle(fixture.log.flush());
}

async function filled(count: number, cacheBytesMax = 1e6, config: Partial<LogConfig> = {}) {
  const fixture = new LogFixture(
    { indexIntervalBytes: 1, segmentIndexBytes: 200_000, ...config },
    { tailBytesMax: 0, cacheBytesMax },
  );
  await abort(fixture, count);
  return fixture;
}

async function restart(fixture: LogFixture, clean = true) {
  const recoveryPoint = clean ? fixture.log.endOffset : 0;
  await fixture.settle(fixture.log.close());
  await fixture.reopen({ clean, recoveryPoint });
}

async function indexBytesRead(fixture: LogFixture, task: () => Promise<unknown>) {
  const { disk } = fixture.context;
  const open = disk.open.bind(disk);
  let bytes = 0;
  disk.open = async (path, mode) => {
    const file = await open(path, mode);
    const read = file.read.bind(file);
    if (path.endsWith("index"))
      file.read = (into, position) => {
        bytes += into.length;
        return read(into, position);
      };
    return file;
  };
  await task();
  disk.open = open;
  return bytes;
}

const firstOf = ({ log }: LogFixture) => must(log.segments[0], "a segment");
const aborted = (fixture: LogFixture, from: number, to: number) =>
  fixture.settle(fixture.log.readAbortedTransactions(from, to));

async function expectFound(fixture: LogFixture, offset: number, producerId = 1) {
  expect(await fixture.read(offset, ONE_BATCH)).toEqual([[offset, offset]]);
  expect(await fixture.settle(fixture.log.offsetForTimestamp(1000 + offset))).toMatchObject({ offset });
  expect(await aborted(fixture, offset, offset + 1)).toMatchObject([{ producerId, firstOffset: offset }]);
}

function scrub(fixture: LogFixture, from = 0) {
  const context = {
    ...fixture.context,
    buffer: Buffer.alloc(0),
    isCurrent: () => true,
    pace: async () => {},
    onRewritten() {},
  };
  return fixture.settle(new SegmentScrub(context, fixture.log, firstOf(fixture)).run(from, async () => {}));
}

function damage(fixture: LogFixture, kind: string, change: (bytes: Buffer) => unknown) {
  const bytes = Buffer.from(fixture.content(`${FIRST}.${kind}`));
  change(bytes);
  fixture.write(`${FIRST}.${kind}`, bytes);
  const reported: number[] = [];
  fixture.log.onCorrupt = (base) => void reported.push(base);
  return reported;
}

test.each([300, 3000])("memory and reads stay within a few blocks with %i aborted transactions", async (count) => {
  const fixture = await filled(count, 8 * BLOCK);
  for (const step of [async () => {}, () => restart(fixture, false), () => restart(fixture)]) {
    await step();
    expect(firstOf(fixture).weightBytes + firstOf(fixture).txns.table.tail.length).toBeLessThanOrEqual(7 * BLOCK);
    expect(await indexBytesRead(fixture, () => expectFound(fixture, 2 * count - 2))).toBe(0);
    const coldBytes = await indexBytesRead(fixture, () => expectFound(fixture, 100));
    expect(coldBytes).toBeGreaterThan(0);
    expect(coldBytes).toBeLessThanOrEqual(21 * BLOCK);
    expect(await aborted(fixture, 0, 2 * count)).toHaveLength(count);
    expect(fixture.context.cache.blocks.bytes).toBeLessThanOrEqual(4 * BLOCK);
  }
  expect([await scrub(fixture), await scrub(fixture, 301)]).toEqual([{ kind: "intact" }, { kind: "intact" }]);
});

test.each([300, 3000])(
  "passing a closed segment costs a block, and reading on none, with %i transactions",
  async (count) => {
    const fixture = await filled(count, 0, { segmentBytes: 70 * count });
    await restart(fixture);
    expect(fixture.log.segments).toHaveLength(3);
    const search = () => fixture.settle(fixture.log.offsetForTimestamp(1e9));
    expect(await indexBytesRead(fixture, search)).toBeLessThanOrEqual(2 * BLOCK);
    await fixture.read(10, ONE_BATCH);
    // This takes the first segment's place in the cache.
    await fixture.read(count, ONE_BATCH);
    expect(await indexBytesRead(fixture, () => fixture.read(11, ONE_BATCH))).toBe(0);
  },
);

test.each([0, 240, 342, 514])("a truncation to %i, before the tails, leaves no stale block", async (offset) => {
  const fixture = await filled(800);
  await expectFound(fixture, offset + 20);
  await fixture.settle(fixture.log.truncateTo(offset));
  await abort(fixture, 800, 2, 17);
  await expectFound(fixture, offset + 20, 2);
  expect(await aborted(fixture, 0, Infinity)).toHaveLength(offset / 2 + 800);
  expect(await scrub(fixture)).toEqual({ kind: "intact" });
});

test("the base offsets of older batches come from the cache, and none is stale after a truncation", async () => {
  const fixture = await filled(800);
  const baseAt = async (offset: number) =>
    (await fixture.settle(firstOf(fixture).offsetIndex.lastEntryWithin(offset, Infinity)))?.batchBase;
  for (const offset of [1, 256, 257, 700, 1599]) expect(await baseAt(offset)).toBe(offset);
  await fixture.settle(fixture.log.truncateTo(200));
  for (let batch = 0; batch < 1200; batch++) fixture.append({ count: 2 });
  await fixture.settle(fixture.log.flush());
  expect([await baseAt(211), await baseAt(701), await baseAt(2599)]).toEqual([undefined, 700, 2598]);
});

test("a damaged entry gets no base offset, so that a fetch checks it against the batch", async () => {
  const fixture = await filled(800);
  damage(fixture, "index", (bytes) => {
    bytes[99 * 8 + 7] ^= 1;
    bytes.writeInt32BE(200, 200 * 8);
  });
  for (const offset of [100, 200]) {
    const entry = await fixture.settle(firstOf(fixture).offsetIndex.lastEntryWithin(offset, Infinity));
    expect(entry).toMatchObject({ offset, batchBase: undefined });
  }
});

test("a search follows a rename of its file, and starts over after a truncation", async () => {
  const fixture = await filled(800, 0);
  const segment = firstOf(fixture);
  const index = segment.offsetIndex;
  const position = await fixture.settle(index.positionFor(100));
  const cut = await fixture.settle(index.planCut(101));
  const renamed = index.positionFor(100);
  segment.markDeleted();
  fixture.write(`${FIRST}.index`, Buffer.alloc(3 * BLOCK, 1));
  expect(await fixture.settle(renamed)).toBe(position);
  const truncated = index.positionFor(400);
  index.truncateTo(cut);
  expect(await fixture.settle(truncated)).toBe(position);
});

test("a transaction index that changes on the disk is reported, and not served", async () => {
  const fixture = await filled(400);
  const reported = damage(fixture, "txnindex", (bytes) => (bytes[9] ^= 2));
  expect(await aborted(fixture, 0, 1)).toMatchObject({ kind: "refused" });
  expect(reported).toEqual([0]);
  expect(await scrub(fixture)).toMatchObject({ kind: "damaged" });
  expect(fixture.context.ioErrors).toEqual([]);
});

test.each(["index", "timeindex"])("a log serves without its .%s until the scrubber finds that", async (kind) => {
  const fixture = await filled(800);
  fixture.context.disk.removeSync(`${fixture.directory}/${FIRST}.${kind}`);
  await expectFound(fixture, 100);
  expect(await scrub(fixture)).toMatchObject({ kind: "damaged" });
});

test.each(["a later batch", "beyond the file"])("an offset entry that points to %s skips no record", async (where) => {
  const fixture = await filled(800);
  const reported = damage(fixture, "index", (bytes) =>
    bytes.writeInt32BE(where === "a later batch" ? bytes.readInt32BE(200 * 8 + 4) : 2 ** 30, 99 * 8 + 4),
  );
  await expectFound(fixture, 100);
  expect(reported).toEqual([0]);
  expect(await fixture.settle(fixture.log.offsetForTimestamp(1101))).toMatchObject({ offset: 101 });
  await fixture.settle(fixture.log.truncateTo(100));
  expect(await scrub(fixture)).toEqual({ kind: "intact" });
});

test.each([1, 10])("a rebuild of the indexes reads one segment of %i, while appends go on", async (segments) => {
  const fixture = await filled(600 * segments, 0, { segmentBytes: 100_000 });
  damage(fixture, "index", (bytes) => (bytes[99 * 8 + 7] ^= 1));
  damage(fixture, "timeindex", (bytes) => (bytes[99 * 12 + 7] ^= 64));
  const reported: unknown[] = [];
  fixture.log.onCorrupt = (...report) => void reported.push(report);
  await expectFound(fixture, 100);
  expect(reported).toEqual([[0, "index"]]);
  let bytesRead = 0;
  const pace = async (bytes: number) => void ((bytesRead += bytes), fixture.append());
  expect(await fixture.settle(fixture.log.rebuildIndexes(0, pace))).toBe("rebuilt");
  expect([bytesRead, await scrub(fixture)]).toEqual([firstOf(fixture).sizeBytes, { kind: "intact" }]);
  await expectFound(fixture, 100);
});

test.each(["log", "txnindex"])("a rebuild of the indexes leaves a damaged .%s to a repair", async (kind) => {
  const fixture = await filled(400);
  damage(fixture, kind, (bytes) => (bytes[40] ^= 1));
  expect(await fixture.settle(fixture.log.rebuildIndexes(0, async () => {}))).toBe("needsRepair");
});

test("a truncation voids a rebuild of the indexes", async () => {
  const fixture = await filled(400);
  const pace = async () => void (await fixture.log.truncateTo(100));
  expect(await fixture.settle(fixture.log.rebuildIndexes(0, pace))).toBe("changed");
  expect([await scrub(fixture), fixture.context.ioErrors]).toEqual([{ kind: "intact" }, []]);
});

test("a truncation rebuilds a damaged transaction index", async () => {
  const fixture = await filled(400);
  const kept = Buffer.from(fixture.content(`${FIRST}.txnindex`).subarray(0, 50 * 34));
  const reported = damage(fixture, "txnindex", (bytes) => (bytes[9] ^= 2));
  await fixture.settle(fixture.log.truncateTo(100));
  expect([fixture.content(`${FIRST}.txnindex`), reported, fixture.context.ioErrors]).toEqual([kept, [], []]);
  await abort(fixture, 400, 2);
  expect(await aborted(fixture, 0, Infinity)).toHaveLength(450);
});

test("a truncation reports a corrupt batch from which it has rebuilt the producer state", async () => {
  const fixture = await filled(100);
  const reported = damage(fixture, "log", (bytes) => (bytes[50] ^= 2));
  await fixture.settle(fixture.log.truncateTo(100));
  expect(reported).toEqual([0]);
});

test("a damaged time entry misleads neither a search nor a truncation", async () => {
  const fixture = await filled(800);
  damage(fixture, "timeindex", (bytes) => {
    bytes.writeInt32BE(700, 99 * 12 + 8);
    bytes.writeInt32BE(9999, 198 * 12 + 4);
  });
  for (const offset of [100, 101])
    expect(await fixture.settle(fixture.log.offsetForTimestamp(1000 + offset))).toMatchObject({ offset });
  await fixture.settle(fixture.log.truncateTo(200));
  expect([firstOf(fixture).maxTimestamp, await scrub(fixture)]).toEqual([1199, { kind: "intact" }]);
});

test.each([
  ["an early timestamp", 8, 5],
  ["an offset beyond the log", 4, 9999],
])("a start rebuilds an active time index that ends with %s", async (_, fromEnd, value) => {
  const fixture = await filled(50);
  await fixture.settle(fixture.log.close());
  damage(fixture, "timeindex", (bytes) => bytes.writeInt32BE(value, bytes.length - fromEnd));
  await fixture.reopen({ clean: true, recoveryPoint: 100 });
  await expectFound(fixture, 98);
  expect(await scrub(fixture)).toEqual({ kind: "intact" });
});

test("a start reads only the end of a large transaction index, and a search checks the rest", async () => {
  const fixture = await filled(3000);
  damage(fixture, "txnindex", (bytes) => bytes.fill(0, 0, 512));
  await fixture.settle(fixture.log.close());
  const reopen = () => fixture.reopen({ clean: true, recoveryPoint: 6000 });
  expect(await indexBytesRead(fixture, reopen)).toBeLessThanOrEqual(3 * BLOCK);
  await expectFound(fixture, 3000);
  expect(await aborted(fixture, 0, 1)).toMatchObject({ kind: "refused" });
});

test("a full disk leaves the damaged indexes and the log as they are", async () => {
  const fixture = await filled(600, 0, { segmentBytes: 60_000 });
  const names = [...fixture.files().keys()];
  fixture.node.disk.inject = ({ path, operation }) =>
    path.endsWith("index.tmp") && operation === "write" ? "ENOSPC" : undefined;
  expect(await fixture.settle(fixture.log.rebuildIndexes(0, async () => {}))).toBe("diskFull");
  expect([[...fixture.files().keys()], fixture.context.ioErrors]).toEqual([names, []]);
  await expectFound(fixture, 100);
});

test.each([50, 500])("a search by time skips the %i batches of the timestamp before", async (count) => {
  const fixture = new LogFixture({ indexIntervalBytes: 1, segmentIndexBytes: 200_000 }, { tailBytesMax: 0 });
  for (let at = 0; at < count + 5; at++) fixture.append({ timestamp: at < count ? 1000 : 2000, bytes: 4000 });
  await fixture.settle(fixture.log.flush());
  const { readBytes } = await diskUse([fixture.node], /\.log$/, async () => {
    expect(await fixture.settle(fixture.log.offsetForTimestamp(2000))).toMatchObject({ offset: count });
  });
  expect(readBytes).toBeLessThan(50_000);
});

test.each(["index", "timeindex"])(
  "a segment that has lost its .%s before its first read is served and reported",
  async (kind) => {
    const fixture = await filled(600, 0, { segmentBytes: 30_000 });
    await fixture.settle(fixture.log.close());
    await fixture.reopen({ clean: true, recoveryPoint: 1200 });
    fixture.context.disk.removeSync(`${fixture.directory}/${FIRST}.${kind}`);
    const reported: unknown[] = [];
    fixture.log.onCorrupt = (...report) => void reported.push(report);
    await expectFound(fixture, 100);
    expect([reported, (await scrub(fixture)).kind, fixture.context.ioErrors]).toEqual([[[0, "index"]], "damaged", []]);
    await fixture.settle(fixture.log.rebuildIndexes(0, async () => {}));
    expect(await scrub(fixture)).toEqual({ kind: "intact" });
  },
);

test("a start rebuilds an active index whose last entry is beyond the log's end", async () => {
  const fixture = await filled(50);
  await fixture.settle(fixture.log.close());
  damage(fixture, "index", (bytes) => (bytes[bytes.length - 6] ^= 1));
  await fixture.reopen({ clean: true, recoveryPoint: 100 });
  await abort(fixture, 5, 2);
  expect([fixture.log.endOffset, await scrub(fixture)]).toEqual([110, { kind: "intact" }]);
});

test("active indexes are written in whole pages, so that the kernel need not read one first", async () => {
  const fixture = await filled(0);
  const { disk } = fixture.context;
  const openSync = disk.openSync.bind(disk);
  const writes: { position: number; bytes: number }[] = [];
  disk.openSync = (path, mode) => {
    const file = openSync(path, mode);
    const writeSync = file.writeSync.bind(file);
    if (/\.(time)?index$/.test(path))
      file.writeSync = (chunks, position) => {
        writes.push({ position, bytes: Buffer.concat(chunks).length });
        writeSync(chunks, position);
      };
    return file;
  };
  await restart(fixture);
  await abort(fixture, 2000);
  expect(writes.length).toBeGreaterThan(100);
  expect(writes.filter(({ position, bytes }) => position % BLOCK !== 0 || bytes % BLOCK !== 0)).toEqual([]);
  await restart(fixture);
  expect(fixture.content(`${FIRST}.timeindex`)).toHaveLength(12 * 3999);
  for (const offset of [0, 682, 1366, 3998]) await expectFound(fixture, offset);
});

test("loading removes the indexes that a crash has left half written", async () => {
  const fixture = await filled(3);
  for (const kind of ["index", "timeindex", "txnindex"]) fixture.write(`${FIRST}.${kind}.tmp`, Buffer.alloc(5));
  await restart(fixture, false);
  expect([...fixture.files().keys()].filter((name) => name.endsWith(".tmp"))).toEqual([]);
  await expectFound(fixture, 4);
});
