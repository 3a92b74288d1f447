import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { AssertionFailure } from "../../lib/assert.ts";
import { errorCode } from "../../lib/error.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { batchMaxTimestamp, batchTimestampType, Codec } from "../records/batch.ts";
import { compress } from "../records/compression.ts";
import { buildEndTxnMarker } from "../records/control.ts";
import { legacyMessage } from "../records/legacy.ts";
import { defaultLogConfig } from "./log-config.ts";
import { LogFixture, testBatch } from "./testing.ts";

const client = { leaderEpoch: 0, origin: "client" } as const;
const ignore = (): void => undefined;

describe("appends and reads", () => {
  test("offsets increase across batches, and reads return whole batches from the one that contains the offset", async () => {
    const fixture = new LogFixture();
    expect([fixture.append({ count: 3 }), fixture.append({ count: 2 }), fixture.append()]).toEqual([0, 3, 5]);
    expect(fixture.log.endOffset).toBe(6);
    expect(await fixture.read(4)).toEqual([
      [3, 4],
      [5, 5],
    ]);
    expect(await fixture.read(6)).toEqual([]);
    expect(await fixture.read(0, { maxOffset: 3 })).toEqual([[0, 2]]);
    expect(await fixture.read(0, { maxOffset: 4 })).toEqual([[0, 2]]);
  });

  test("file reads and tail cache reads agree at every offset and limit, and stop at a segment's end", async () => {
    const config = { segmentBytes: 1000, indexIntervalBytes: 200 };
    const warm = new LogFixture(config);
    const cold = new LogFixture(config, { tailBytesMax: 0, cacheBytesMax: 0 });
    for (let index = 0; index < 60; index++) {
      for (const fixture of [warm, cold]) fixture.append({ count: 1 + (index % 4), bytes: 10 + ((index * 37) % 150) });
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
      const fixture = new LogFixture({}, limits);
      fixture.append({ bytes: 500 });
      fixture.append({ bytes: 500 });
      const read = async (minOneMessage: boolean, maxBytes: number): Promise<number> => {
        const result = await fixture.settle(fixture.log.read({ offset: 0, maxBytes, maxOffset: 2, minOneMessage }));
        return result.kind === "read" ? result.bytes : -1;
      };
      expect(await read(false, 100)).toBe(100);
      expect(await read(true, 100)).toBe(fixture.log.sizeBytes / 2);
      expect(await read(false, fixture.log.sizeBytes - 1)).toBe(fixture.log.sizeBytes / 2);
    }
  });

  test("offsets outside the log are OFFSET_OUT_OF_RANGE, but the log end offset is not", async () => {
    const fixture = new LogFixture();
    fixture.append();
    for (const offset of [-1, 2]) {
      expect(fixture.log.readTail({ offset, maxBytes: 1, maxOffset: 1, minOneMessage: true })).toMatchObject({
        error: ErrorCode.OFFSET_OUT_OF_RANGE,
      });
    }
    expect(await fixture.read(1)).toEqual([]);
  });

  test("availableBytes counts the bytes between two offsets", () => {
    const fixture = new LogFixture({}, { tailBytesMax: 1500 });
    for (let index = 0; index < 10; index++) fixture.append({ bytes: 29 });
    const one = fixture.log.sizeBytes / 10;
    expect(fixture.log.availableBytes(8, 10)).toBe(2 * one);
    expect(fixture.log.availableBytes(8, 9)).toBe(one);
    expect(fixture.log.availableBytes(10, 10)).toBe(0);
    expect(fixture.log.availableBytes(0, 10)).toBe(Infinity);
  });
});

describe("append results", () => {
  test("a LogAppendTime topic stamps the batch and returns the timestamp", async () => {
    const fixture = new LogFixture({ messageTimestampType: "LogAppendTime" });
    const wallMs = fixture.node.host.clock.wallMs();
    expect(fixture.log.appendAsLeader(testBatch(), client, ignore)).toMatchObject({ logAppendTime: wallMs });
    const read = fixture.log.readTail({ offset: 0, maxBytes: 1000, maxOffset: 1, minOneMessage: true });
    if (read?.kind !== "read") throw new Error("no read");
    const [batch] = read.chunks;
    expect(batch && [batchTimestampType(batch, 0), batchMaxTimestamp(batch, 0)]).toEqual(["LogAppendTime", wallMs]);
    expect(await fixture.settle(fixture.log.offsetForTimestamp(wallMs))).toMatchObject({
      offset: 0,
      timestamp: wallMs,
    });
  });

  test("a duplicate batch gets the original offsets, and nothing is written", () => {
    const fixture = new LogFixture();
    const batch = { producerId: 5, producerEpoch: 0, baseSequence: 0, count: 2, timestamp: 777 };
    fixture.append(batch);
    fixture.append();
    const size = fixture.log.sizeBytes;
    expect(fixture.log.appendAsLeader(testBatch(batch), client, ignore)).toEqual({
      kind: "appended",
      firstOffset: 0,
      lastOffset: 1,
      logAppendTime: 778,
      logStartOffset: 0,
      duplicate: true,
    });
    expect(fixture.log.sizeBytes).toBe(size);
  });

  test("a rejected append leaves the log unchanged", () => {
    const fixture = new LogFixture({ maxMessageBytes: 1000, segmentBytes: 500 });
    fixture.append({ producerId: 1, producerEpoch: 0, baseSequence: 0 });
    const errors = [{ bytes: 2000 }, { bytes: 600 }, { producerId: 1, producerEpoch: 0, baseSequence: 7 }].map(
      (options) => {
        const result = fixture.log.appendAsLeader(testBatch(options), client, () => expect.unreachable());
        return result.kind === "refused" ? result.error : result.kind;
      },
    );
    expect(errors).toEqual([
      ErrorCode.MESSAGE_TOO_LARGE,
      ErrorCode.RECORD_LIST_TOO_LARGE,
      ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
    ]);
    expect([fixture.log.endOffset, fixture.log.segments.length]).toEqual([1, 1]);
  });

  test("an incomplete batch appends nothing and is not an error", () => {
    const fixture = new LogFixture();
    expect(fixture.log.appendAsLeader(testBatch().subarray(0, 70), client, ignore)).toMatchObject({
      kind: "appended",
      firstOffset: -1,
      lastOffset: -1,
    });
    expect(fixture.log.endOffset).toBe(0);
  });
});

