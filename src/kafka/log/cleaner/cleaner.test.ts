// @tier gate
import { describe, expect, test, vi } from "vitest";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import {
  Codec,
  batchBaseOffset,
  batchIsControl,
  batchLastOffset,
  batchRecordCount,
  wholeBatchSize,
} from "../../records/batch.ts";
import { BatchBuilder } from "../../records/batch-builder.ts";
import { buildBatch } from "../../records/build.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { createLog } from "../create-log.ts";
import { LogCleaner } from "./cleaner.ts";
import { CleanerFixture } from "./testing.ts";

/** [base, last, count] of each batch, plus "c" for a control batch. */
async function batchesOf(fixture: CleanerFixture): Promise<(string | number)[][]> {
  const bytes = await fixture.bytes();
  const found: (string | number)[][] = [];
  for (let at = 0; at < bytes.length;) {
    found.push([
      batchBaseOffset(bytes, at),
      batchLastOffset(bytes, at),
      batchRecordCount(bytes, at),
      ...(batchIsControl(bytes, at) ? ["c"] : []),
    ]);
    at += wholeBatchSize(bytes, at, bytes.length);
  }
  return found;
}

/** Offsets of the stored records with these keys. */
async function offsetsOf(fixture: CleanerFixture, ...keys: readonly string[]): Promise<number[]> {
  return (await fixture.stored()).filter((one) => keys.includes(one.key ?? "null")).map((one) => one.offset);
}

function endTxn(fixture: CleanerFixture, producerId: number, committed: boolean): number {
  return fixture.appendBytes(
    buildEndTxnMarker(producerId, 0, { committed, coordinatorEpoch: 0, timestamp: 1 }),
    0,
    "coordinator",
  );
}

const txn = (producerId: number, baseSequence = 0): object => ({
  producerId,
  producerEpoch: 0,
  baseSequence,
  transactional: true,
});

