import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { describe, expect, test, vi } from "vitest";
import { BufferPool } from "../../../lib/bytes/buffer-pool.ts";
import { ENTRY_BYTES, TailBudget, TailCache, UNREAD_APPENDS_MAX } from "./tail-cache.ts";
import { testBatch } from "../testing.ts";

const BATCH = testBatch({ bytes: 5000 });

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

function stage(batches: number, { isFollower = false } = {}) {
  const pool = new BufferPool({ poisons: true });
  const budget = new TailBudget(batches * (BATCH.length + ENTRY_BYTES), pool);
  const tail = new TailCache(budget, 0);
  let offset = 0;
  /** Appends like a produce request, which releases its own reference immediately. */
  const append = (batch = pool.copyOf(BATCH)): (() => void) => {
    batch.writeBigInt64BE(BigInt(offset), 0);
    const written = tail.add(batch, offset++, isFollower);
    pool.release(batch);
    return written;
  };
  const read = (from: number) => tail.read({ offset: from, maxBytes: 1e6, maxOffset: offset, minOneMessage: true });
  return { pool, budget, tail, append, read };
}

describe("a follower's tail cache", () => {
  test("has a batch only until it is written, if nobody reads", () => {
    const { pool, budget, tail, append } = stage(1000, { isFollower: true });
    const [first, second] = [append(), append()];
    first();
    expect([tail.startOffset, tail.bytesBetween(1, 2)]).toEqual([1, BATCH.length]);
    second();
    expect([tail.startOffset, budget.bytes]).toEqual([2, 0]);
    expect(pool.freeBytes).toBeGreaterThanOrEqual(2 * BATCH.length);
  });

  test("keeps batches for a reader, and drops them when it has gone", () => {
    const { budget, tail, append, read } = stage(1000, { isFollower: true });
    append()();
    expect(read(0)).toBeUndefined();
    for (let offset = 1; offset < 200; offset++) {
      append()();
      expect(read(offset)?.nextOffset).toBe(offset + 1);
    }
    for (let count = 0; count < UNREAD_APPENDS_MAX; count++) append()();
    expect(tail.startOffset).toBe(1);
    append()();
    expect([tail.startOffset, budget.bytes]).toEqual([201 + UNREAD_APPENDS_MAX, 0]);
  });

  test("counts the bytes for a fetch that waits at its end, however many batches that takes", () => {
    const { tail, append } = stage(1000, { isFollower: true });
    for (let end = 0; end < 3 * UNREAD_APPENDS_MAX; end++) {
      expect(tail.bytesBetween(0, end)).toBe(end * BATCH.length);
      append()();
    }
  });
});

