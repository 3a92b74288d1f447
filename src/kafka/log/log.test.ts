import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { errorCode } from "../../lib/error.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { batchMaxTimestamp, batchTimestampType, Codec } from "../records/batch.ts";
import { compress } from "../records/compression.ts";
import { buildEndTxnMarker } from "../records/control.ts";
import { legacyMessage } from "../records/legacy.ts";
import { defaultLogConfig } from "./log-config.ts";
import { LogBench, testBatch } from "./testing.ts";

const client = { leaderEpoch: 0, origin: "client" } as const;
const ignore = (): void => undefined;

describe("appends and reads", () => {
  test("offsets increase across batches, and reads return whole batches from the one that contains the offset", async () => {
    const bench = new LogBench();
    expect([bench.append({ count: 3 }), bench.append({ count: 2 }), bench.append()]).toEqual([0, 3, 5]);
    expect(bench.log.endOffset).toBe(6);
    expect(await bench.read(4)).toEqual([
      [3, 4],
      [5, 5],
    ]);
    expect(await bench.read(6)).toEqual([]);
    expect(await bench.read(0, { maxOffset: 3 })).toEqual([[0, 2]]);
    expect(await bench.read(0, { maxOffset: 4 })).toEqual([[0, 2]]);
  });

  test("file reads and tail cache reads agree at every offset and limit, and stop at a segment's end", async () => {
    const config = { segmentBytes: 1000, indexIntervalBytes: 200 };
    const warm = new LogBench(config);
    const cold = new LogBench(config, { tailBytesMax: 0, cacheBytesMax: 0 });
    for (let index = 0; index < 60; index++) {
      for (const bench of [warm, cold]) bench.append({ count: 1 + (index % 4), bytes: 10 + ((index * 37) % 150) });
    }
    expect(cold.log.segments.length).toBeGreaterThan(5);
    for (let offset = 0; offset <= warm.log.endOffset; offset += 3) {
      for (const limits of [
        { maxBytes: 0 },
        { maxBytes: 100 },
        { maxBytes: 100, minOneMessage: false },
        { maxBytes: 700 },
        { maxOffset: 50 },
      ]) {
        const [fromTail, fromFiles] = [await warm.read(offset, limits), await cold.read(offset, limits)];
        expect(fromTail).toEqual(fromFiles);
        const end = (
          warm.log.segments.find(({ baseOffset }) => baseOffset > offset) ?? { baseOffset: warm.log.endOffset }
        ).baseOffset;
        for (const [, last] of fromTail) expect(last).toBeLessThan(end);
      }
    }
    expect(await cold.readAll()).toEqual(await warm.readAll());
  });

  test("an oversized first batch is returned whole or truncated, depending on minOneMessage", async () => {
    for (const limits of [{}, { tailBytesMax: 0 }]) {
      const bench = new LogBench({}, limits);
      bench.append({ bytes: 500 });
      bench.append({ bytes: 500 });
      const read = async (minOneMessage: boolean, maxBytes: number): Promise<number> => {
        const result = await bench.settle(bench.log.read({ offset: 0, maxBytes, maxOffset: 2, minOneMessage }));
        return result.kind === "read" ? result.bytes : -1;
      };
      expect(await read(false, 100)).toBe(100);
      expect(await read(true, 100)).toBe(bench.log.sizeBytes / 2);
      expect(await read(false, bench.log.sizeBytes - 1)).toBe(bench.log.sizeBytes / 2);
    }
  });

  test("offsets outside the log are OFFSET_OUT_OF_RANGE, but the log end offset is not", async () => {
    const bench = new LogBench();
    bench.append();
    for (const offset of [-1, 2]) {
      expect(bench.log.readTail({ offset, maxBytes: 1, maxOffset: 1, minOneMessage: true })).toMatchObject({
        error: ErrorCode.OFFSET_OUT_OF_RANGE,
      });
    }
    expect(await bench.read(1)).toEqual([]);
  });

  test("availableBytes counts the bytes between two offsets", () => {
    const bench = new LogBench({}, { tailBytesMax: 500 });
    for (let index = 0; index < 10; index++) bench.append({ bytes: 29 });
    const one = bench.log.sizeBytes / 10;
    expect(bench.log.availableBytes(8, 10)).toBe(2 * one);
    expect(bench.log.availableBytes(8, 9)).toBe(one);
    expect(bench.log.availableBytes(10, 10)).toBe(0);
    expect(bench.log.availableBytes(0, 10)).toBe(Infinity);
  });
});