describe("compaction", () => {
  test("keeps the last record of each key at its offset, and drops records without a key", async () => {
    const fixture = new CleanerFixture();
    for (let round = 0; round < 6; round++) fixture.put([`a=${round}`, `b=${round}`, `only-${round}=x`]);
    fixture.log.appendAsFollower(
      buildBatch([{ key: null, value: Buffer.from("x"), timestamp: 1 }], { baseOffset: fixture.log.endOffset }),
      () => undefined,
    );
    await fixture.roll();
    const before = await fixture.lastValues();
    const written = await fixture.stored();
    expect(await fixture.clean()).toBe(true);
    expect(await fixture.lastValues()).toEqual(before);
    expect([await offsetsOf(fixture, "a"), await offsetsOf(fixture, "b"), await offsetsOf(fixture, "null")]).toEqual([
      [15],
      [16],
      [],
    ]);
    const known = new Map(written.map((one) => [one.offset, one]));
    for (const one of await fixture.stored()) expect(one).toEqual(known.get(one.offset));
  });

  test("keeps the log end offset when whole segments are superseded, and accepts further appends", async () => {
    const fixture = new CleanerFixture();
    for (let round = 0; round < 40; round++) fixture.put([`a=${"x".repeat(100)}`]);
    await fixture.ready();
    const end = fixture.log.endOffset;
    expect(await fixture.clean()).toBe(true);
    expect([fixture.log.startOffset, fixture.log.endOffset, fixture.log.segments[0]?.baseOffset]).toEqual([0, end, 0]);
    expect((await offsetsOf(fixture, "a")).length).toBeLessThan(5);
    fixture.put(["a=last"]);
    expect((await fixture.lastValues()).get("a")).toBe("last");
  });

  test("keeps the log's last batch, empty if necessary, so that readers reach the end offset", async () => {
    const fixture = new CleanerFixture();
    fixture.put(["a=1"]);
    const keyless = buildBatch([{ key: null, value: Buffer.from("x"), timestamp: 1 }], { baseOffset: 1 });
    fixture.log.appendAsFollower(keyless, () => undefined);
    fixture.put([`b=${"x".repeat(450)}`]);
    await fixture.settle(fixture.log.truncateTo(2));
    await fixture.ready();
    expect([await fixture.clean(), await batchesOf(fixture)]).toEqual([
      true,
      [
        [0, 0, 1],
        [1, 1, 0],
      ],
    ]);
  });

  test("keeps the records of a batch in which another broker accepted equal offsets", async () => {
    const fixture = new CleanerFixture();
    const builder = new BatchBuilder(Codec.none);
    for (const [index, delta] of [0, 0, 2].entries()) builder.add(delta, 1, Buffer.from(`k${index}`), Buffer.from("x"));
    fixture.log.appendAsFollower(builder.finish({}), () => undefined);
    await fixture.roll();
    const before = await fixture.stored();
    expect([await fixture.clean(), await fixture.stored()]).toEqual([true, before]);
  });

  test("leaves a segment in place if it would not change, and removes its copy", async () => {
    const fixture = new CleanerFixture({ segmentBytes: 400 });
    fixture.put(["a=1"]);
    await fixture.roll();
    const [first] = fixture.log.segments;
    expect(await fixture.clean()).toBe(true);
    expect(fixture.log.segments[0]).toBe(first);
    expect([...fixture.files().keys()].filter((name) => /\.(cleaned|swap|deleted)$/.test(name))).toEqual([]);
  });

  test("preserves segment modification times, by which Apache Kafka 2.7.1 removes tombstones", async () => {
    const fixture = new CleanerFixture({ segmentBytes: 400 });
    fixture.put(["a=0", "a=1"]);
    await fixture.roll();
    const [first] = fixture.log.segments;
    const modified = await fixture.settle(first?.modifiedMs() ?? Promise.resolve(0));
    await fixture.run(50_000);
    await fixture.clean();
    expect(fixture.log.segments[0]).not.toBe(first);
    expect(await fixture.settle(fixture.log.segments[0]?.modifiedMs() ?? Promise.resolve(1))).toBe(modified);
  });

  test("stops when the key map is full and resumes there in the next pass", async () => {
    const fixture = new CleanerFixture({}, { cleanerConfig: { dedupeBufferBytes: 24 * 10, ioBufferLoadFactor: 0.5 } });
    for (let round = 0; round < 4; round++)
      for (const key of ["a", "b", "c", "d", "e", "f", "g"]) fixture.put([`${key}=${round}`, `${key}${round}=x`]);
    await fixture.roll();
    const before = await fixture.lastValues();
    const ends: (number | undefined)[] = [];
    while (await fixture.clean()) ends.push(fixture.firstDirty);
    expect(ends.length).toBeGreaterThan(2);
    expect(ends).toEqual(ends.toSorted((a, b) => (a ?? 0) - (b ?? 0)));
    expect(ends.at(-1)).toBe(fixture.log.segments.at(-1)?.baseOffset);
    expect(await fixture.lastValues()).toEqual(before);
    expect((await offsetsOf(fixture, "a")).length).toBe(1);
  });
});

