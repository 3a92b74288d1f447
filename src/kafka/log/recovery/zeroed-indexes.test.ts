// @tier gate
import { describe, expect, test } from "vitest";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { CleanerFixture } from "../cleaner/testing.ts";
import { segmentFileName } from "../files/names.ts";
import { PAGE_BYTES } from "../indexes/entry-table.ts";

const CONFIG = { indexIntervalBytes: 1, segmentIndexBytes: 100_000, segmentBytes: 1e6, segmentMs: 1e15 };
/** Both halves of such a timestamp are not zero. */
const EPOCH_MS = 1_700_000_000_000;
/** Zeros in only a part of this offset or producer id change it too. */
const FAR_OFFSET = 0x1_0101_0101;
const PRODUCER = { producerId: 0x1_0101_0101, producerEpoch: 0, transactional: true };

/** A log whose first segment has what `fill` writes. */
async function logWith({ base, isActive }, fill) {
  const fixture = new CleanerFixture(CONFIG, { cleanerConfig: { ioBufferBytes: 1e6 } });
  if (base > 0) await fixture.settle(fixture.log.truncateFullyAndStartAt(base));
  fill(fixture);
  await fixture.ready();
  if (!isActive) fixture.log.skipTo(fixture.log.endOffset + 1);
  await fixture.ready();
  return fixture;
}

/** Runs `check` on a newly loaded log for each page of the file, which turns into zeros before or after the load. */
async function forEachZeroedPage(fixture, kind, check) {
  const { startOffset, endOffset } = fixture.log;
  const name = segmentFileName(startOffset, kind);
  await fixture.settle(fixture.log.close());
  const intact = new Map([...fixture.files().keys()].map((file) => [file, Buffer.from(fixture.content(file))]));
  const { length } = intact.get(name);
  expect(length).toBeGreaterThan(0);
  for (let at = 0; at < length; at += PAGE_BYTES)
    for (const when of ["before", "after"]) {
      for (const file of fixture.files().keys()) fixture.context.disk.removeSync(`${fixture.directory}/${file}`);
      for (const [file, content] of intact) fixture.write(file, content);
      const zeroed = Buffer.from(intact.get(name)).fill(0, at, Math.min(length, at + PAGE_BYTES));
      if (when === "before") fixture.write(name, zeroed);
      await fixture.reopen({ clean: true, recoveryPoint: endOffset, highWatermark: endOffset });
      if (when === "after") fixture.write(name, zeroed);
      await expect(check(), `zeros at ${at}, ${when} the load`).resolves.toBeUndefined();
      expect(fixture.context.ioErrors).toEqual([]);
      await fixture.settle(fixture.log.abandon());
    }
}

/** Commits a value for a key, and then aborts `count` changes of it. */
function abort(fixture, count) {
  fixture.put(["key=committed"]);
  for (let baseSequence = 0; baseSequence < count; baseSequence++) {
    fixture.put(["key=aborted"], { ...PRODUCER, baseSequence });
    const marker = { committed: false, coordinatorEpoch: 0, timestamp: 1000 };
    fixture.appendBytes(buildEndTxnMarker(PRODUCER.producerId, 0, marker), 0, "coordinator");
    fixture.log.setHighWatermark(fixture.log.endOffset);
  }
}