describe("append results", () => {
  test("a LogAppendTime topic stamps the batch and returns the timestamp", async () => {
    const bench = new LogBench({ messageTimestampType: "LogAppendTime" });
    const wallMs = bench.node.host.clock.wallMs();
    expect(bench.log.appendAsLeader(testBatch(), client, ignore)).toMatchObject({ logAppendTime: wallMs });
    const read = bench.log.readTail({ offset: 0, maxBytes: 1000, maxOffset: 1, minOneMessage: true });
    if (read?.kind !== "read") throw new Error("no read");
    const [batch] = read.chunks;
    expect(batch && [batchTimestampType(batch, 0), batchMaxTimestamp(batch, 0)]).toEqual(["LogAppendTime", wallMs]);
    expect(await bench.settle(bench.log.offsetForTimestamp(wallMs))).toMatchObject({ offset: 0, timestamp: wallMs });
  });

  test("a duplicate batch gets the original offsets, and nothing is written", () => {
    const bench = new LogBench();
    const batch = { producerId: 5, producerEpoch: 0, baseSequence: 0, count: 2, timestamp: 777 };
    bench.append(batch);
    bench.append();
    const size = bench.log.sizeBytes;
    expect(bench.log.appendAsLeader(testBatch(batch), client, ignore)).toEqual({
      kind: "appended",
      firstOffset: 0,
      lastOffset: 1,
      logAppendTime: 778,
      logStartOffset: 0,
      duplicate: true,
    });
    expect(bench.log.sizeBytes).toBe(size);
  });

  test("a rejected append leaves the log unchanged", () => {
    const bench = new LogBench({ maxMessageBytes: 1000, segmentBytes: 500 });
    bench.append({ producerId: 1, producerEpoch: 0, baseSequence: 0 });
    const errors = [{ bytes: 2000 }, { bytes: 600 }, { producerId: 1, producerEpoch: 0, baseSequence: 7 }].map(
      (options) => {
        const result = bench.log.appendAsLeader(testBatch(options), client, () => expect.unreachable());
        return result.kind === "refused" ? result.error : result.kind;
      },
    );
    expect(errors).toEqual([
      ErrorCode.MESSAGE_TOO_LARGE,
      ErrorCode.RECORD_LIST_TOO_LARGE,
      ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
    ]);
    expect([bench.log.endOffset, bench.log.segments.length]).toEqual([1, 1]);
  });

  test("an incomplete batch appends nothing and is not an error", () => {
    const bench = new LogBench();
    expect(bench.log.appendAsLeader(testBatch().subarray(0, 70), client, ignore)).toMatchObject({
      kind: "appended",
      firstOffset: -1,
      lastOffset: -1,
    });
    expect(bench.log.endOffset).toBe(0);
  });
});

describe("writing", () => {
  test("small batches are written synchronously; large ones later and in order, but are readable immediately", async () => {
    const bench = new LogBench();
    bench.append();
    expect(bench.written).toEqual([0]);
    bench.append({ bytes: 100_000 });
    bench.append();
    bench.append();
    expect([bench.written, bench.log.writtenOffset, bench.log.endOffset]).toEqual([[0], 1, 4]);
    expect(bench.log.queuedBytes).toBeGreaterThan(100_000);
    expect(await bench.read(1)).toEqual([
      [1, 1],
      [2, 2],
      [3, 3],
    ]);
    await bench.run(100);
    expect([bench.written, bench.log.writtenOffset, bench.log.queuedBytes]).toEqual([[0, 1, 2, 3], 4, 0]);
    expect(bench.content("00000000000000000000.log").length).toBe(bench.log.sizeBytes);
  });

  test("unwritten batches stay in memory regardless of the budget", async () => {
    const bench = new LogBench({}, { tailBytesMax: 0 });
    bench.append({ bytes: 100_000 });
    expect([bench.log.queuedBytes > 100_000, bench.context.tails.bytes]).toEqual([true, 0]);
    expect(await bench.read(0)).toEqual([[0, 0]]);
    await bench.run(100);
    expect(bench.context.tails.bytes).toBe(0);
    expect(await bench.read(0)).toEqual([[0, 0]]);
  });

  test("a duplicate of a batch that is still being written completes after it", async () => {
    const bench = new LogBench();
    const batch = { producerId: 5, producerEpoch: 0, baseSequence: 0, bytes: 100_000 };
    const done: string[] = [];
    bench.log.appendAsLeader(testBatch(batch), client, () => done.push("first"));
    bench.log.appendAsLeader(testBatch(batch), client, () => done.push("second"));
    expect(done).toEqual([]);
    await bench.run(100);
    expect(done).toEqual(["first", "second"]);
  });

  test("flush.messages: an append completes once it is durable", async () => {
    const bench = new LogBench({ flushMessages: 1 });
    bench.append();
    bench.append();
    expect(bench.written).toEqual([]);
    await bench.world.run({ until: () => bench.written.length === 2, withinMs: 1000 });
    expect(bench.log.recoveryPoint).toBe(2);
    bench.node.powerLoss();
    expect(bench.content("00000000000000000000.log").length).toBe(bench.log.sizeBytes);
  });

  test("flush.messages: a failed sync is reported to the waiting appends", async () => {
    const bench = new LogBench({ flushMessages: 1 });
    bench.node.disk.inject = (call) => (call.operation === "sync" ? "EIO" : undefined);
    const errors: unknown[] = [];
    for (let index = 0; index < 2; index++)
      bench.log.appendAsLeader(testBatch(), client, (error) => errors.push(errorCode(error)));
    await bench.run(100);
    expect([errors, bench.context.ioErrors.length]).toEqual([["EIO", "EIO"], 1]);
    await expect(bench.settle(bench.log.truncateTo(0))).rejects.toThrow("failed");
  });

  test.each(["small", "large"])("an I/O error in a %s append fails the log permanently", async (size) => {
    const bench = new LogBench();
    bench.append();
    bench.node.disk.inject = (call) => (call.operation === "write" ? "EIO" : undefined);
    const errors: (Error | undefined)[] = [];
    for (let index = 0; index < 2; index++)
      bench.log.appendAsLeader(testBatch({ bytes: size === "large" ? 100_000 : 10 }), client, (error) =>
        errors.push(error),
      );
    await bench.run(100);
    // The second append is rejected, because the first already failed the log.
    expect(errors.map(errorCode)).toEqual(["EIO"]);
    expect(bench.context.ioErrors).toHaveLength(1);
    expect(bench.log.appendAsLeader(testBatch(), client, ignore)).toMatchObject({
      error: ErrorCode.KAFKA_STORAGE_ERROR,
    });
    expect(bench.log.readTail({ offset: 0, maxBytes: 1, maxOffset: 1, minOneMessage: true })).toMatchObject({
      error: ErrorCode.KAFKA_STORAGE_ERROR,
    });
  });

  test("a full disk during a segment roll fails the log", () => {
    const bench = new LogBench({ segmentBytes: 300 });
    bench.append({ bytes: 100 });
    bench.node.disk.inject = (call) => (call.operation === "open" ? "ENOSPC" : undefined);
    expect(bench.log.appendAsLeader(testBatch({ bytes: 200 }), client, ignore)).toMatchObject({
      error: ErrorCode.KAFKA_STORAGE_ERROR,
    });
    expect(bench.context.ioErrors).toHaveLength(1);
  });
});