describe("the cleaner's limits", () => {
  test("ten times more keys than fit in the key map are compacted, even if one batch has more than fit", async () => {
    const fixture = new CleanerFixture(
      { segmentBytes: 4000 },
      { cleanerConfig: { dedupeBufferBytes: 24 * 40, ioBufferLoadFactor: 0.5 } },
    );
    const keys = Array.from({ length: 200 }, (_, index) => `k${index}`);
    for (const codec of [Codec.none, Codec.lz4, Codec.none]) {
      const texts = keys.map((key) => `${key}=${fixture.log.endOffset}`);
      for (let at = 0; at < texts.length; at += 50) fixture.put(texts.slice(at, at + 50), { codec });
    }
    await fixture.roll();
    let passes = 0;
    for (; await fixture.clean(); passes++) expect(fixture.cleaner.lastPass.mapUtilization).toBeLessThanOrEqual(0.5);
    expect(passes).toBeGreaterThanOrEqual(30);
    expect(await offsetsOf(fixture, ...keys)).toEqual(keys.map((_, index) => 400 + index));
  });

  test.each([Codec.none, Codec.gzip])(
    "batches larger than the I/O buffer are cleaned, with codec %d",
    async (codec) => {
      const fixture = new CleanerFixture({ segmentBytes: 60_000 }, { cleanerConfig: { ioBufferBytes: 0 } });
      const value = (bytes: number): string => fixture.node.host.random.bytes(bytes).toString("hex");
      for (const bytes of [10, 2000, 10, 6000, 600])
        fixture.put([`a=${value(bytes)}`, `only-${fixture.log.endOffset}=${value(bytes)}`], { codec });
      await fixture.roll();
      const before = await fixture.lastValues();
      expect([await fixture.clean(), await offsetsOf(fixture, "a")]).toEqual([true, [8]]);
      expect(await fixture.lastValues()).toEqual(before);
    },
  );

  test.each([
    { count: 10_000, valueBytes: 84, threadJobs: 0 },
    { count: 2000, valueBytes: 700, threadJobs: 3 },
  ])("batches of $count records of $valueBytes bytes take $threadJobs jobs on a thread", async (batches) => {
    const { count, valueBytes, threadJobs } = batches;
    const limits = { segmentBytes: 1_500_000, maxMessageBytes: 1_500_000 };
    const fixture = new CleanerFixture(limits, { cleanerConfig: { dedupeBufferBytes: 4_000_000 } });
    const keyOf = (round: number, index: number): number => (index % 3 === 0 ? index : round * count + index);
    for (const round of [0, 1, 2, 3])
      fixture.put(Array.from({ length: count }, (_, i) => `${keyOf(round, i)}=${`${round}`.repeat(valueBytes)}`));
    fixture.put([`roll=${"r".repeat(900_000)}`]);
    await fixture.ready();
    const before = await fixture.lastValues();
    const jobs = vi.spyOn(fixture.node.host.threads, "run");
    expect(await fixture.clean()).toBe(true);
    expect(jobs).toHaveBeenCalledTimes(threadJobs);
    expect(await fixture.stored()).toHaveLength(before.size);
    expect(await fixture.lastValues()).toEqual(before);
  });

  test("reads and writes keep to the rate limit, and closing the cleaner does not wait for it", async () => {
    const throttled = async (ioBytesPerSecondMax: number): Promise<CleanerFixture> => {
      const fixture = new CleanerFixture({}, { cleanerConfig: { ioBytesPerSecondMax } });
      for (let round = 0; round < 40; round++) fixture.put([`k${round}=${"x".repeat(60)}`]);
      await fixture.ready();
      return fixture;
    };
    const fixture = await throttled(1000);
    const bytes = fixture.log.sizeBytes - (fixture.log.segments.at(-1)?.sizeBytes ?? 0);
    await fixture.clean();
    // Every byte is read twice and written once.
    expect(fixture.cleaner.ioBytes).toBe(3 * bytes);
    expect(fixture.cleaner.lastPass.elapsedMs / (3 * bytes)).toBeCloseTo(1, 0.5);
    const slow = await throttled(1);
    slow.cleaner.start();
    await slow.run(5000);
    let closed = false;
    void slow.cleaner.close().then(() => (closed = true));
    await slow.run(500);
    expect([closed, slow.node.log.lines().at(-1)]).toEqual([true, expect.stringContaining("Aborted log compaction")]);
  });

  test("a large batch is recompressed on a thread, and the walk over its records lets the event loop run", async () => {
    const fixture = new CleanerFixture({ segmentBytes: 200_000 }, { cleanerConfig: { ioBufferBytes: 1_000_000 } });
    const texts = Array.from({ length: 20_000 }, (_, index) => `k${index % 15_000}=${index}`);
    fixture.put(texts, { codec: Codec.gzip });
    await fixture.roll();
    const { clock, timers, threads } = fixture.node.host;
    // Simulated work takes no time, so each reading of this clock stands for a millisecond of it.
    let readings = 0;
    const jobs = vi.spyOn(threads, "run");
    const pauses = vi.spyOn(timers, "soon");
    vi.spyOn(clock, "monotonicMs").mockImplementation(() => readings++);
    expect(await fixture.clean()).toBe(true);
    expect(jobs.mock.calls.map(([, input]) => (input as { name: string }).name)).toContain("retain");
    expect(pauses.mock.calls.length).toBeGreaterThan((2 * texts.length) / 200);
  });
});