describe("writing", () => {
  test("small batches are written synchronously; large ones later and in order, but are readable immediately", async () => {
    const fixture = new LogFixture();
    fixture.append();
    expect(fixture.written).toEqual([0]);
    fixture.append({ bytes: 100_000 });
    fixture.append();
    fixture.append();
    expect([fixture.written, fixture.log.writtenOffset, fixture.log.endOffset]).toEqual([[0], 1, 4]);
    expect(fixture.log.queuedBytes).toBeGreaterThan(100_000);
    expect(await fixture.read(1)).toEqual([
      [1, 1],
      [2, 2],
      [3, 3],
    ]);
    await fixture.run(100);
    expect([fixture.written, fixture.log.writtenOffset, fixture.log.queuedBytes]).toEqual([[0, 1, 2, 3], 4, 0]);
    expect(fixture.content("00000000000000000000.log").length).toBe(fixture.log.sizeBytes);
  });

  test("unwritten batches stay in memory regardless of the budget", async () => {
    const fixture = new LogFixture({}, { tailBytesMax: 0 });
    fixture.append({ bytes: 100_000 });
    expect([fixture.log.queuedBytes > 100_000, fixture.context.tails.bytes]).toEqual([true, 0]);
    expect(await fixture.read(0)).toEqual([[0, 0]]);
    await fixture.run(100);
    expect(fixture.context.tails.bytes).toBe(0);
    expect(await fixture.read(0)).toEqual([[0, 0]]);
  });

  test("a duplicate of a batch that is still being written completes after it", async () => {
    const fixture = new LogFixture();
    const batch = { producerId: 5, producerEpoch: 0, baseSequence: 0, bytes: 100_000 };
    const done: string[] = [];
    fixture.log.appendAsLeader(testBatch(batch), client, () => done.push("first"));
    fixture.log.appendAsLeader(testBatch(batch), client, () => done.push("second"));
    expect(done).toEqual([]);
    await fixture.run(100);
    expect(done).toEqual(["first", "second"]);
  });

  test("flush.messages: an append completes once it is durable", async () => {
    const fixture = new LogFixture({ flushMessages: 1 });
    fixture.append();
    fixture.append();
    expect(fixture.written).toEqual([]);
    await fixture.world.run({ until: () => fixture.written.length === 2, withinMs: 1000 });
    expect(fixture.log.recoveryPoint).toBe(2);
    fixture.node.powerLoss();
    expect(fixture.content("00000000000000000000.log").length).toBe(fixture.log.sizeBytes);
  });

  test("flush.messages: a failed sync is reported to the waiting appends", async () => {
    const fixture = new LogFixture({ flushMessages: 1 });
    fixture.node.disk.inject = (call) => (call.operation === "sync" ? "EIO" : undefined);
    const errors: unknown[] = [];
    for (let index = 0; index < 2; index++)
      fixture.log.appendAsLeader(testBatch(), client, (error) => errors.push(errorCode(error)));
    await fixture.run(100);
    expect([errors, fixture.context.ioErrors.length]).toEqual([["EIO", "EIO"], 1]);
    await expect(fixture.settle(fixture.log.truncateTo(0))).rejects.toThrow("failed");
  });

  test("a bug is not taken for a failed disk, and in a truncation it stops the node", async () => {
    const fixture = new LogFixture();
    fixture.append();
    const bug = Object.assign(new RangeError("a bug"), { code: "ERR_OUT_OF_RANGE" });
    await expect(fixture.log.guarded(() => Promise.reject(bug))).rejects.toBe(bug);
    fixture.log.onTruncated = () => {
      throw bug;
    };
    await expect(fixture.settle(fixture.log.truncateTo(0))).rejects.toThrow(AssertionFailure);
    expect(fixture.context.ioErrors).toEqual([]);
  });

  test.each(["small", "large"])("an I/O error in a %s append fails the log permanently", async (size) => {
    const fixture = new LogFixture();
    fixture.append();
    fixture.node.disk.inject = (call) => (call.operation === "write" ? "EIO" : undefined);
    const errors: (Error | undefined)[] = [];
    for (let index = 0; index < 2; index++)
      fixture.log.appendAsLeader(testBatch({ bytes: size === "large" ? 100_000 : 10 }), client, (error) =>
        errors.push(error),
      );
    await fixture.run(100);
    // The second append is rejected, because the first already failed the log.
    expect(errors.map(errorCode)).toEqual(["EIO"]);
    expect(fixture.context.ioErrors).toHaveLength(1);
    expect(fixture.log.appendAsLeader(testBatch(), client, ignore)).toMatchObject({
      error: ErrorCode.KAFKA_STORAGE_ERROR,
    });
    expect(fixture.log.readTail({ offset: 0, maxBytes: 1, maxOffset: 1, minOneMessage: true })).toMatchObject({
      error: ErrorCode.KAFKA_STORAGE_ERROR,
    });
  });

  test("a full disk during a segment roll fails the log", () => {
    const fixture = new LogFixture({ segmentBytes: 300 });
    fixture.append({ bytes: 100 });
    fixture.node.disk.inject = (call) => (call.operation === "open" ? "ENOSPC" : undefined);
    expect(fixture.log.appendAsLeader(testBatch({ bytes: 200 }), client, ignore)).toMatchObject({
      error: ErrorCode.KAFKA_STORAGE_ERROR,
    });
    expect(fixture.context.ioErrors).toHaveLength(1);
  });
});