test("a flush and a timestamp lookup finish even if the write queue never drains", async () => {
  const bench = new LogBench({ segmentBytes: 2_000_000 });
  bench.node.disk.options.latencyMs = [5, 5];
  let over = false;
  const load = (): void => {
    if (over) return;
    bench.append({ bytes: 100_000 });
    bench.world.after(1, load);
  };
  load();
  await bench.run(50);
  const { endOffset } = bench.log;
  await bench.settle(bench.log.flush());
  expect(bench.log.recoveryPoint).toBeGreaterThanOrEqual(endOffset);
  expect(await bench.settle(bench.log.offsetForTimestamp(1))).toMatchObject({ offset: 0 });
  expect(bench.log.queuedBytes).toBeGreaterThan(0);
  over = true;
  await bench.settle(bench.log.close());
});

describe("segment rolling", () => {
  const bases = (bench: LogBench): number[] => bench.log.segments.map((segment) => segment.baseOffset);

  test("rolls when the batch would make the segment exceed segment.bytes", () => {
    const bench = new LogBench({ segmentBytes: 2 * testBatch().length });
    for (let index = 0; index < 5; index++) bench.append();
    expect(bases(bench)).toEqual([0, 2, 4]);
  });

  test("rolls after segment.ms, measured by record timestamps, or by the clock if there are none", async () => {
    const stamped = new LogBench({ segmentMs: 1000 });
    for (const timestamp of [5000, 6000, 6001, 6002]) stamped.append({ timestamp });
    expect(bases(stamped)).toEqual([0, 2]);
    const unstamped = new LogBench({ segmentMs: 1000 });
    unstamped.append({ timestamp: -1 });
    await unstamped.run(500);
    unstamped.append({ timestamp: -1 });
    await unstamped.run(501);
    unstamped.append({ timestamp: -1 });
    expect(bases(unstamped)).toEqual([0, 2]);
  });

  test("rolls when an index is full, and for every batch if an index has no room at all", () => {
    const bench = new LogBench({ segmentIndexBytes: 24, indexIntervalBytes: 0 });
    for (let index = 0; index < 6; index++) bench.append({ timestamp: 1000 + index });
    expect(bases(bench)).toEqual([0, 2, 4]);
    const none = new LogBench({ segmentIndexBytes: 12 });
    for (let index = 0; index < 3; index++) none.append();
    expect(bases(none)).toEqual([0, 1, 2]);
  });

  test("rolls when an offset is too far from the base offset", () => {
    const bench = new LogBench();
    bench.replicate({ baseOffset: 0 });
    bench.replicate({ baseOffset: 2 ** 31 - 1 }, { baseOffset: 2 ** 31 + 5 });
    expect(bases(bench)).toEqual([0, 2 ** 31 + 5]);
  });

  test("preallocates active indexes, and trims them on roll after the final time index entry", async () => {
    const bench = new LogBench({ segmentBytes: 1000, indexIntervalBytes: 0, segmentIndexBytes: 1001 });
    for (let index = 0; bench.log.segments.length < 2; index++) bench.append({ bytes: 100, timestamp: 1000 + index });
    const [first, second] = bench.log.segments;
    const count = second?.baseOffset ?? 0;
    const files = bench.files();
    expect(files.get("00000000000000000000.index")).toBe(8 * (count - 1));
    expect(files.get("00000000000000000000.timeindex")).toBe(12 * (count - 1));
    expect(files.get(`${String(count).padStart(20, "0")}.index`)).toBe(1000);
    expect(files.get(`${String(count).padStart(20, "0")}.timeindex`)).toBe(996);
    expect(await bench.settle(first?.largestTimestamp() ?? Promise.resolve(0))).toBe(1000 + count - 1);
  });

  test("keeps a preallocated segment at full size until it rolls", async () => {
    const bench = new LogBench({ segmentBytes: 1000, preallocate: true });
    for (let index = 0; index < 12; index++) bench.append({ bytes: 100 });
    expect(bench.log.segments.length).toBe(3);
    await bench.run(1000);
    const [first] = bench.log.segments;
    expect(bench.files().get("00000000000000000000.log")).toBe(first?.sizeBytes);
    expect([...bench.files()].filter(([name, size]) => name.endsWith(".log") && size === 1000)).toHaveLength(1);
    expect((await bench.readAll()).length).toBe(12);
  });
});

