import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { World } from "../../../host/sim/world.ts";
import { defaultLogConfig } from "../log-config.ts";
import { OffsetIndex, fitsSegment } from "./offset-index.ts";
import { Segment } from "../segments/segment.ts";
import { testContext } from "../testing.ts";
import { TimeIndex } from "./time-index.ts";
import { TxnIndex } from "./txn-index.ts";

const empty = Buffer.alloc(0);
/** The bytes that the index file would contain. */
const stored = ({ table }: { table: { tail: Buffer; sizeBytes: number } }): Buffer =>
  Buffer.from(table.tail.subarray(0, table.sizeBytes));

describe("offset index", () => {
  test("finds the greatest entry not above the offset", async () => {
    const steps = fc.array(
      fc.record({ offset: fc.integer({ min: 1, max: 50 }), position: fc.integer({ min: 1, max: 1000 }) }),
      { maxLength: 100 },
    );
    await fc.assert(
      fc.property(steps, fc.nat(6000), async (deltas, target) => {
        const index = new OffsetIndex(100, 8 * 1000, empty);
        const entries: { offset: number; position: number }[] = [];
        let [offset, position] = [100, 0];
        for (const delta of deltas) {
          offset += delta.offset;
          position += delta.position;
          index.append(offset, position);
          entries.push({ offset, position });
        }
        expect(await index.positionFor(target)).toBe(
          entries.findLast((entry) => entry.offset <= target)?.position ?? 0,
        );
        expect(index.lastOffset).toBe(entries.at(-1)?.offset ?? 100);
        const cut = new OffsetIndex(100, 8 * 1000, stored(index));
        cut.truncateTo(await cut.planCut(target));
        expect(cut.table.count).toBe(entries.filter((entry) => entry.offset < target).length);
      }),
    );
  });

  test("knows the base offsets of the batches that it has indexed, but not of loaded ones", async () => {
    const old = new OffsetIndex(100, 800, empty);
    for (const step of [1, 2]) old.append(100 + 10 * step, step, 95 + 10 * step);
    const index = new OffsetIndex(100, 800, stored(old));
    const bases = () =>
      Promise.all([1, 2, 3, 4].map(async (position) => (await index.lastEntryWithin(Infinity, position))?.batchBase));
    index.append(130, 3, 125);
    index.append(140, 4, 135);
    expect(await bases()).toEqual([undefined, undefined, 125, 135]);
    index.truncateTo(await index.planCut(135));
    index.append(142, 4, 137);
    expect(await bases()).toEqual([undefined, undefined, 125, 137]);
    index.truncateTo(await index.planCut(115));
    index.append(121, 2, 116);
    expect(await bases()).toEqual([undefined, 116, 116, 116]);
    // A message of an old format has no base offset.
    index.append(131, 3);
    index.append(141, 4, 136);
    expect(await bases()).toEqual([undefined, undefined, undefined, 136]);
  });

  test("entries are int32 pairs, relative to the base", () => {
    const index = new OffsetIndex(1000, 80, empty);
    index.append(1005, 4711);
    index.append(1000 + 0x7fff_ffff, 4712);
    expect(stored(index).toString("hex")).toBe("00000005000012677fffffff00001268");
    expect([
      fitsSegment(1000, 999),
      fitsSegment(1000, 1000 + 0x7fff_ffff),
      fitsSegment(1000, 1001 + 0x7fff_ffff),
    ]).toEqual([false, true, false]);
  });

  test("is full at its size limit rounded down to whole entries, and rejects non-increasing offsets", () => {
    const index = new OffsetIndex(0, 23, empty);
    index.append(1, 10);
    expect(index.isFull).toBe(false);
    expect(() => index.append(1, 20)).toThrow("not above");
    index.append(2, 20);
    expect(index.isFull).toBe(true);
    expect(() => index.append(3, 30)).toThrow("full");
  });

  test("ignores the trailing zeros of an untrimmed file", () => {
    const index = new OffsetIndex(0, 800, empty);
    index.append(3, 100);
    index.append(9, 200);
    const loaded = new OffsetIndex(0, 800, Buffer.concat([stored(index), Buffer.alloc(784)]));
    expect([loaded.table.count, loaded.lastOffset, loaded.untrimmed]).toEqual([2, 9, true]);
    expect(new OffsetIndex(0, 800, stored(index)).untrimmed).toBe(false);
    expect(new OffsetIndex(0, 800, Buffer.alloc(800)).table.count).toBe(0);
  });
});

describe("time index", () => {
  test("finds the offset of the greatest timestamp not above the target", async () => {
    const index = new TimeIndex(100, 1200, empty);
    index.append(1000, 110);
    index.append(2000, 120);
    const offsetFor = async (timestamp: number) => (await index.entryFor(timestamp))?.offset ?? index.baseOffset;
    expect(await Promise.all([999, 1000, 1999, 2000, 9999].map(offsetFor))).toEqual([100, 110, 110, 120, 120]);
    expect(stored(index).toString("hex")).toBe("00000000000003e80000000a00000000000007d000000014");
  });

  test("ignores non-increasing timestamps, and reserves the last slot for closing", async () => {
    const index = new TimeIndex(0, 36, empty);
    index.append(-1, 0);
    expect(index.table.count).toBe(0);
    index.append(10, 1);
    index.append(10, 2);
    index.append(5, 3);
    expect([index.table.count, index.lastOffset, index.isFull]).toEqual([1, 1, false]);
    index.append(20, 4);
    expect(index.isFull).toBe(true);
    expect(() => index.append(30, 5)).toThrow("full");
    index.append(30, 5, true);
    expect(index.lastTimestamp).toBe(30);
    index.truncateTo(await index.planCut(4));
    expect(index.lastTimestamp).toBe(10);
  });

  test("ignores the trailing zeros of an untrimmed file, but keeps an entry with timestamp 0", () => {
    const index = new TimeIndex(0, 120, empty);
    index.append(0, 0);
    index.append(7, 1);
    expect(new TimeIndex(0, 120, Buffer.concat([stored(index), Buffer.alloc(96)])).table.count).toBe(2);
    expect(new TimeIndex(0, 120, Buffer.alloc(120)).table.count).toBe(0);
    expect(new TimeIndex(0, 120, Buffer.alloc(12)).table.count).toBe(1);
  });
});