test("a flush and a timestamp lookup finish even if the write queue never drains", async () => {
  const fixture = new LogFixture({ segmentBytes: 2_000_000 });
  fixture.node.disk.options.latencyMs = [5, 5];
  let over = false;
  const load = (): void => {
    if (over) return;
    fixture.append({ bytes: 100_000 });
    fixture.world.after(1, load);
  };
  load();
  await fixture.run(50);
  const { endOffset } = fixture.log;
  await fixture.settle(fixture.log.flush());
  expect(fixture.log.recoveryPoint).toBeGreaterThanOrEqual(endOffset);
  expect(await fixture.settle(fixture.log.offsetForTimestamp(1))).toMatchObject({ offset: 0 });
  expect(fixture.log.queuedBytes).toBeGreaterThan(0);
  over = true;
  await fixture.settle(fixture.log.close());
});

describe("segment rolling", () => {
  const bases = (fixture: LogFixture): number[] => fixture.log.segments.map((segment) => segment.baseOffset);

  test("rolls when the batch would make the segment exceed segment.bytes", () => {
    const fixture = new LogFixture({ segmentBytes: 2 * testBatch().length });
    for (let index = 0; index < 5; index++) fixture.append();
    expect(bases(fixture)).toEqual([0, 2, 4]);
  });

  test("rolls after segment.ms, measured by record timestamps, or by the clock if there are none", async () => {
    const stamped = new LogFixture({ segmentMs: 1000 });
    for (const timestamp of [5000, 6000, 6001, 6002]) stamped.append({ timestamp });
    expect(bases(stamped)).toEqual([0, 2]);
    const unstamped = new LogFixture({ segmentMs: 1000 });
    unstamped.append({ timestamp: -1 });
    await unstamped.run(500);
    unstamped.append({ timestamp: -1 });
    await unstamped.run(501);
    unstamped.append({ timestamp: -1 });
    expect(bases(unstamped)).toEqual([0, 2]);
  });

  test("rolls when an index is full, and for every batch if an index has no room at all", () => {
    const fixture = new LogFixture({ segmentIndexBytes: 24, indexIntervalBytes: 0 });
    for (let index = 0; index < 6; index++) fixture.append({ timestamp: 1000 + index });
    expect(bases(fixture)).toEqual([0, 2, 4]);
    const none = new LogFixture({ segmentIndexBytes: 12 });
    for (let index = 0; index < 3; index++) none.append();
    expect(bases(none)).toEqual([0, 1, 2]);
  });

  test("rolls when an offset is too far from the base offset", () => {
    const fixture = new LogFixture();
    fixture.replicate({ baseOffset: 0 });
    fixture.replicate({ baseOffset: 2 ** 31 - 1 }, { baseOffset: 2 ** 31 + 5 });
    fixture.replicate({ baseOffset: 2 ** 33 });
    expect(bases(fixture)).toEqual([0, 2 ** 31, 2 ** 33]);
  });

  test("preallocates active indexes, and trims them on roll after the final time index entry", async () => {
    const fixture = new LogFixture({ segmentBytes: 1000, indexIntervalBytes: 0, segmentIndexBytes: 1001 });
    for (let index = 0; fixture.log.segments.length < 2; index++)
      fixture.append({ bytes: 100, timestamp: 1000 + index });
    const [first, second] = fixture.log.segments;
    const count = second?.baseOffset ?? 0;
    const files = fixture.files();
    expect(files.get("00000000000000000000.index")).toBe(8 * (count - 1));
    expect(files.get("00000000000000000000.timeindex")).toBe(12 * (count - 1));
    expect(files.get(`${String(count).padStart(20, "0")}.index`)).toBe(1000);
    expect(files.get(`${String(count).padStart(20, "0")}.timeindex`)).toBe(996);
    expect(await fixture.settle(first?.largestTimestamp() ?? Promise.resolve(0))).toBe(1000 + count - 1);
  });

  test("keeps a preallocated segment at full size until it rolls", async () => {
    const fixture = new LogFixture({ segmentBytes: 1000, preallocate: true });
    for (let index = 0; index < 12; index++) fixture.append({ bytes: 100 });
    expect(fixture.log.segments.length).toBe(3);
    await fixture.run(1000);
    const [first] = fixture.log.segments;
    expect(fixture.files().get("00000000000000000000.log")).toBe(first?.sizeBytes);
    expect([...fixture.files()].filter(([name, size]) => name.endsWith(".log") && size === 1000)).toHaveLength(1);
    expect((await fixture.readAll()).length).toBe(12);
  });
});