describe("the cleanable range", () => {
  async function twoRounds(config: object = {}): Promise<CleanerFixture> {
    const fixture = new CleanerFixture(config);
    for (let round = 0; round < 12; round++) fixture.put([`a=${round}${"x".repeat(60)}`]);
    await fixture.settle(fixture.log.flush());
    return fixture;
  }

  test("excludes the active segment", async () => {
    const fixture = await twoRounds({ segmentBytes: 100_000 });
    fixture.log.setHighWatermark(fixture.log.endOffset);
    expect([await fixture.clean(), (await fixture.stored()).length]).toEqual([false, 12]);
  });

  test("excludes unflushed segments", async () => {
    const fixture = new CleanerFixture();
    fixture.node.disk.options.syncMs = [1e6, 1e6];
    for (let round = 0; round < 12; round++) fixture.put([`a=${round}${"x".repeat(60)}`]);
    fixture.log.setHighWatermark(fixture.log.endOffset);
    expect(fixture.log.recoveryPoint).toBe(0);
    expect(await fixture.clean()).toBe(false);
  });

  test("ends below the high watermark and any open transaction", async () => {
    const fixture = await twoRounds();
    expect(await fixture.clean()).toBe(false);
    const [, second, third] = fixture.log.segments;
    fixture.log.setHighWatermark((third?.baseOffset ?? 0) - 1);
    await fixture.clean();
    expect(fixture.firstDirty).toBe(second?.baseOffset);
    const open = new CleanerFixture();
    open.put(["t=1"], txn(5));
    for (let round = 0; round < 12; round++) open.put([`a=${round}${"x".repeat(60)}`]);
    await open.ready();
    expect(await open.clean()).toBe(false);
    endTxn(open, 5, true);
    await open.ready();
    expect(await open.clean()).toBe(true);
  });

  test("respects min.compaction.lag.ms, and is cleaned after max.compaction.lag.ms regardless of the dirty ratio", async () => {
    const fixture = new CleanerFixture({ minCompactionLagMs: 10_000 });
    const put = (value: number): void =>
      void fixture.appendBytes(
        buildBatch([
          { key: Buffer.from("a"), value: Buffer.alloc(100, value), timestamp: fixture.node.host.clock.wallMs() },
        ]),
        0,
        "coordinator",
      );
    for (let value = 0; value < 12; value++) put(value);
    await fixture.ready();
    expect(await fixture.clean()).toBe(false);
    await fixture.run(11_000);
    expect(await fixture.clean()).toBe(true);
    const late = new CleanerFixture({ minCleanableDirtyRatio: 1, maxCompactionLagMs: 60_000 });
    for (let value = 0; value < 12; value++)
      late.appendBytes(
        buildBatch([{ key: Buffer.from("a"), value: Buffer.alloc(100), timestamp: late.node.host.clock.wallMs() }]),
        0,
        "coordinator",
      );
    await late.ready();
    expect(await late.clean()).toBe(false);
    await late.run(61_000);
    expect(await late.clean()).toBe(true);
    expect(await late.clean()).toBe(false);
  });

  test("is cleaned above min.cleanable.dirty.ratio, from the log start if the checkpoint is out of range", async () => {
    const fixture = await twoRounds({ minCleanableDirtyRatio: 0.6 });
    fixture.log.setHighWatermark(fixture.log.endOffset);
    fixture.firstDirty = fixture.log.segments[1]?.baseOffset;
    fixture.log.config = { ...fixture.log.config, minCleanableDirtyRatio: 0.95 };
    expect(await fixture.clean()).toBe(false);
    fixture.log.config = { ...fixture.log.config, minCleanableDirtyRatio: 0.3 };
    expect(await fixture.clean()).toBe(true);
    fixture.firstDirty = 5000;
    await fixture.clean();
    expect(fixture.firstDirty).toBeLessThan(100);
  });
});