describe("a follower", () => {
  test("keeps the leader's offsets, gaps and epochs", async () => {
    const bench = new LogBench();
    bench.replicate({ baseOffset: 10, count: 2, leaderEpoch: 3 }, { baseOffset: 20, leaderEpoch: 5 });
    expect(await bench.readAll()).toEqual([
      [10, 11],
      [20, 20],
    ]);
    expect(await bench.read(13)).toEqual([[20, 20]]);
    expect([bench.log.endOffset, bench.log.latestEpoch]).toEqual([21, 5]);
    expect(bench.log.endOffsetForEpoch(3)).toEqual({ epoch: 3, endOffset: 20 });
    expect(bench.log.endOffsetForEpoch(4)).toEqual({ epoch: 3, endOffset: 20 });
    expect(bench.log.endOffsetForEpoch(5)).toEqual({ epoch: 5, endOffset: 21 });
  });

  test.each([0, 1024 * 1024])(
    "serves reads across gaps within and between segments, with a tail cache of %i bytes",
    async (tailBytesMax) => {
      const bench = new LogBench({ segmentBytes: 3 * testBatch().length }, { tailBytesMax });
      for (const baseOffset of [0, 10, 20, 35, 36, 50, 70]) bench.replicate({ baseOffset });
      expect(bench.log.segments.map((segment) => segment.baseOffset)).toEqual([0, 35, 70]);
      for (const limits of [{ maxBytes: 1 }, {}]) {
        const offsets: number[] = [];
        for (let offset = 0; offset < bench.log.endOffset; offset = (offsets.at(-1) ?? Infinity) + 1)
          offsets.push(...(await bench.read(offset, limits)).map(([, last]) => last));
        expect(offsets).toEqual([0, 10, 20, 35, 36, 50, 70]);
      }
    },
  );

  test("splits a fetch across segments, and completes once all of it is written", async () => {
    const bench = new LogBench({ segmentBytes: 1000 });
    let done = 0;
    const batches = Array.from({ length: 40 }, (_, index) =>
      testBatch({ baseOffset: index, bytes: 100, leaderEpoch: 0 }),
    );
    bench.log.appendAsFollower(Buffer.concat(batches), () => done++);
    expect([bench.log.segments.length, done]).toEqual([8, 1]);
    expect((await bench.readAll()).length).toBe(40);
  });

  test("rejects batches that start below its end offset, are corrupt or are out of order", () => {
    const bench = new LogBench();
    bench.replicate({ baseOffset: 0, count: 5 });
    expect(bench.replicate({ baseOffset: 3, count: 5 })).toEqual({
      kind: "out-of-place",
      firstOffset: 3,
      lastOffset: 7,
    });
    expect(bench.replicate({ baseOffset: 3 }, { baseOffset: 9, count: 2 })).toEqual({
      kind: "out-of-place",
      firstOffset: 3,
      lastOffset: 10,
    });
    const damaged = testBatch({ baseOffset: 5 });
    damaged[70] = 99;
    const shuffled = Buffer.concat([testBatch({ baseOffset: 9 }), testBatch({ baseOffset: 8 })]);
    for (const bytes of [damaged, shuffled])
      expect(bench.log.appendAsFollower(bytes, ignore)).toMatchObject({ error: ErrorCode.CORRUPT_MESSAGE });
    expect(bench.log.endOffset).toBe(5);
  });

  test("appends only the complete batches of a fetch", () => {
    const bench = new LogBench();
    const bytes = Buffer.concat([testBatch({ baseOffset: 0 }), testBatch({ baseOffset: 1 }).subarray(0, 65)]);
    expect(bench.log.appendAsFollower(bytes, ignore)).toMatchObject({ lastOffset: 0 });
  });
});