describe("a follower", () => {
  test("keeps the leader's offsets, gaps and epochs", async () => {
    const fixture = new LogFixture();
    fixture.replicate({ baseOffset: 10, count: 2, leaderEpoch: 3 }, { baseOffset: 20, leaderEpoch: 5 });
    expect(await fixture.readAll()).toEqual([
      [10, 11],
      [20, 20],
    ]);
    expect(await fixture.read(13)).toEqual([[20, 20]]);
    expect([fixture.log.endOffset, fixture.log.latestEpoch]).toEqual([21, 5]);
    expect(fixture.log.endOffsetForEpoch(3)).toEqual({ epoch: 3, endOffset: 20 });
    expect(fixture.log.endOffsetForEpoch(4)).toEqual({ epoch: 3, endOffset: 20 });
    expect(fixture.log.endOffsetForEpoch(5)).toEqual({ epoch: 5, endOffset: 21 });
  });

  test.each([0, 1024 * 1024])(
    "serves reads across gaps, which stay inside segments, with a tail cache of %i bytes",
    async (tailBytesMax) => {
      const fixture = new LogFixture({ segmentBytes: 3 * testBatch().length }, { tailBytesMax });
      for (const baseOffset of [0, 10, 20, 35, 36, 50, 70]) fixture.replicate({ baseOffset });
      expect(fixture.log.segments.map((segment) => segment.baseOffset)).toEqual([0, 21, 51]);
      for (const limits of [{ maxBytes: 1 }, {}]) {
        const offsets: number[] = [];
        for (let offset = 0; offset < fixture.log.endOffset; offset = (offsets.at(-1) ?? Infinity) + 1)
          offsets.push(...(await fixture.read(offset, limits)).map(([, last]) => last));
        expect(offsets).toEqual([0, 10, 20, 35, 36, 50, 70]);
      }
    },
  );

  test("splits a fetch across segments, and completes once all of it is written", async () => {
    const fixture = new LogFixture({ segmentBytes: 1000 });
    let done = 0;
    const batches = Array.from({ length: 40 }, (_, index) =>
      testBatch({ baseOffset: index, bytes: 100, leaderEpoch: 0 }),
    );
    fixture.log.appendAsFollower(Buffer.concat(batches), () => done++);
    expect([fixture.log.segments.length, done]).toEqual([8, 1]);
    expect((await fixture.readAll()).length).toBe(40);
  });

  test("rejects batches that start below its end offset, are corrupt or are out of order", () => {
    const fixture = new LogFixture();
    fixture.replicate({ baseOffset: 0, count: 5 });
    expect(fixture.replicate({ baseOffset: 3, count: 5 })).toEqual({
      kind: "unexpected-offset",
      firstOffset: 3,
      lastOffset: 7,
    });
    expect(fixture.replicate({ baseOffset: 3 }, { baseOffset: 9, count: 2 })).toEqual({
      kind: "unexpected-offset",
      firstOffset: 3,
      lastOffset: 10,
    });
    const damaged = testBatch({ baseOffset: 5 });
    damaged[70] = 99;
    const shuffled = Buffer.concat([testBatch({ baseOffset: 9 }), testBatch({ baseOffset: 8 })]);
    for (const bytes of [damaged, shuffled])
      expect(fixture.log.appendAsFollower(bytes, ignore)).toMatchObject({ error: ErrorCode.CORRUPT_MESSAGE });
    expect(fixture.log.endOffset).toBe(5);
  });

  test("appends only the complete batches of a fetch", () => {
    const fixture = new LogFixture();
    const bytes = Buffer.concat([testBatch({ baseOffset: 0 }), testBatch({ baseOffset: 1 }).subarray(0, 65)]);
    expect(fixture.log.appendAsFollower(bytes, ignore)).toMatchObject({ lastOffset: 0 });
  });
});