describe.each([
  { base: 0, isActive: false },
  { base: FAR_OFFSET, isActive: false },
  { base: 0, isActive: true },
  { base: FAR_OFFSET, isActive: true },
])("a segment at $base (active: $isActive)", (shape) => {
  const { base, isActive } = shape;

  // A page ends inside the last of 121, 241 and 603 entries. From 1,928 on, a load reads only the last block.
  const large = shortOrFull(base > 0 && !isActive ? [2049] : [], [603, 2041, 2049, 2169]);
  test.each([1, 121, 241, ...large])("shows none of %i aborted records after zeros in its .txnindex", async (count) => {
    const fixture = await logWith(shape, (empty) => abort(empty, count));
    const abortedAt = (offset) => fixture.settle(fixture.log.readAbortedTransactions(offset, offset + 1));
    // The first and the last entry of each block, and of the file.
    const slots = [...Array(count).keys()].filter((slot) => (slot + 1) % 120 < 2 || slot === count - 1);
    await forEachZeroedPage(fixture, "txnindex", async () => {
      const reported = [];
      fixture.log.onCorrupt = (segment) => void reported.push(segment);
      const expectAborted = async (firstOffset) => {
        const found = await abortedAt(firstOffset);
        const right = [{ producerId: PRODUCER.producerId, firstOffset, lastOffset: firstOffset + 1 }];
        expect(found).toMatchObject(reported.pop() === base ? { kind: "refused" } : right);
      };
      for (const slot of slots) await expectAborted(base + 1 + 2 * slot);
      if (isActive) {
        const firstOffset = base + 1 + 2 * (count >> 1);
        await fixture.settle(fixture.log.truncateTo(firstOffset + 2));
        return expectAborted(firstOffset);
      }
      fixture.firstDirty = undefined;
      fixture.cleaner = fixture.newCleaner();
      await fixture.clean();
      const stored = await fixture.bytes();
      expect([stored.includes("committed"), stored.includes("aborted")]).toEqual([true, reported.length > 0]);
    });
  });

  // A page ends inside the last of 342 and 683 time entries. From 5,462 on, a load reads only the last blocks.
  describe.each([1, 342, 683, 1100, ...shortOrFull([], [513, 8200])])("with %i entries", (count) => {
    // The last batches are older than those before, so they do not show that the time index has lost its end.
    const timestamps = [...Array.from({ length: count + 1 }, (_, at) => EPOCH_MS + at), EPOCH_MS, EPOCH_MS];
    const fill = (fixture) => timestamps.map((timestamp) => fixture.append({ timestamp }));

    async function expectFound(fixture, last) {
      const { log } = fixture;
      expect(await fixture.settle(log.segments[0].largestTimestamp())).toBe(EPOCH_MS + last);
      for (let at = last; at >= 0; at -= count > 2000 ? 1700 : 170) {
        const offset = base + at;
        expect(await fixture.settle(log.offsetForTimestamp(EPOCH_MS + at))).toMatchObject({ offset });
        expect(await fixture.read(offset, { maxBytes: 1 })).toEqual([[offset, offset]]);
      }
    }

    test.each(["index", "timeindex"])("is searched, retained and truncated after zeros in its .%s", async (kind) => {
      const fixture = await logWith(shape, fill);
      await forEachZeroedPage(fixture, kind, async () => {
        await expectFound(fixture, count);
        await fixture.settle(fixture.log.truncateTo(base + count + 2));
        await expectFound(fixture, count);
        const kept = Math.ceil(count / 3);
        await fixture.settle(fixture.log.truncateTo(base + kept));
        expect(fixture.log.segments[0].offsetIndex.table.count).toBeLessThan(kept);
        await expectFound(fixture, kept - 1);
        for (let at = kept; at < kept + 5; at++) fixture.append({ timestamp: EPOCH_MS + at, bytes: 17 });
        await expectFound(fixture, kept + 4);
      });
    });
  });
});

test("retention keeps a segment whose time index is zeroed, and a read then asks for new indexes", async () => {
  const fixture = await logWith({ base: 0, isActive: false }, (empty) =>
    empty.append({ timestamp: Math.floor(empty.context.clock.wallMs()) }),
  );
  await forEachZeroedPage(fixture, "timeindex", async () => {
    const { log } = fixture;
    const reported = [];
    log.onCorrupt = (...report) => void reported.push(report);
    log.config = { ...log.config, cleanupPolicy: ["delete"] };
    expect(await fixture.settle(log.deleteOldSegments())).toBe(0);
    expect([await fixture.read(0), reported]).toEqual([[[0, 0]], [[0, "index"]]]);
  });
});

test("a last stable offset of 0 on the last page of a .txnindex is no sign of damage", async () => {
  const { log } = await logWith({ base: 0, isActive: true }, (empty) => {
    empty.put(["key=open"], { ...PRODUCER, producerId: 9, baseSequence: 0 });
    abort(empty, 241);
  });
  const { txns } = log.segments[0];
  expect([txns.table.lastEntryByPage[1], txns.isEndInDoubt]).toEqual([Buffer.alloc(2), false]);
});