describe("transaction index", () => {
  const txns = [
    { producerId: 1, firstOffset: 0, lastOffset: 10, lastStableOffset: 11 },
    { producerId: 2, firstOffset: 5, lastOffset: 20, lastStableOffset: 12 },
    { producerId: 1, firstOffset: 12, lastOffset: 30, lastStableOffset: 31 },
  ];
  const index = (): TxnIndex => {
    const built = new TxnIndex(empty);
    for (const txn of txns) built.append(txn);
    return built;
  };
  const collect = async (from: number, to: number) => {
    const found: typeof txns = [];
    const done = await index().collect(from, to, found);
    return { found: found.map((txn) => txn.lastOffset), done };
  };

  test("finds transactions that overlap a range, and reports when later segments need no search", async () => {
    expect(await collect(0, 3)).toEqual({ found: [10], done: true });
    expect(await collect(0, 11)).toEqual({ found: [10], done: true });
    expect(await collect(11, 12)).toEqual({ found: [20], done: true });
    expect(await collect(11, 40)).toEqual({ found: [20, 30], done: false });
    expect(await collect(31, 40)).toEqual({ found: [], done: false });
  });

  test("entries are 34 bytes, and are read back", () => {
    const bytes = stored(index());
    expect(bytes.subarray(0, 34).toString("hex")).toBe(
      "000000000000000000010000000000000000000000000000000a000000000000000b",
    );
    expect(new TxnIndex(bytes).table.entry(1)).toEqual(txns[1]);
  });

  test("truncation drops transactions whose markers were removed", async () => {
    const cut = index();
    cut.truncateTo(await cut.planCut(20));
    expect(cut.table.count).toBe(1);
  });

  test("reports an entry with another version or from before the segment", () => {
    expect(new TxnIndex(stored(index())).problem(0)).toBeUndefined();
    expect(new TxnIndex(stored(index())).problem(11)).toMatch("ends at 10");
    const bytes = stored(index());
    bytes.writeInt16BE(1, 34);
    expect(new TxnIndex(bytes).problem(0)).toMatch("version");
  });
});

test("a table tracks its unpersisted entries across appends, truncations and writes", async () => {
  const { table } = new OffsetIndex(0, 8000, empty);
  const index = new OffsetIndex(0, 8000, empty);
  expect(table.unpersistedBytes).toBe(0);
  index.append(1, 1);
  index.append(2, 2);
  index.table.markPersisted();
  index.append(3, 3);
  expect([index.table.persistedBytes, index.table.unpersisted().toString("hex")]).toEqual([16, "0000000300000003"]);
  index.truncateTo(await index.planCut(2));
  expect([index.table.persistedBytes, index.table.unpersistedBytes]).toEqual([8, 0]);
});

test("a segment finds all entries of untrimmed index files, but not the 10 MB of trailing zeros", async () => {
  const world = new World({ seed: 1 });
  const { host } = world.addNode("broker");
  const { disk } = host;
  const { cache } = testContext(host);
  const config = defaultLogConfig;
  const write = (kind: string, content: Buffer, size: number): void => {
    const file = disk.openSync(`/t-0/00000000000000000000.${kind}`, "truncate");
    file.writeSync([content], 0);
    file.truncateSync(size);
    file.closeSync();
  };
  disk.makeDirectorySync("/t-0");
  write("log", empty, 0);
  for (const count of [0, 1, 2, 340, 341, 342, 343, 511, 512, 513, 1024, 5000]) {
    const [offsets, times] = [
      new OffsetIndex(0, config.segmentIndexBytes, empty),
      new TimeIndex(0, config.segmentIndexBytes, empty),
    ];
    for (let entry = 1; entry <= count; entry++) {
      offsets.append(entry * 256, entry * 256);
      times.append(entry * 256, entry * 256);
    }
    for (const trimmed of [true, false]) {
      write("index", stored(offsets), trimmed ? offsets.table.sizeBytes : offsets.maxBytes);
      write("timeindex", stored(times), trimmed ? times.table.sizeBytes : times.maxBytes);
      const segment = new Segment({
        disk,
        cache,
        directory: { path: "/t-0" },
        baseOffset: 0,
        config,
        sizeBytes: 0,
        createdMs: 0,
        rollJitterMs: 0,
      });
      await world.settle(
        segment.use(async () => {
          for (const [loaded, written] of [
            [segment.offsetIndex, offsets],
            [segment.timeIndex, times],
          ] as const) {
            const entries: unknown[] = [];
            while (entries.length < loaded.table.count)
              entries.push(...(await loaded.table.entriesFrom(entries.length)));
            expect(entries).toEqual(Array.from({ length: count }, (_, slot) => written.table.entry(slot)));
            expect(loaded.untrimmed).toBe(!trimmed);
            expect(loaded.table.tail.length).toBeLessThanOrEqual(4096);
          }
        }),
      );
      await world.settle(segment.close());
    }
  }
});
