import { expect, test } from "vitest";
import type { FileRange } from "../../../host/file-range.ts";
import { Loan } from "../../../host/loan.ts";
import { must } from "../../../lib/assert.ts";
import { segmentFileName } from "../files/names.ts";
import type { LogConfig } from "../log-config.ts";
import { LogFixture, offsetsIn } from "../testing.ts";
import type { ReadLimits } from "./tail-cache.ts";

/** Forty batches of one record and about 170 bytes. None is in the tail cache, and all but the first are indexed. */
async function filled(config: Partial<LogConfig> = {}) {
  const fixture = new LogFixture({ indexIntervalBytes: 1, ...config }, { tailBytesMax: 0 });
  for (let count = 0; count < 40; count++) fixture.append({ bytes: 100 });
  await fixture.settle(fixture.log.flush());
  fixture.log.setHighWatermark(40);
  const read = (offset: number, limits: Partial<ReadLimits> = {}) => {
    const usual = { offset, maxBytes: 900, maxOffset: 40, minOneMessage: true, acceptsRange: () => true };
    return fixture.settle(fixture.log.read({ ...usual, ...limits }));
  };
  const rangeAt = async (offset: number, limits?: Partial<ReadLimits>): Promise<FileRange | undefined> => {
    const result = await read(offset, limits);
    if (result.kind === "refused") throw new Error(result.message);
    return result.range;
  };
  /** Checks that a thread would get the same bytes as an ordinary read, or none either. */
  const offsetsOf = async (found: FileRange | undefined) => {
    const range = must(found, "a range");
    const bytes = Buffer.alloc(range.length);
    const isRead = await fixture.settle(range.read(bytes, 0));
    const loan = new Loan();
    const lent = range.lend(loan, 1);
    const rest = Buffer.alloc(lent?.length ?? 0);
    lent?.file.readSync(rest, lent.position);
    loan.end();
    expect(rest).toEqual(bytes.subarray(1, isRead ? undefined : 1));
    return isRead ? offsetsIn(bytes).map(([first]) => first) : undefined;
  };
  return { fixture, read, rangeAt, offsetsOf };
}

test("a read that continues another gets a range of whole batches within its limits", async () => {
  const { rangeAt, offsetsOf } = await filled();
  expect(await rangeAt(0)).toBeUndefined();
  expect(await offsetsOf(await rangeAt(5))).toEqual([5, 6, 7, 8, 9]);
  expect(await offsetsOf(await rangeAt(10, { maxOffset: 12 }))).toEqual([10, 11]);
  expect(await rangeAt(12, { acceptsRange: () => false, maxBytes: 200 })).toBeUndefined();
  expect((await offsetsOf(await rangeAt(13, { maxBytes: 1e6 })))?.at(-1)).toBe(39);
});

test("a repeated read verifies, and so finds the damage in a range", async () => {
  const { fixture, read, rangeAt, offsetsOf } = await filled();
  const damaged: number[] = [];
  fixture.log.onCorrupt = (base) => damaged.push(base);
  fixture.node.disk.corrupt(`${fixture.directory}/${segmentFileName(0, "log")}`, 1000);
  await read(0);
  await rangeAt(5);
  const later = await rangeAt(10);
  expect(await read(5)).toMatchObject({ kind: "refused" });
  expect(damaged).toEqual([0]);
  expect(await offsetsOf(later)).toBeUndefined();
  expect(await rangeAt(15)).toBeUndefined();
});

test("bytes from before a restart, or older than the period, are verified once before they are sent as ranges", async () => {
  const { fixture, rangeAt } = await filled();
  const pass = async () => {
    const ranges = [await rangeAt(0), await rangeAt(5), await rangeAt(10)];
    await rangeAt(15);
    return ranges.map((range) => range !== undefined);
  };
  await fixture.run(fixture.context.verifiedForMs);
  expect(await pass()).toEqual([false, false, false]);
  expect(await pass()).toEqual([false, true, true]);
  await fixture.settle(fixture.log.close());
  await fixture.reopen({ clean: true, recoveryPoint: 40 });
  expect(await pass()).toEqual([false, false, false]);
  expect(await pass()).toEqual([false, true, true]);
});

test("an entry of the index file that points into a batch does not end a range", async () => {
  const { fixture, rangeAt } = await filled();
  await fixture.settle(fixture.log.close());
  const name = segmentFileName(0, "index");
  const index = Buffer.from(fixture.content(name));
  index.writeInt32BE(index.readInt32BE(14 * 8 + 4) - 1, 14 * 8 + 4);
  fixture.write(name, index);
  await fixture.reopen({ clean: true, recoveryPoint: 40 });
  await rangeAt(0, { maxBytes: 1e6 });
  await rangeAt(0);
  expect(await rangeAt(5)).toBeDefined();
  expect(await rangeAt(10)).toBeUndefined();
});

test("a range of batches that this process has indexed is found at once, and ends before a whole batch", async () => {
  const { fixture, read, rangeAt, offsetsOf } = await filled();
  await fixture.settle(fixture.log.truncateTo(8));
  for (let count = 0; count < 10; count++) fixture.append({ count: 3, bytes: 30 });
  await read(0, { maxOffset: 38 });
  const { calls } = fixture.node.disk;
  const limits = { offset: 5, maxBytes: 900, maxOffset: 38, minOneMessage: true, acceptsRange: () => true };
  const first = fixture.log.readTail(limits);
  const second = await rangeAt(14, { maxOffset: 38 });
  expect(fixture.node.disk.calls).toBe(calls);
  expect(first).toMatchObject({ nextOffset: 14 });
  expect(await offsetsOf(second)).toEqual([14, 17, 20, 23, 26]);
});

test("a truncation waits for a send in progress, and then voids the range", async () => {
  const { fixture, rangeAt, offsetsOf } = await filled();
  await rangeAt(0);
  const range = must(await rangeAt(5), "a range");
  const loan = new Loan();
  expect(range.lend(loan, 0)).toBeDefined();
  const truncated = fixture.log.truncateTo(7);
  await fixture.run(1000);
  expect(fixture.log.endOffset).toBe(40);
  loan.end();
  await fixture.settle(truncated);
  for (let count = 0; count < 5; count++) fixture.append({ bytes: 100 });
  expect(await offsetsOf(range)).toBeUndefined();
});

test("a range outlives the deletion of its segment until the file is removed, and never holds up a close", async () => {
  const { fixture, rangeAt, offsetsOf } = await filled({
    segmentBytes: 3000,
    retentionMs: -1,
    fileDeleteDelayMs: 1000,
  });
  await rangeAt(0);
  const deleted = await rangeAt(5);
  await rangeAt(20);
  const open = await rangeAt(25);
  fixture.log.advanceStartOffset(20);
  expect(await fixture.settle(fixture.log.deleteOldSegments())).toBe(1);
  expect(await offsetsOf(deleted)).toEqual([5, 6, 7, 8, 9]);
  await fixture.run(2000);
  expect(await offsetsOf(deleted)).toBeUndefined();
  await fixture.settle(fixture.log.close());
  expect(await offsetsOf(open)).toBeUndefined();
  expect(fixture.context.ioErrors).toEqual([]);
});
