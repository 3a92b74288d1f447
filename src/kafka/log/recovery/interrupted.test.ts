import { expect, test } from "vitest";
import { RecordReader } from "../../records/record-reader.ts";
import { emptyBatch, retainRecords } from "../cleaner/retain.ts";
import { segmentFileName } from "../files/names.ts";
import { LogFixture } from "../testing.ts";

const FIRST = segmentFileName(0, "log");

const CLEANINGS: [string, (batch: Buffer) => Buffer][] = [
  ["whole", (batch) => Buffer.from(batch)],
  ["thinned", (batch) => retainRecords(new RecordReader(), batch, 0, batch.length, { keep: isOdd }).bytes],
  ["emptied", (batch) => emptyBatch(batch, 0)],
];

const FLIPS = [
  { what: "a base offset beyond the log", at: 6, bit: 1 },
  { what: "the base offset of a later batch", at: 7, bit: 16 },
  { what: "a wrong length", at: 9, bit: 1 },
  { what: "a wrong last offset delta", at: 25, bit: 1 },
];

function isOdd({ offset }: RecordReader): boolean {
  return offset % 2 === 1;
}

/** Segments 0, 6, 12 and 18, each with three batches of two records. */
async function closedLog(): Promise<LogFixture> {
  const fixture = new LogFixture({ segmentBytes: 600 });
  for (let index = 0; index < 12; index++) fixture.append({ count: 2, bytes: 40, timestamp: 1000 + 2 * index });
  await fixture.settle(fixture.log.close());
  return fixture;
}

function lastBatchOf(fixture: LogFixture, baseOffset: number): Buffer {
  const bytes = fixture.content(segmentFileName(baseOffset, "log"));
  return Buffer.from(bytes.subarray((2 * bytes.length) / 3));
}

/** Returns the base offsets of the loaded log's segments. */
async function loadWithSwap(fixture: LogFixture, swap: Buffer, deleted: readonly number[] = []): Promise<number[]> {
  fixture.write(`${FIRST}.swap`, swap);
  for (const baseOffset of deleted) {
    const path = `${fixture.directory}/${segmentFileName(baseOffset, "log")}`;
    fixture.node.host.disk.renameSync(path, `${path}.deleted`);
  }
  await fixture.reopen({ recoveryPoint: 24, highWatermark: 24 });
  return fixture.log.segments.map(({ baseOffset }) => baseOffset);
}

test.each(CLEANINGS)("a swap whose last batch is %s is completed, whichever sources are left", async (_, clean) => {
  for (const deleted of [[], [0], [6], [0, 6]]) {
    const fixture = await closedLog();
    expect(await loadWithSwap(fixture, clean(lastBatchOf(fixture, 6)), deleted)).toEqual([0, 12, 18]);
    expect(fixture.log.damage).toBeUndefined();
  }
});

test.each(FLIPS)("a swap with $what is discarded while its sources are there", async ({ at, bit }) => {
  for (const [, clean] of CLEANINGS) {
    const fixture = await closedLog();
    const swap = clean(lastBatchOf(fixture, 0));
    swap[at] ^= bit;
    expect(await loadWithSwap(fixture, swap)).toEqual([0, 6, 12, 18]);
    expect(await fixture.readAll()).toHaveLength(12);
    expect(fixture.log.damage).toBeUndefined();
  }
});

test.each(FLIPS)("a swap with $what is recorded as damage once its sources are gone", async ({ at, bit }) => {
  const fixture = await closedLog();
  const swap = lastBatchOf(fixture, 0);
  swap[at] ^= bit;
  expect(await loadWithSwap(fixture, swap, [0])).toEqual([0, 6, 12, 18]);
  expect(fixture.log.damage).toMatchObject({ isCorrupt: true, from: 0 });
});