describe("tail cache memory", () => {
  test("is released when the budget evicts a written entry", () => {
    const { pool, append } = stage(3);
    for (let times = 0; times < 3; times++) append()();
    expect(pool.freeBytes).toBe(0);
    append()();
    expect(pool.freeBytes).toBeGreaterThan(BATCH.length);
  });

  test("is released for a deleted topic, even while an older entry of another log stays cached", async () => {
    const { budget, append } = stage(1000);
    append()();
    const collected: WeakRef<Buffer>[] = [];
    (() => {
      const deleted = new TailCache(budget, 0);
      for (let offset = 0; offset < 10; offset++) {
        const batch = Buffer.from(BATCH);
        collected.push(new WeakRef(batch));
        deleted.add(batch, offset)();
      }
      deleted.truncateTo(0);
    })();
    append()();
    // A WeakRef keeps its target alive until the current turn ends.
    await vi.waitFor(() => {
      collectGarbage();
      expect(collected.filter((each) => each.deref() !== undefined)).toEqual([]);
    });
  });

  test("is released even if an earlier write of another log is stalled", () => {
    const { pool, budget, append } = stage(1);
    append();
    const other = new TailCache(budget, 0);
    for (const offset of [0, 1]) {
      const batch = pool.copyOf(BATCH);
      const written = other.add(batch, offset);
      pool.release(batch);
      written();
    }
    expect([pool.freeBytes > BATCH.length, other.startOffset]).toEqual([true, 1]);
  });

  test("is kept until the write completes, even after a truncation drops the entry", () => {
    const { pool, tail, append } = stage(3);
    const written = append();
    tail.truncateTo(0);
    expect(pool.freeBytes).toBe(0);
    written();
    expect(pool.freeBytes).toBeGreaterThan(BATCH.length);
  });

  test("is kept until a reader releases it", () => {
    const { pool, append, read } = stage(1);
    append()();
    const chunk = read(0)?.chunks[0] ?? Buffer.alloc(0);
    const before = Buffer.from(chunk);
    append()();
    expect([pool.freeBytes, chunk.equals(before)]).toEqual([0, true]);
    pool.release(chunk);
    expect(pool.freeBytes).toBeGreaterThan(BATCH.length);
  });

  test("for small batches is close to their size, whatever is allocated between them", () => {
    const { append, read } = stage(100);
    const small = testBatch({ bytes: 200 });
    const sent = Array.from({ length: 1000 }, () => {
      const batch = Buffer.from(small);
      append(batch)();
      Buffer.allocUnsafe(3000);
      return batch;
    });
    const chunks = read(0)?.chunks ?? [];
    expect(Buffer.concat(chunks).equals(Buffer.concat(sent))).toBe(true);
    const keptAlive = [...new Set(chunks.map(({ buffer }) => buffer))].reduce(
      (sum, { byteLength }) => sum + byteLength,
      0,
    );
    expect(keptAlive).toBeLessThan(1.1 * sent.length * small.length);
  });

  test("for the batches of one request is that request, counted once until the last of them is evicted", () => {
    const { pool, budget, tail, append } = stage(40);
    const request = pool.take(10 * BATCH.length);
    const batches = Array.from({ length: 10 }, (_, at) => request.subarray(at * BATCH.length, (at + 1) * BATCH.length));
    const tails = batches.map((batch) => {
      BATCH.copy(batch);
      const own = new TailCache(budget, 0);
      own.add(batch, 0)();
      return own;
    });
    pool.release(request);
    const chunk = tails[9]?.read({ offset: 0, maxBytes: 1e6, maxOffset: 1, minOneMessage: true })?.chunks[0];
    expect([chunk?.buffer === request.buffer, budget.bytes]).toEqual([
      true,
      request.buffer.byteLength + 10 * ENTRY_BYTES,
    ]);
    pool.release(request);
    for (const each of tails.slice(1)) each.truncateTo(0);
    expect([pool.freeBytes, budget.bytes]).toEqual([0, request.buffer.byteLength + ENTRY_BYTES]);
    while (tails[0]?.startOffset === 0) append()();
    expect(pool.freeBytes).toBe(request.buffer.byteLength);
    tail.truncateTo(0);
    expect(budget.bytes).toBe(0);
  });

  test("for a small part of a request that would fill the cache is a copy, and the request is held until the part is written", () => {
    const { pool, tail, read } = stage(9);
    const request = pool.take(20 * BATCH.length);
    BATCH.copy(request);
    const written = tail.add(request.subarray(0, BATCH.length), 0);
    pool.release(request);
    expect(pool.freeBytes).toBe(0);
    written();
    expect(pool.freeBytes).toBeGreaterThanOrEqual(20 * BATCH.length);
    tail.startOffset = 0;
    expect(tail.read({ offset: 0, maxBytes: 1e6, maxOffset: 1, minOneMessage: true })?.chunks[0]?.equals(BATCH)).toBe(
      true,
    );
    expect(read(0)).toBeDefined();
  });
});

test("a batch in Node's shared pool counts with its own size, so that simulated runs repeat", () => {
  const budget = new TailBudget(1024 * 1024, new BufferPool({ bytesMin: 64 }));
  const batch = Buffer.from(testBatch({ bytes: 100 }));
  expect(batch.buffer.byteLength).toBeGreaterThanOrEqual(Buffer.poolSize);
  new TailCache(budget, 0).add(batch, 0)();
  expect(budget.bytes).toBe(batch.length + ENTRY_BYTES);
});