describe("transactions", () => {
  const txn = { producerEpoch: 0, transactional: true };

  test("the last stable offset stops at the oldest open transaction, and aborted ones are listed", () => {
    const fixture = new LogFixture();
    const marker = (producerId: number, committed: boolean): number =>
      fixture.appendBytes(
        buildEndTxnMarker(producerId, 0, { committed, coordinatorEpoch: 0, timestamp: 1000 }),
        0,
        "coordinator",
      );
    const stable = (): number => {
      fixture.log.setHighWatermark(fixture.log.endOffset);
      return fixture.log.lastStableOffset;
    };
    fixture.append({ ...txn, producerId: 1, baseSequence: 0 });
    fixture.append({ ...txn, producerId: 2, baseSequence: 0 });
    fixture.append();
    expect(stable()).toBe(0);
    expect(marker(1, false)).toBe(3);
    expect(stable()).toBe(1);
    expect(marker(2, true)).toBe(4);
    expect(fixture.log.lastStableOffset).toBe(1);
    expect(stable()).toBe(5);
    expect(fixture.log.abortedTransactions(0, 5)).toEqual([
      { producerId: 1, firstOffset: 0, lastOffset: 3, lastStableOffset: 1 },
    ]);
    expect(fixture.log.abortedTransactions(4, 5)).toEqual([]);
  });
});

describe("offsets", () => {
  test("the high watermark stays between start and end, and advances only forward", () => {
    const fixture = new LogFixture();
    fixture.append({ count: 10 });
    expect([fixture.log.setHighWatermark(99), fixture.log.setHighWatermark(4)]).toEqual([10, 4]);
    expect([
      fixture.log.advanceHighWatermark(3),
      fixture.log.advanceHighWatermark(4),
      fixture.log.advanceHighWatermark(7),
    ]).toEqual([false, false, true]);
    expect(() => fixture.log.advanceHighWatermark(11)).toThrow("exceeds the log end offset");
  });

  test("the start offset advances up to the high watermark, and never moves back", async () => {
    const fixture = new LogFixture({ segmentBytes: 300 });
    for (let index = 0; index < 9; index++) fixture.append({ bytes: 100, leaderEpoch: index });
    fixture.log.setHighWatermark(5);
    expect(fixture.log.advanceStartOffset(6)).toMatchObject({ error: ErrorCode.OFFSET_OUT_OF_RANGE });
    expect(fixture.log.advanceStartOffset(5)).toBeUndefined();
    expect(fixture.log.advanceStartOffset(2)).toBeUndefined();
    expect([fixture.log.startOffset, fixture.log.startEpoch]).toEqual([5, 5]);
    expect(fixture.log.endOffsetForEpoch(2)).toEqual({ epoch: 2, endOffset: 5 });
    await expect(fixture.read(4)).rejects.toThrow("out of range for t-0");
    expect((await fixture.read(5))[0]).toEqual([5, 5]);
    expect(await fixture.settle(fixture.log.deleteOldSegments())).toBe(5);
  });
});

describe("lowering segment.index.bytes", () => {
  test("loses no index entry of the active segment", async () => {
    const fixture = new LogFixture({ indexIntervalBytes: 0 });
    for (let count = 0; count < 50; count++) fixture.append({ timestamp: 1000 + count });
    const bytes = await fixture.settle(fixture.log.segments[0]?.indexBytes() ?? Promise.reject(new Error("a segment")));
    await fixture.settle(fixture.log.close());
    await fixture.reopen({ clean: true, config: { ...defaultLogConfig, segmentIndexBytes: 48 } });
    await fixture.settle(fixture.log.close());
    await fixture.reopen({ clean: true });
    expect(
      await fixture.settle(fixture.log.segments[0]?.indexBytes() ?? Promise.reject(new Error("a segment"))),
    ).toEqual(bytes);
  });
});