describe("transactions", () => {
  const txn = { producerEpoch: 0, transactional: true };

  test("the last stable offset stops at the oldest open transaction, and aborted ones are listed", () => {
    const bench = new LogBench();
    const marker = (producerId: number, committed: boolean): number =>
      bench.appendBytes(
        buildEndTxnMarker(producerId, 0, { committed, coordinatorEpoch: 0, timestamp: 1000 }),
        0,
        "coordinator",
      );
    const stable = (): number => {
      bench.log.setHighWatermark(bench.log.endOffset);
      return bench.log.lastStableOffset;
    };
    bench.append({ ...txn, producerId: 1, baseSequence: 0 });
    bench.append({ ...txn, producerId: 2, baseSequence: 0 });
    bench.append();
    expect(stable()).toBe(0);
    expect(marker(1, false)).toBe(3);
    expect(stable()).toBe(1);
    expect(marker(2, true)).toBe(4);
    expect(bench.log.lastStableOffset).toBe(1);
    expect(stable()).toBe(5);
    expect(bench.log.abortedTransactions(0, 5)).toEqual([
      { producerId: 1, firstOffset: 0, lastOffset: 3, lastStableOffset: 1 },
    ]);
    expect(bench.log.abortedTransactions(4, 5)).toEqual([]);
  });
});

describe("offsets", () => {
  test("the high watermark stays between start and end, and advances only forward", () => {
    const bench = new LogBench();
    bench.append({ count: 10 });
    expect([bench.log.setHighWatermark(99), bench.log.setHighWatermark(4)]).toEqual([10, 4]);
    expect([
      bench.log.advanceHighWatermark(3),
      bench.log.advanceHighWatermark(4),
      bench.log.advanceHighWatermark(7),
    ]).toEqual([false, false, true]);
    expect(() => bench.log.advanceHighWatermark(11)).toThrow("exceeds the log end offset");
  });

  test("the start offset advances up to the high watermark, and never moves back", async () => {
    const bench = new LogBench({ segmentBytes: 300 });
    for (let index = 0; index < 9; index++) bench.append({ bytes: 100, leaderEpoch: index });
    bench.log.setHighWatermark(5);
    expect(bench.log.advanceStartOffset(6)).toMatchObject({ error: ErrorCode.OFFSET_OUT_OF_RANGE });
    expect(bench.log.advanceStartOffset(5)).toBeUndefined();
    expect(bench.log.advanceStartOffset(2)).toBeUndefined();
    expect([bench.log.startOffset, bench.log.startEpoch]).toEqual([5, 5]);
    expect(bench.log.endOffsetForEpoch(2)).toEqual({ epoch: 2, endOffset: 5 });
    await expect(bench.read(4)).rejects.toThrow("out of range for t-0");
    expect((await bench.read(5))[0]).toEqual([5, 5]);
    expect(await bench.settle(bench.log.deleteOldSegments())).toBe(5);
  });
});

describe("lowering segment.index.bytes", () => {
  test("loses no index entry of the active segment", async () => {
    const bench = new LogBench({ indexIntervalBytes: 0 });
    for (let count = 0; count < 50; count++) bench.append({ timestamp: 1000 + count });
    const bytes = await bench.settle(bench.log.segments[0]?.indexBytes() ?? Promise.reject(new Error("a segment")));
    await bench.settle(bench.log.close());
    await bench.reopen({ clean: true, config: { ...defaultLogConfig, segmentIndexBytes: 48 } });
    await bench.settle(bench.log.close());
    await bench.reopen({ clean: true });
    expect(await bench.settle(bench.log.segments[0]?.indexBytes() ?? Promise.reject(new Error("a segment")))).toEqual(
      bytes,
    );
  });
});