describe("transactions", () => {
  test("an aborted one loses its records first, and its marker and index entry only after the delete horizon", async () => {
    const fixture = new CleanerFixture({ deleteRetentionMs: 0 });
    fixture.put(["base=1"]);
    await fixture.roll();
    await fixture.clean();
    await fixture.run(10);
    fixture.put(["a=kept"]);
    const data = fixture.put(["a=aborted", "b=aborted"], txn(5));
    const marker = endTxn(fixture, 5, false);
    fixture.put(["c=committed"], txn(6));
    const commit = endTxn(fixture, 6, true);
    // Add another batch per producer, so that the earlier ones are not kept as the producer's last.
    fixture.put(["x=1"], txn(5, 2));
    endTxn(fixture, 5, true);
    fixture.put(["y=1"], txn(6, 1));
    endTxn(fixture, 6, true);
    await fixture.roll();
    const before = await fixture.lastValues();
    expect(before.get("a")).toBe("kept");
    const has = async (offset: number): Promise<boolean> =>
      (await batchesOf(fixture)).some(([base = 0, last = 0]) => Number(base) <= offset && offset <= Number(last));
    await fixture.run(10);
    expect(await fixture.clean()).toBe(true);
    expect([
      await has(data),
      await has(marker),
      await has(commit),
      fixture.log.abortedTransactions(0, 1000)?.length,
    ]).toEqual([false, true, true, 1]);
    for (let pass = 0; pass < 3; pass++) {
      await fixture.run(10);
      fixture.put([`z${pass}=1`]);
      await fixture.roll();
      await fixture.clean();
    }
    expect([await has(marker), fixture.log.abortedTransactions(0, 1000)?.length]).toEqual([false, 0]);
    // The commit marker stays because its record does.
    expect(await has(commit)).toBe(true);
    const after = await fixture.lastValues();
    for (const [key, value] of before) expect([key, after.get(key)]).toEqual([key, value]);
  });

  test("each producer's last batch is kept, empty if necessary, so sequence numbers continue after a restart", async () => {
    const fixture = new CleanerFixture();
    fixture.put(["a=1", "b=1"], { producerId: 9, producerEpoch: 2, baseSequence: 0 });
    const last = fixture.put(["a=2", "b=2"], { producerId: 9, producerEpoch: 2, baseSequence: 2 });
    fixture.put(["a=3", "b=3"]);
    await fixture.roll();
    await fixture.clean();
    expect((await batchesOf(fixture)).slice(0, 1)).toEqual([[last, last + 1, 0]]);
    await fixture.settle(fixture.log.close());
    for (const name of fixture.files().keys())
      if (name.endsWith(".snapshot")) fixture.node.host.disk.removeSync(`${fixture.directory}/${name}`);
    await fixture.reopen({ clean: false });
    expect(fixture.log.producers.get(9)).toMatchObject({
      epoch: 2,
      batches: [{ lastSequence: 3, lastOffset: last + 1 }],
    });
    expect(fixture.put(["a=4"], { producerId: 9, producerEpoch: 2, baseSequence: 4 })).toBe(fixture.log.endOffset - 1);
  });

  test("one that ends beyond the mapped range stays aborted", async () => {
    const fixture = new CleanerFixture(
      { segmentBytes: 2000, deleteRetentionMs: 0 },
      { cleanerConfig: { dedupeBufferBytes: 24 * 10, ioBufferLoadFactor: 0.5 } },
    );
    fixture.put(["base=1"]);
    for (const key of ["a", "b", "c", "d", "e", "f", "g", "h"]) fixture.put([`${key}=1`]);
    fixture.put(["a=aborted"], txn(5));
    endTxn(fixture, 5, false);
    fixture.put(["x=1"], txn(5, 1));
    endTxn(fixture, 5, true);
    while (fixture.log.segments.length < 2) fixture.put([`roll-${fixture.log.endOffset}=${"r".repeat(200)}`]);
    await fixture.ready();
    const before = await fixture.lastValues();
    for (let pass = 0; pass < 3; pass++) {
      await fixture.run(10);
      expect(await fixture.clean()).toBe(true);
      expect((await fixture.lastValues()).get("a")).toBe("1");
    }
    expect(await fixture.lastValues()).toEqual(before);
  });
});