describe("truncation", () => {
  const filled = (): LogFixture => {
    const fixture = new LogFixture({ segmentBytes: 1000, indexIntervalBytes: 100 });
    for (let index = 0; index < 40; index++) {
      fixture.append({
        count: 2,
        bytes: 40,
        timestamp: 1000 + 10 * index,
        leaderEpoch: Math.floor(index / 10),
        producerId: 7,
        producerEpoch: 0,
        baseSequence: 2 * index,
      });
    }
    return fixture;
  };

  test("leaves a prefix from which the log continues normally", async () => {
    for (const offset of [0, 1, 2, 13, 38, 40, 79]) {
      const fixture = filled();
      const before = await fixture.readAll();
      expect(await fixture.settle(fixture.log.truncateTo(offset))).toBe(true);
      const kept = before.filter(([, last]) => last < offset);
      expect(await fixture.readAll()).toEqual(kept);
      // Each batch has two records and is removed whole.
      const end = offset - (offset % 2);
      expect([fixture.log.endOffset, fixture.log.highWatermark, fixture.log.writtenOffset]).toEqual([end, 0, end]);
      expect(
        fixture.append({ producerId: 7, producerEpoch: 0, baseSequence: end, timestamp: 5000, leaderEpoch: 9 }),
      ).toBe(end);
      expect(fixture.log.endOffsetForEpoch(8)?.endOffset).toBe(end);
      expect(await fixture.settle(fixture.log.offsetForTimestamp(4000))).toMatchObject({ offset: end });
      await fixture.settle(fixture.log.close());
      await fixture.reopen({ clean: true });
      expect(await fixture.readAll()).toEqual([...kept, [end, end]]);
    }
  });

  test("inside a multi-batch append leaves the remaining batches readable", async () => {
    const fixture = new LogFixture();
    fixture.replicate({ baseOffset: 0 });
    fixture.replicate({ baseOffset: 1 }, { baseOffset: 2 }, { baseOffset: 3 });
    await fixture.settle(fixture.log.truncateTo(3));
    const kept = [
      [0, 0],
      [1, 1],
      [2, 2],
    ];
    expect(await fixture.readAll()).toEqual(kept);
    fixture.replicate({ baseOffset: 3, leaderEpoch: 1 });
    expect(await fixture.readAll()).toEqual([...kept, [3, 3]]);
  });

  test("discards file positions cached by a concurrent read", async () => {
    for (let before = 0; ; before++) {
      const fixture = new LogFixture({}, { tailBytesMax: 0 });
      for (let index = 0; index < 4; index++) fixture.append({ producerId: 7, producerEpoch: 0, baseSequence: index });
      await fixture.read(0, { maxOffset: 1 });
      let operations = 0;
      fixture.node.disk.inject = () => void operations++;
      let isOver = false;
      const truncation = fixture.log.truncateTo(2).finally(() => (isOver = true));
      await fixture.world.run({ until: () => isOver || operations > before, withinMs: 1000 });
      if (operations <= before) break;
      await fixture.read(1);
      await fixture.settle(truncation);
      for (let index = 0; index < 3; index++) fixture.append({ bytes: 50 });
      expect(await fixture.read(4), `after ${before} operations`).toEqual([[4, 4]]);
    }
  });

  test("at or above the end offset drops only leader epochs without records", async () => {
    const fixture = filled();
    fixture.log.assignEpoch(20, 80);
    expect(await fixture.settle(fixture.log.truncateTo(80))).toBe(false);
    expect([fixture.log.latestEpoch, fixture.log.endOffset]).toEqual([3, 80]);
  });

  test("rolls back producer state, so sequence numbers continue from the last kept batch", async () => {
    const fixture = filled();
    await fixture.settle(fixture.log.truncateTo(50));
    const append = (baseSequence: number) =>
      fixture.log.appendAsLeader(testBatch({ producerId: 7, producerEpoch: 0, baseSequence }), client, ignore);
    expect(append(60)).toMatchObject({ error: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER });
    expect(append(50)).toMatchObject({ kind: "appended", duplicate: false });
  });

  test("keeps the age of an older segment that becomes active again", async () => {
    const fixture = new LogFixture({ segmentMs: 1000, segmentBytes: 3 * testBatch().length });
    for (const timestamp of [5000, 5001, 5002, 5003]) fixture.append({ timestamp });
    await fixture.settle(fixture.log.truncateTo(2));
    fixture.append({ timestamp: 6001 });
    expect(fixture.log.segments.map((segment) => segment.baseOffset)).toEqual([0, 2]);
    await fixture.settle(fixture.log.close());
    await fixture.reopen({ clean: true });
    fixture.append({ timestamp: 7002 });
    expect(fixture.log.segments.length).toBe(3);
  });

  test("of a log without producers still lets later producers survive a clean shutdown", async () => {
    const fixture = new LogFixture();
    for (let count = 0; count < 10; count++) fixture.append();
    await fixture.settle(fixture.log.close());
    await fixture.reopen({ clean: true });
    await fixture.settle(fixture.log.truncateTo(5));
    fixture.append({ producerId: 7, producerEpoch: 0, baseSequence: 0 });
    await fixture.settle(fixture.log.close());
    await fixture.reopen({ clean: true });
    expect([...fixture.log.producers.keys()]).toEqual([7]);
  });

  test("fails with ERR_LOG_STORAGE if a pending write fails", async () => {
    const fixture = new LogFixture();
    fixture.append({ bytes: 900_000 });
    const truncation = fixture.log.truncateTo(0).then(() => undefined, errorCode);
    fixture.node.disk.inject = ({ operation }) => (operation === "write" ? "EIO" : undefined);
    expect(await fixture.settle(truncation)).toBe("ERR_LOG_STORAGE");
  });

  test("rejects appends while it runs, and accepts them afterwards", async () => {
    const fixture = filled();
    const truncation = fixture.log.truncateTo(50);
    expect(fixture.log.appendAsLeader(testBatch(), client, ignore)).toMatchObject({
      error: ErrorCode.NOT_LEADER_OR_FOLLOWER,
    });
    await fixture.settle(truncation);
    expect(fixture.append()).toBe(50);
  });

  test("waits for pending writes", async () => {
    const fixture = new LogFixture();
    for (const bytes of [10, 900_000, 10]) fixture.append({ bytes });
    await fixture.settle(fixture.log.truncateTo(2));
    expect([fixture.log.endOffset, fixture.written]).toEqual([2, [0, 1, 2]]);
    expect(await fixture.readAll()).toEqual([
      [0, 0],
      [1, 1],
    ]);
  });

  test("below the first segment, or in full, restarts the log at that offset", async () => {
    const fixture = new LogFixture();
    fixture.replicate({ baseOffset: 100, count: 10, leaderEpoch: 1 });
    await fixture.settle(fixture.log.truncateFullyAndStartAt(1000));
    expect([
      fixture.log.startOffset,
      fixture.log.endOffset,
      fixture.log.highWatermark,
      fixture.log.latestEpoch,
    ]).toEqual([1000, 1000, 1000, undefined]);
    fixture.replicate({ baseOffset: 1000 });
    expect(await fixture.readAll()).toEqual([[1000, 1000]]);
    await fixture.settle(fixture.log.truncateTo(500));
    expect([fixture.log.startOffset, fixture.log.endOffset]).toEqual([500, 500]);
    await fixture.settle(fixture.log.truncateFullyAndStartAt(500));
    fixture.replicate({ baseOffset: 500 });
    expect(await fixture.readAll()).toEqual([[500, 500]]);
  });

  test("removes files after file.delete.delay.ms", async () => {
    const fixture = filled();
    const deleted = (): number => [...fixture.files().keys()].filter((name) => name.endsWith(".deleted")).length;
    await fixture.settle(fixture.log.truncateTo(0));
    expect(deleted()).toBeGreaterThan(0);
    await fixture.run(59_000);
    expect(deleted()).toBeGreaterThan(0);
    await fixture.run(2_000);
    expect(deleted()).toBe(0);
  });
});