describe("truncation", () => {
  const filled = (): LogBench => {
    const bench = new LogBench({ segmentBytes: 1000, indexIntervalBytes: 100 });
    for (let index = 0; index < 40; index++) {
      bench.append({
        count: 2,
        bytes: 40,
        timestamp: 1000 + 10 * index,
        leaderEpoch: Math.floor(index / 10),
        producerId: 7,
        producerEpoch: 0,
        baseSequence: 2 * index,
      });
    }
    return bench;
  };

  test("leaves a prefix from which the log continues normally", async () => {
    for (const offset of [0, 1, 2, 13, 38, 40, 79]) {
      const bench = filled();
      const before = await bench.readAll();
      expect(await bench.settle(bench.log.truncateTo(offset))).toBe(true);
      const kept = before.filter(([, last]) => last < offset);
      expect(await bench.readAll()).toEqual(kept);
      // Each batch has two records and is removed whole.
      const end = offset - (offset % 2);
      expect([bench.log.endOffset, bench.log.highWatermark, bench.log.writtenOffset]).toEqual([end, 0, end]);
      expect(
        bench.append({ producerId: 7, producerEpoch: 0, baseSequence: end, timestamp: 5000, leaderEpoch: 9 }),
      ).toBe(end);
      expect(bench.log.endOffsetForEpoch(8)?.endOffset).toBe(end);
      expect(await bench.settle(bench.log.offsetForTimestamp(4000))).toMatchObject({ offset: end });
      await bench.settle(bench.log.close());
      await bench.reopen({ clean: true });
      expect(await bench.readAll()).toEqual([...kept, [end, end]]);
    }
  });

  test("inside a multi-batch append leaves the remaining batches readable", async () => {
    const bench = new LogBench();
    bench.replicate({ baseOffset: 0 });
    bench.replicate({ baseOffset: 1 }, { baseOffset: 2 }, { baseOffset: 3 });
    await bench.settle(bench.log.truncateTo(3));
    const kept = [
      [0, 0],
      [1, 1],
      [2, 2],
    ];
    expect(await bench.readAll()).toEqual(kept);
    bench.replicate({ baseOffset: 3, leaderEpoch: 1 });
    expect(await bench.readAll()).toEqual([...kept, [3, 3]]);
  });

  test("discards file positions cached by a concurrent read", async () => {
    for (let before = 0; ; before++) {
      const bench = new LogBench({}, { tailBytesMax: 0 });
      for (let index = 0; index < 4; index++) bench.append({ producerId: 7, producerEpoch: 0, baseSequence: index });
      await bench.read(0, { maxOffset: 1 });
      let operations = 0;
      bench.node.disk.inject = () => void operations++;
      let isOver = false;
      const truncation = bench.log.truncateTo(2).finally(() => (isOver = true));
      await bench.world.run({ until: () => isOver || operations > before, withinMs: 1000 });
      if (operations <= before) break;
      await bench.read(1);
      await bench.settle(truncation);
      for (let index = 0; index < 3; index++) bench.append({ bytes: 50 });
      expect(await bench.read(4), `after ${before} operations`).toEqual([[4, 4]]);
    }
  });

  test("at or above the end offset drops only leader epochs without records", async () => {
    const bench = filled();
    bench.log.assignEpoch(20, 80);
    expect(await bench.settle(bench.log.truncateTo(80))).toBe(false);
    expect([bench.log.latestEpoch, bench.log.endOffset]).toEqual([3, 80]);
  });

  test("rolls back producer state, so sequence numbers continue from the last kept batch", async () => {
    const bench = filled();
    await bench.settle(bench.log.truncateTo(50));
    const append = (baseSequence: number) =>
      bench.log.appendAsLeader(testBatch({ producerId: 7, producerEpoch: 0, baseSequence }), client, ignore);
    expect(append(60)).toMatchObject({ error: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER });
    expect(append(50)).toMatchObject({ kind: "appended", duplicate: false });
  });

  test("keeps the age of an older segment that becomes active again", async () => {
    const bench = new LogBench({ segmentMs: 1000, segmentBytes: 3 * testBatch().length });
    for (const timestamp of [5000, 5001, 5002, 5003]) bench.append({ timestamp });
    await bench.settle(bench.log.truncateTo(2));
    bench.append({ timestamp: 6001 });
    expect(bench.log.segments.map((segment) => segment.baseOffset)).toEqual([0, 2]);
    await bench.settle(bench.log.close());
    await bench.reopen({ clean: true });
    bench.append({ timestamp: 7002 });
    expect(bench.log.segments.length).toBe(3);
  });

  test("of a log without producers still lets later producers survive a clean shutdown", async () => {
    const bench = new LogBench();
    for (let count = 0; count < 10; count++) bench.append();
    await bench.settle(bench.log.close());
    await bench.reopen({ clean: true });
    await bench.settle(bench.log.truncateTo(5));
    bench.append({ producerId: 7, producerEpoch: 0, baseSequence: 0 });
    await bench.settle(bench.log.close());
    await bench.reopen({ clean: true });
    expect([...bench.log.producers.keys()]).toEqual([7]);
  });

  test("fails with ERR_LOG_STORAGE if a pending write fails", async () => {
    const bench = new LogBench();
    bench.append({ bytes: 900_000 });
    const truncation = bench.log.truncateTo(0).then(() => undefined, errorCode);
    bench.node.disk.inject = ({ operation }) => (operation === "write" ? "EIO" : undefined);
    expect(await bench.settle(truncation)).toBe("ERR_LOG_STORAGE");
  });

  test("rejects appends while it runs, and accepts them afterwards", async () => {
    const bench = filled();
    const truncation = bench.log.truncateTo(50);
    expect(bench.log.appendAsLeader(testBatch(), client, ignore)).toMatchObject({
      error: ErrorCode.NOT_LEADER_OR_FOLLOWER,
    });
    await bench.settle(truncation);
    expect(bench.append()).toBe(50);
  });

  test("waits for pending writes", async () => {
    const bench = new LogBench();
    for (const bytes of [10, 900_000, 10]) bench.append({ bytes });
    await bench.settle(bench.log.truncateTo(2));
    expect([bench.log.endOffset, bench.written]).toEqual([2, [0, 1, 2]]);
    expect(await bench.readAll()).toEqual([
      [0, 0],
      [1, 1],
    ]);
  });

  test("below the first segment, or in full, restarts the log at that offset", async () => {
    const bench = new LogBench();
    bench.replicate({ baseOffset: 100, count: 10, leaderEpoch: 1 });
    await bench.settle(bench.log.truncateFullyAndStartAt(1000));
    expect([bench.log.startOffset, bench.log.endOffset, bench.log.highWatermark, bench.log.latestEpoch]).toEqual([
      1000,
      1000,
      1000,
      undefined,
    ]);
    bench.replicate({ baseOffset: 1000 });
    expect(await bench.readAll()).toEqual([[1000, 1000]]);
    await bench.settle(bench.log.truncateTo(500));
    expect([bench.log.startOffset, bench.log.endOffset]).toEqual([500, 500]);
    await bench.settle(bench.log.truncateFullyAndStartAt(500));
    bench.replicate({ baseOffset: 500 });
    expect(await bench.readAll()).toEqual([[500, 500]]);
  });

  test("removes files after file.delete.delay.ms", async () => {
    const bench = filled();
    const deleted = (): number => [...bench.files().keys()].filter((name) => name.endsWith(".deleted")).length;
    await bench.settle(bench.log.truncateTo(0));
    expect(deleted()).toBeGreaterThan(0);
    await bench.run(59_000);
    expect(deleted()).toBeGreaterThan(0);
    await bench.run(2_000);
    expect(deleted()).toBe(0);
  });
});