describe("an uncleanable log", () => {
  test("with a corrupt batch is reported once, skipped until restart, and stays usable", async () => {
    const fixture = new CleanerFixture();
    for (let round = 0; round < 12; round++) fixture.put([`a=${round}${"x".repeat(60)}`]);
    await fixture.ready();
    const name = "00000000000000000000.log";
    const bytes = Buffer.from(fixture.content(name));
    bytes[100] = (bytes[100] ?? 0) ^ 1;
    fixture.write(name, bytes);
    expect([await fixture.clean(), await fixture.clean()]).toEqual([false, false]);
    expect(fixture.node.log.lines().filter((line) => line.includes("Failed to compact log")).length).toBe(1);
    expect([
      fixture.log.isOpen,
      fixture.firstDirty,
      [...fixture.files().keys()].filter((file) => file.endsWith(".cleaned")),
    ]).toEqual([true, 0, []]);
    fixture.put(["b=1"]);
  });

  test("with a damaged offset, which no checksum covers, is left as it is and reported for repair", async () => {
    for (const [at, bit] of [
      [3, 1],
      [7, 2],
    ] as const) {
      const fixture = new CleanerFixture();
      for (let round = 0; round < 12; round++) fixture.put([`a=${round}${"x".repeat(60)}`]);
      await fixture.ready();
      const reported: number[] = [];
      fixture.log.onCorrupt = (baseOffset) => reported.push(baseOffset);
      const name = "00000000000000000000.log";
      const bytes = Buffer.from(fixture.content(name));
      bytes[at] = (bytes[at] ?? 0) ^ bit;
      fixture.write(name, bytes);
      expect([await fixture.clean(), reported, fixture.content(name).equals(bytes)]).toEqual([false, [0], true]);
    }
  });

  test("does not delay the other logs, and is counted with its dirty bytes", async () => {
    const fixture = new CleanerFixture();
    const { log: broken, logDirectory, node } = fixture;
    const fill = async (): Promise<number> => {
      for (let round = 0; round < 12; round++) fixture.put([`a=${round}${"x".repeat(60)}`]);
      await fixture.ready();
      return fixture.log.sizeBytes - (fixture.log.segments.at(-1)?.sizeBytes ?? 0);
    };
    const dirtyBytes = await fill();
    fixture.write("00000000000000000000.log", Buffer.alloc(broken.segments[0]?.sizeBytes ?? 0, 7));
    const place = { topic: "u", partition: 0, logDirectory, name: "u-0" };
    fixture.log = createLog(fixture.context, { ...place, config: broken.config });
    await fill();
    const checkpoint = new Map<string, number>();
    const cleaner = new LogCleaner({
      host: node.host,
      logs: () => [broken, fixture.log],
      firstDirty: ({ name }) => checkpoint.get(name),
      setFirstDirty: ({ name }, offset) => checkpoint.set(name, offset),
      cleanerConfig: fixture.cleanerConfig,
    });
    cleaner.start();
    await fixture.run(1.9 * fixture.cleanerConfig.backoffMs);
    expect(Object.fromEntries(checkpoint)).toEqual({ "t-0": 0, "u-0": fixture.log.segments.at(-1)?.baseOffset });
    expect(cleaner.uncleanable.map((one) => [one.log.name, one.dirtyBytes])).toEqual([["t-0", dirtyBytes]]);
  });

  test("with a key map that holds no key names the config to raise", async () => {
    const fixture = new CleanerFixture({}, { cleanerConfig: { dedupeBufferBytes: 24 } });
    fixture.put(["a=1", "b=1", "c=1", "d=1", "e=1"]);
    await fixture.roll();
    expect(await fixture.clean()).toBe(false);
    expect(fixture.node.log.lines().join("\n")).toContain("log.cleaner.dedupe.buffer.size");
  });
});