describe("retention", () => {
  const filled = (config: object): LogFixture => {
    const fixture = new LogFixture({ segmentBytes: 3 * testBatch().length, ...config });
    const wallMs = fixture.node.host.clock.wallMs();
    for (let index = 0; index < 12; index++) fixture.append({ timestamp: wallMs - 12_000 + 1000 * index });
    return fixture;
  };

  test("by time: deletes expired segments below the high watermark, oldest first", async () => {
    const fixture = filled({ retentionMs: 7_500 });
    expect(await fixture.settle(fixture.log.deleteOldSegments())).toBe(0);
    fixture.log.setHighWatermark(5);
    expect(await fixture.settle(fixture.log.deleteOldSegments())).toBe(1);
    expect(fixture.log.startOffset).toBe(3);
    fixture.log.setHighWatermark(12);
    expect(await fixture.settle(fixture.log.deleteOldSegments())).toBe(0);
    await fixture.run(2_000);
    expect(await fixture.settle(fixture.log.deleteOldSegments())).toBe(1);
    await fixture.run(20_000);
    expect(await fixture.settle(fixture.log.deleteOldSegments())).toBe(2);
    expect([fixture.log.startOffset, fixture.log.endOffset, fixture.log.segments.length]).toEqual([12, 12, 1]);
    expect(await fixture.settle(fixture.log.deleteOldSegments())).toBe(0);
    expect(fixture.append()).toBe(12);
  });

  test("of many segments takes several turns of the event loop, and ends when the log is closed", async () => {
    const many = (): LogFixture => {
      const fixture = new LogFixture({ segmentBytes: testBatch().length, segmentIndexBytes: 100, retentionMs: 1 });
      for (let index = 0; index < 250; index++) fixture.append();
      fixture.log.setHighWatermark(250);
      return fixture;
    };
    const [whole, closed] = [many(), many()];
    expect(await whole.settle(whole.log.deleteOldSegments())).toBe(250);
    expect([whole.log.startOffset, whole.log.segments.length]).toEqual([250, 1]);

    const deleting = closed.log.deleteOldSegments();
    await closed.world.run({ until: () => closed.log.segments.length < 200 });
    expect(closed.log.segments.length).toBe(151);
    await closed.settle(Promise.all([closed.log.close(), deleting]));
    await closed.reopen({ clean: true, recoveryPoint: 250, highWatermark: 250 });
    await closed.settle(closed.log.deleteOldSegments());
    expect([closed.log.startOffset, closed.log.endOffset, closed.log.segments.length]).toEqual([250, 250, 1]);
  });

  test("by size: deletes the oldest segments as long as retention.bytes remain", async () => {
    const fixture = filled({ retentionMs: -1, retentionBytes: 5 * testBatch().length });
    fixture.log.setHighWatermark(12);
    expect(await fixture.settle(fixture.log.deleteOldSegments())).toBe(2);
    expect(fixture.log.startOffset).toBe(6);
  });

  test("calls onStartMoved only after the start offset has moved", async () => {
    const fixture = filled({ retentionMs: -1, retentionBytes: 5 * testBatch().length });
    const starts: number[] = [];
    fixture.log.onStartMoved = () => starts.push(fixture.log.startOffset);
    fixture.log.setHighWatermark(12);
    expect(fixture.log.advanceStartOffset(2)).toBeUndefined();
    expect(fixture.log.advanceStartOffset(2)).toBeUndefined();
    expect(fixture.log.advanceStartOffset(13)).toMatchObject({ error: ErrorCode.OFFSET_OUT_OF_RANGE });
    expect(await fixture.settle(fixture.log.deleteOldSegments())).toBe(2);
    expect(starts).toEqual([2, 6]);
    expect(fixture.log.advanceStartOffset(10)).toBeUndefined();
    // Segments below the start offset are deleted, but the offset does not move.
    expect(await fixture.settle(fixture.log.deleteOldSegments())).toBe(1);
    expect(starts).toEqual([2, 6, 10]);
  });

  test("a compact-only topic loses only segments below its start offset", async () => {
    const fixture = filled({ cleanupPolicy: ["compact"], retentionMs: 1, retentionBytes: 1 });
    fixture.log.setHighWatermark(12);
    fixture.log.advanceStartOffset(7);
    expect(await fixture.settle(fixture.log.deleteOldSegments())).toBe(2);
    expect(fixture.log.segments[0]?.baseOffset).toBe(6);
  });

  test("reads of a segment that is being deleted succeed or return OFFSET_OUT_OF_RANGE", async () => {
    const fixture = new LogFixture(
      { segmentBytes: 1000, retentionBytes: 1, fileDeleteDelayMs: 0 },
      { tailBytesMax: 0, cacheBytesMax: 0 },
    );
    for (let index = 0; index < 40; index++) fixture.append({ bytes: 100 });
    fixture.log.setHighWatermark(40);
    const reads = Array.from({ length: 20 }, (_, index) =>
      fixture.log.read({ offset: index, maxBytes: 1000, maxOffset: 40, minOneMessage: true }),
    );
    const deletion = fixture.log.deleteOldSegments();
    const results = await fixture.settle(Promise.all(reads));
    await fixture.settle(deletion);
    await fixture.run(1000);
    expect(results.every((result) => result.kind === "read" || result.error === ErrorCode.OFFSET_OUT_OF_RANGE)).toBe(
      true,
    );
    expect(fixture.context.ioErrors).toEqual([]);
    expect(fixture.node.resources.files.filter((path) => path.includes("00000000000000000000"))).toEqual([]);
  });
});