describe("retention", () => {
  const filled = (config: object): LogBench => {
    const bench = new LogBench({ segmentBytes: 3 * testBatch().length, ...config });
    const wallMs = bench.node.host.clock.wallMs();
    for (let index = 0; index < 12; index++) bench.append({ timestamp: wallMs - 12_000 + 1000 * index });
    return bench;
  };

  test("by time: deletes expired segments below the high watermark, oldest first", async () => {
    const bench = filled({ retentionMs: 7_500 });
    expect(await bench.settle(bench.log.deleteOldSegments())).toBe(0);
    bench.log.setHighWatermark(5);
    expect(await bench.settle(bench.log.deleteOldSegments())).toBe(1);
    expect(bench.log.startOffset).toBe(3);
    bench.log.setHighWatermark(12);
    expect(await bench.settle(bench.log.deleteOldSegments())).toBe(0);
    await bench.run(2_000);
    expect(await bench.settle(bench.log.deleteOldSegments())).toBe(1);
    await bench.run(20_000);
    expect(await bench.settle(bench.log.deleteOldSegments())).toBe(2);
    expect([bench.log.startOffset, bench.log.endOffset, bench.log.segments.length]).toEqual([12, 12, 1]);
    expect(await bench.settle(bench.log.deleteOldSegments())).toBe(0);
    expect(bench.append()).toBe(12);
  });

  test("by size: deletes the oldest segments as long as retention.bytes remain", async () => {
    const bench = filled({ retentionMs: -1, retentionBytes: 5 * testBatch().length });
    bench.log.setHighWatermark(12);
    expect(await bench.settle(bench.log.deleteOldSegments())).toBe(2);
    expect(bench.log.startOffset).toBe(6);
  });

  test("calls onStartMoved only after the start offset has moved", async () => {
    const bench = filled({ retentionMs: -1, retentionBytes: 5 * testBatch().length });
    const starts: number[] = [];
    bench.log.onStartMoved = () => starts.push(bench.log.startOffset);
    bench.log.setHighWatermark(12);
    expect(bench.log.advanceStartOffset(2)).toBeUndefined();
    expect(bench.log.advanceStartOffset(2)).toBeUndefined();
    expect(bench.log.advanceStartOffset(13)).toMatchObject({ error: ErrorCode.OFFSET_OUT_OF_RANGE });
    expect(await bench.settle(bench.log.deleteOldSegments())).toBe(2);
    expect(starts).toEqual([2, 6]);
    expect(bench.log.advanceStartOffset(10)).toBeUndefined();
    // Segments below the start offset are deleted, but the offset does not move.
    expect(await bench.settle(bench.log.deleteOldSegments())).toBe(1);
    expect(starts).toEqual([2, 6, 10]);
  });

  test("a compact-only topic loses only segments below its start offset", async () => {
    const bench = filled({ cleanupPolicy: ["compact"], retentionMs: 1, retentionBytes: 1 });
    bench.log.setHighWatermark(12);
    bench.log.advanceStartOffset(7);
    expect(await bench.settle(bench.log.deleteOldSegments())).toBe(2);
    expect(bench.log.segments[0]?.baseOffset).toBe(6);
  });

  test("reads of a segment that is being deleted succeed or return OFFSET_OUT_OF_RANGE", async () => {
    const bench = new LogBench(
      { segmentBytes: 1000, retentionBytes: 1, fileDeleteDelayMs: 0 },
      { tailBytesMax: 0, cacheBytesMax: 0 },
    );
    for (let index = 0; index < 40; index++) bench.append({ bytes: 100 });
    bench.log.setHighWatermark(40);
    const reads = Array.from({ length: 20 }, (_, index) =>
      bench.log.read({ offset: index, maxBytes: 1000, maxOffset: 40, minOneMessage: true }),
    );
    const deletion = bench.log.deleteOldSegments();
    const results = await bench.settle(Promise.all(reads));
    await bench.settle(deletion);
    await bench.run(1000);
    expect(results.every((result) => result.kind === "read" || result.error === ErrorCode.OFFSET_OUT_OF_RANGE)).toBe(
      true,
    );
    expect(bench.context.ioErrors).toEqual([]);
    expect(bench.node.resources.files.filter((path) => path.includes("00000000000000000000"))).toEqual([]);
  });
});