describe("a segment swap", () => {
  async function dirty(config: object = {}): Promise<CleanerFixture> {
    const fixture = new CleanerFixture(
      { segmentBytes: 1000, ...config },
      { cleanerConfig: { ioBufferBytes: 1024 * 1024 } },
    );
    for (let round = 0; round < 36; round++) fixture.put([`k${round % 6}=${round}-${"x".repeat(60)}`]);
    await fixture.ready();
    return fixture;
  }

  test("leaves the same indexes that recovery builds", async () => {
    const fixture = await dirty();
    await fixture.clean();
    await fixture.run(2000);
    await fixture.settle(fixture.log.close());
    const files = new Map([...fixture.files().keys()].map((file) => [file, fixture.content(file)]));
    for (const file of files.keys())
      if (file.endsWith("index")) fixture.node.host.disk.removeSync(`${fixture.directory}/${file}`);
    await fixture.reopen({ clean: true });
    await fixture.settle(fixture.log.close());
    for (const [file, content] of files)
      if (!file.endsWith(".snapshot")) expect([file, fixture.content(file).equals(content)]).toEqual([file, true]);
  });

  test(
    "does not affect reads, timestamp lookups or appends that arrive at any disk operation",
    { timeout: 120_000 },
    async () => {
      for (let n = 1; ; n += shortOrFull(5, 1)) {
        const fixture = await dirty();
        const { calls } = fixture.node.disk;
        const fold = await fixture.lastValues();
        const before = fixture.node.disk.calls;
        expect(before).toBeGreaterThan(calls);
        let triggered = false;
        let read: Promise<unknown> | undefined;
        let time: Promise<unknown> | undefined;
        fixture.node.disk.inject = (call) => {
          if (call.index === before + n) {
            triggered = true;
            fixture.node.host.timers.soon(() => {
              fixture.put(["late=1"]);
              read = fixture.log.read({
                offset: 0,
                maxBytes: 1e6,
                maxOffset: fixture.log.endOffset,
                minOneMessage: true,
              });
              time = fixture.log.offsetForTimestamp(1000);
            });
          }
          return undefined;
        };
        expect(await fixture.clean()).toBe(true);
        fixture.node.disk.inject = undefined;
        if (!triggered) break;
        await fixture.world.run({ until: () => time !== undefined, withinMs: 1000 });
        expect([n, await fixture.settle(read ?? Promise.resolve())]).toMatchObject([n, { kind: "read" }]);
        expect((await fixture.settle(time ?? Promise.resolve())) === undefined).toBe(false);
        await fixture.ready();
        expect(await fixture.lastValues()).toEqual(new Map([...fold, ["late", "1"]]));
        await fixture.run(2000);
        expect([...fixture.files().keys()].filter((file) => /\.(cleaned|swap|deleted)$/.test(file))).toEqual([]);
        await fixture.settle(fixture.log.close());
        expect(fixture.node.resources.files).toEqual([]);
      }
    },
  );

  for (const [what, disturb] of [
    ["truncation", (fixture: CleanerFixture) => fixture.log.truncateTo(20).then(() => undefined)],
    ["full truncation", (fixture: CleanerFixture) => fixture.log.truncateFullyAndStartAt(7)],
    ["close", (fixture: CleanerFixture) => fixture.log.close()],
    ["deletion", (fixture: CleanerFixture) => fixture.log.abandon()],
    ["retention", (fixture: CleanerFixture) => fixture.log.deleteOldSegments().then(() => undefined)],
  ] as const) {
    test(`is safe against a concurrent ${what} that starts at any disk operation`, { timeout: 120_000 }, async () => {
      let aborted = 0;
      for (let n = 1; ; n += what === "retention" ? 1 : shortOrFull(5, 1)) {
        const fixture = await dirty(
          what === "retention" ? { cleanupPolicy: ["compact", "delete"], retentionBytes: 1800, retentionMs: -1 } : {},
        );
        const written = await fixture.stored();
        const before = fixture.node.disk.calls;
        let disturbance: Promise<void> | undefined;
        let done = false;
        fixture.node.disk.inject = (call) => {
          if (call.index === before + n) {
            fixture.node.host.timers.soon(() => {
              disturbance = disturb(fixture).then(() => void (done = true));
            });
          }
          return undefined;
        };
        const cleaned = await fixture.clean();
        fixture.node.disk.inject = undefined;
        if (fixture.node.disk.calls < before + n) break;
        await fixture.world.run({ until: () => disturbance !== undefined && done, withinMs: 60_000 });
        if (!cleaned) aborted++;
        expect([n, fixture.context.ioErrors]).toEqual([n, []]);
        const wasOpen = fixture.log.isOpen;
        if (wasOpen) {
          // After a truncation, these records reuse earlier offsets.
          for (let round = 0; round < 10; round++) fixture.put([`new${round}=1`]);
          await fixture.ready();
          await fixture.run(2000);
          await fixture.settle(fixture.log.close());
        }
        expect([n, fixture.node.resources.files]).toEqual([n, []]);
        await fixture.reopen({ clean: what !== "deletion" });
        const stored = await fixture.stored();
        expect([n, stored.map((one) => one.offset)]).toEqual([
          n,
          [...new Set(stored.map((one) => one.offset))].toSorted((a, b) => a - b),
        ]);
        const known = new Map(written.map((one) => [one.offset, one]));
        const old = stored.filter((one) => !(one.key ?? "").startsWith("new"));
        for (const one of old) expect([n, one]).toEqual([n, known.get(one.offset)]);
        const keys = new Set(stored.map((one) => one.key));
        if (what === "truncation")
          expect([n, old.every((one) => one.offset < 20), stored.length - old.length]).toEqual([n, true, 10]);
        if (what === "full truncation") expect([n, old.length, fixture.log.startOffset]).toEqual([n, 0, 7]);
        if (what === "close" || what === "deletion")
          for (let key = 0; key < 6; key++) expect([n, keys.has(`k${key}`)]).toEqual([n, true]);
        if (what === "retention") for (let key = 0; key < 6; key++) expect([n, keys.has(`k${key}`)]).toEqual([n, true]);
        expect([n, [...fixture.files().keys()].filter((file) => /\.(cleaned|swap)$/.test(file))]).toEqual([n, []]);
      }
      expect(aborted).toBeGreaterThan(0);
    });
  }

  test("is rejected after a truncation above the sources, which may have removed the superseding records", async () => {
    const fixture = await dirty();
    const { log } = fixture;
    const { truncations } = log;
    const fold = [...(await fixture.lastValues()).keys()];
    const sources = log.segments.slice(0, 1);
    const cleaned = log.createCleaned(0);
    cleaned.deactivate();
    await fixture.settle(cleaned.sync());
    await fixture.settle(log.truncateTo(log.endOffset));
    expect(log.truncations).toBe(truncations);
    await fixture.settle(log.truncateTo(log.segments[1]?.baseOffset ?? 0));
    expect(await fixture.settle(log.replaceSegments(sources, cleaned, truncations))).toBe(false);
    await fixture.settle(cleaned.remove());
    expect([[...(await fixture.lastValues()).keys()], log.segments[0] === sources[0]]).toEqual([fold, true]);
  });

  test("is aborted by abort(), by closing the cleaner or by a change of cleanup.policy, and leaves no files", async () => {
    for (const end of [
      (fixture: CleanerFixture) => fixture.cleaner.abort(fixture.log.name),
      (fixture: CleanerFixture) => void fixture.cleaner.close(),
      ({ log }: CleanerFixture) => void (log.config = { ...log.config, cleanupPolicy: ["delete"] }),
    ]) {
      const fixture = await dirty();
      const before = fixture.node.disk.calls;
      fixture.node.disk.inject = (call) => {
        if (call.index === before + 15) end(fixture);
        return undefined;
      };
      expect([await fixture.clean(), fixture.firstDirty]).toEqual([false, 0]);
      expect(fixture.node.log.lines().join("\n")).toContain("Aborted log compaction");
      expect([...fixture.files().keys()].filter((file) => file.endsWith(".cleaned"))).toEqual([]);
    }
  });
});

test("the cleaner runs after each backoff, continues immediately after a pass, and stops when closed", async () => {
  const fixture = new CleanerFixture(
    {},
    { cleanerConfig: { dedupeBufferBytes: 24 * 10, ioBufferLoadFactor: 0.5, backoffMs: 5000 } },
  );
  for (let round = 0; round < 40; round++) fixture.put([`k${round}=${"x".repeat(50)}`]);
  await fixture.roll();
  fixture.cleaner.start();
  await fixture.run(4900);
  expect(fixture.firstDirty).toBeUndefined();
  await fixture.run(1000);
  expect(fixture.firstDirty).toBe(fixture.log.segments.at(-1)?.baseOffset);
  await fixture.settle(fixture.cleaner.close());
  const { firstDirty } = fixture;
  for (let round = 0; round < 40; round++) fixture.put([`k${round}=${"x".repeat(50)}`]);
  await fixture.ready();
  await fixture.run(60_000);
  expect(fixture.firstDirty).toBe(firstDirty);
});