describe("timestamp lookups", () => {
  test("find the first record at or after any timestamp, from memory and from files", async () => {
    const batches = fc.array(fc.array(fc.integer({ min: 0, max: 60 }), { minLength: 1, maxLength: 3 }), {
      minLength: 1,
      maxLength: 25,
    });
    await fc.assert(
      fc.property(batches, fc.nat(30), async (all, start) => {
        const fixture = new LogFixture({ segmentBytes: 600, indexIntervalBytes: 150 }, { cacheBytesMax: 0 });
        const records: { offset: number; timestamp: number }[] = [];
        for (const timestamps of all) {
          // Timestamps in a `testBatch` increase by one millisecond per record.
          const [timestamp = 0] = timestamps;
          const offset = fixture.append({ count: timestamps.length, timestamp });
          for (let index = 0; index < timestamps.length; index++)
            records.push({ offset: offset + index, timestamp: timestamp + index });
        }
        fixture.log.setHighWatermark(fixture.log.endOffset);
        fixture.log.advanceStartOffset(Math.min(start, fixture.log.endOffset));
        for (let timestamp = 0; timestamp <= 64; timestamp += 4) {
          const expected = records.find((record) => record.offset >= start && record.timestamp >= timestamp);
          const found = await fixture.settle(fixture.log.offsetForTimestamp(timestamp));
          expect(found && { offset: found.offset, timestamp: found.timestamp }).toEqual(expected);
        }
        const max = Math.max(...records.map((record) => record.timestamp));
        expect((await fixture.settle(fixture.log.offsetOfMaxTimestamp()))?.offset).toBe(
          records.find((record) => record.timestamp === max)?.offset,
        );
      }),
      { numRuns: 60 },
    );
  });

  test("find the exact record in a compressed v1 batch, wherever the index starts the scan", async () => {
    const fixture = new LogFixture({ indexIntervalBytes: 0 });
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
      expect(fixture.log.appendAsFollower(wrapper, ignore)).toMatchObject({ kind: "appended" });
    }
    for (let offset = 0; offset < 20; offset++) {
      expect(await fixture.settle(fixture.log.offsetForTimestamp(1000 + offset))).toMatchObject({
        offset,
      });
    }
  });

  test("ListOffsets v0 uses the segments' modification times", async () => {
    const fixture = new LogFixture({ segmentBytes: 2 * testBatch().length });
    for (let index = 0; index < 6; index++) {
      fixture.append();
      await fixture.run(1000);
    }
    const wallMs = fixture.node.host.clock.wallMs();
    expect(await fixture.settle(fixture.log.segmentOffsetsBefore(-1, 10))).toEqual([6, 4, 2, 0]);
    expect(await fixture.settle(fixture.log.segmentOffsetsBefore(-2, 10))).toEqual([0]);
    expect(await fixture.settle(fixture.log.segmentOffsetsBefore(-1, 2))).toEqual([6, 4]);
    expect(await fixture.settle(fixture.log.segmentOffsetsBefore(wallMs - 2500, 10))).toEqual([2, 0]);
    expect(await fixture.settle(fixture.log.segmentOffsetsBefore(0, 10))).toEqual([]);
  });
});