describe("timestamp lookups", () => {
  test("find the first record at or after any timestamp, from memory and from files", async () => {
    const batches = fc.array(fc.array(fc.integer({ min: 0, max: 60 }), { minLength: 1, maxLength: 3 }), {
      minLength: 1,
      maxLength: 25,
    });
    await fc.assert(
      fc.asyncProperty(batches, fc.nat(30), async (all, start) => {
        const bench = new LogBench({ segmentBytes: 600, indexIntervalBytes: 150 }, { cacheBytesMax: 0 });
        const records: { offset: number; timestamp: number }[] = [];
        for (const timestamps of all) {
          // Timestamps in a `testBatch` increase by one millisecond per record.
          const [timestamp = 0] = timestamps;
          const offset = bench.append({ count: timestamps.length, timestamp });
          for (let index = 0; index < timestamps.length; index++)
            records.push({ offset: offset + index, timestamp: timestamp + index });
        }
        bench.log.setHighWatermark(bench.log.endOffset);
        bench.log.advanceStartOffset(Math.min(start, bench.log.endOffset));
        for (let timestamp = 0; timestamp <= 64; timestamp += 4) {
          const expected = records.find((record) => record.offset >= start && record.timestamp >= timestamp);
          const found = await bench.settle(bench.log.offsetForTimestamp(timestamp));
          expect(found && { offset: found.offset, timestamp: found.timestamp }).toEqual(expected);
        }
        const max = Math.max(...records.map((record) => record.timestamp));
        expect((await bench.settle(bench.log.offsetOfMaxTimestamp()))?.offset).toBe(
          records.find((record) => record.timestamp === max)?.offset,
        );
      }),
      { numRuns: 60 },
    );
  });

  test("return the previous batch's end for a compressed v1 batch, wherever the index starts the scan", async () => {
    const bench = new LogBench({ indexIntervalBytes: 0 });
    const message = { magic: 1, codec: Codec.none, appendTime: false, key: null, value: Buffer.from("v") } as const;
    for (let first = 0; first < 20; first += 2) {
      const inner = [0, 1].map((offset) => legacyMessage({ ...message, offset, timestamp: 1000 + first + offset }));
      const wrapper = legacyMessage({
        ...message,
        offset: first + 1,
        codec: Codec.gzip,
        timestamp: 1001 + first,
        value: compress(Codec.gzip, Buffer.concat(inner), 1),
      });
      expect(bench.log.appendAsFollower(wrapper, ignore)).toMatchObject({ kind: "appended" });
    }
    for (let offset = 0; offset < 20; offset++) {
      expect(await bench.settle(bench.log.offsetForTimestamp(1000 + offset))).toMatchObject({
        offset: offset - (offset % 2),
      });
    }
  });

  test("ListOffsets v0 uses the segments' modification times", async () => {
    const bench = new LogBench({ segmentBytes: 2 * testBatch().length });
    for (let index = 0; index < 6; index++) {
      bench.append();
      await bench.run(1000);
    }
    const wallMs = bench.node.host.clock.wallMs();
    expect(await bench.settle(bench.log.segmentOffsetsBefore(-1, 10))).toEqual([6, 4, 2, 0]);
    expect(await bench.settle(bench.log.segmentOffsetsBefore(-2, 10))).toEqual([0]);
    expect(await bench.settle(bench.log.segmentOffsetsBefore(-1, 2))).toEqual([6, 4]);
    expect(await bench.settle(bench.log.segmentOffsetsBefore(wallMs - 2500, 10))).toEqual([2, 0]);
    expect(await bench.settle(bench.log.segmentOffsetsBefore(0, 10))).toEqual([]);
  });
});
