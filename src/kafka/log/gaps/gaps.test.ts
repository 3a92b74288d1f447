import { describe, expect, test } from "vitest";
import { setBatchOffsetAndEpoch } from "../../records/batch.ts";
import { buildBatch } from "../../records/build.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { CLOSING_PRODUCER_ID, gapMarker } from "../../records/gap-marker.ts";
import { CleanerFixture } from "../cleaner/testing.ts";
import { createLog } from "../create-log.ts";
import { segmentFileName } from "../files/names.ts";
import { LogCopy } from "../log-copy.ts";
import { SegmentFiles } from "../recovery/segment-files.ts";
import { surveyLog } from "../recovery/survey.ts";
import { SegmentScrub } from "../scrubber/segment-scrub.ts";
import { LogFixture, offsetsIn, testBatch } from "../testing.ts";
import { readAsConsumer, readTailAsConsumer } from "./consumer-read.ts";

const OLD_MS = 1000;
const DAY_MS = 86_400_000;
const END_MARKER = { committed: true, coordinatorEpoch: 0, timestamp: OLD_MS };

/** A leader writes two markers, and a restore only the second. */
function markers(writer, from, to, timestamp = OLD_MS) {
  const ends = writer === "leader" ? [...new Set([from + 1, to])] : [to];
  return ends.map((end) => gapMarker(from, end, timestamp));
}

function skip({ log, node }, to, writer = "leader") {
  for (const marker of markers(writer, log.endOffset, to, Math.floor(node.host.clock.wallMs()))) {
    const append = { leaderEpoch: 0, origin: "coordinator", offset: offsetsIn(marker)[0][0] };
    expect(log.appendAsLeader(marker, append, () => undefined).kind).toBe("appended");
  }
}

function at(offset, batch) {
  setBatchOffsetAndEpoch(batch, 0, offset, 0);
  return batch;
}

const records = (from, count) =>
  Array.from({ length: count }, (_, index) => at(from + index, testBatch({ bytes: 100 })));

async function commit(fixture) {
  await fixture.settle(fixture.log.flush());
  fixture.log.setHighWatermark(fixture.log.endOffset);
}

async function restart(fixture, { clean = true } = {}) {
  const { log } = fixture;
  await commit(fixture);
  await fixture.settle(clean ? log.close() : log.abandon());
  const { startOffset, endOffset } = log;
  await fixture.reopen({ clean, startOffset, highWatermark: endOffset, recoveryPoint: clean ? endOffset : 0 });
  expect([fixture.log.damage, fixture.log.hasOpenGaps, fixture.log.endOffset]).toEqual([undefined, false, endOffset]);
}

/** A log as 0.12.0 or Apache's follower has left it, with a segment for each list of batches. */
async function earlierLog(segments, config = {}) {
  const fixture = new LogFixture({ indexIntervalBytes: 1, ...config }, { tailBytesMax: 0 });
  await fixture.settle(fixture.log.close());
  for (const batches of segments)
    fixture.write(segmentFileName(offsetsIn(batches[0])[0][0], "log"), Buffer.concat(batches));
  await fixture.reopen({});
  await restart(fixture);
  return fixture;
}

/** The first offsets of the batches that a consumer gets until the end that it is told. */
async function consume(fixture, from = 0, more = {}) {
  const { log } = fixture;
  const maxOffset = log.recordsEnd;
  const seen = { offsets: [], ranges: 0 };
  for (let offset = from; offset < maxOffset;) {
    const limits = { offset, maxBytes: 900, maxOffset, minOneMessage: true, ...more };
    const read = readTailAsConsumer(log, limits) ?? (await fixture.settle(readAsConsumer(log, limits)));
    expect(read.nextOffset).toBeGreaterThan(offset);
    const bytes = read.range === undefined ? Buffer.concat(read.chunks) : Buffer.alloc(read.bytes);
    if (read.range !== undefined) seen.ranges += Number(await fixture.settle(read.range.read(bytes, 0)));
    seen.offsets.push(...offsetsIn(bytes).map(([first]) => first));
    offset = read.nextOffset;
  }
  return seen;
}

describe.each(["leader", "restore"].flatMap((writer) => [1, 2, 1e6, 2 ** 33].map((size) => ({ writer, size }))))(
  "a $writer's gap of $size",
  ({ writer, size }) => {
    const to = 3 + size;
    function skipped(config = {}) {
      const fixture = new LogFixture(config);
      for (let count = 0; count < 3; count++) fixture.append({ timestamp: OLD_MS });
      skip(fixture, to, writer);
      return fixture;
    }

    test("ends the records until the next one, also after restarts and a truncation", async () => {
      const fixture = skipped();
      expect([fixture.log.recordsEnd, fixture.log.endOffset]).toEqual([3, to]);
      for (const clean of [false, true]) {
        await restart(fixture, { clean });
        expect(fixture.log.recordsEnd).toBe(3);
      }
      fixture.append();
      expect((await consume(fixture)).offsets).toEqual([0, 1, 2, to]);
      await restart(fixture);
      for (const from of [3, to - 1, to]) expect((await consume(fixture, from)).offsets).toEqual([to]);
      await restart(fixture);
      await fixture.settle(fixture.log.truncateTo(to));
      expect(fixture.log.recordsEnd).toBe(3);
      await fixture.settle(fixture.log.truncateTo(3));
      fixture.append();
      expect((await consume(fixture)).offsets).toEqual([0, 1, 2, 3]);
    });

    test("outlasts the old records before it, and goes with the first record behind it", async () => {
      const fixture = skipped({ retentionMs: DAY_MS });
      const expire = async () => {
        await restart(fixture);
        await fixture.settle(fixture.log.deleteOldSegments());
        return [fixture.log.startOffset, fixture.log.segments[0].baseOffset];
      };
      expect(await expire()).toEqual([3, 3]);
      await fixture.run(30 * DAY_MS);
      expect(await expire()).toEqual([3, 3]);
      fixture.append({ timestamp: Math.floor(fixture.node.host.clock.wallMs()) });
      expect(await expire()).toEqual([3, 3]);
      expect((await consume(fixture, 3)).offsets).toEqual([to]);
      await fixture.run(2 * DAY_MS);
      expect(await expire()).toEqual([to + 1, to + 1]);
    });

    test("is known to a copy in another directory, whose active segment is empty", async () => {
      const fixture = skipped();
      await commit(fixture);
      const { context, log } = fixture;
      const options = { topic: "t", partition: 0, logDirectory: "/data", name: "future", config: log.config };
      const copy = new LogCopy(log, createLog(context, options), context.buffers);
      while (!copy.isLevel) await fixture.settle(copy.advance(1e6));
      await fixture.run(1000);
      expect(copy.future.recordsEnd).toBe(3);
      copy.future.takeOver(log, "/data/moved");
      await fixture.settle(copy.future.close());
      await fixture.reopen({ name: "moved", clean: true, recoveryPoint: to, highWatermark: to });
      expect([fixture.log.segments.at(-1).sizeBytes, fixture.log.recordsEnd]).toEqual([0, 3]);
    });
  },
);

test("gaps and the transaction markers that follow them count as one, but a plain marker alone is no gap", async () => {
  const fixture = new LogFixture({ indexIntervalBytes: 1 });
  fixture.append();
  fixture.appendBytes(buildEndTxnMarker(CLOSING_PRODUCER_ID, 0, END_MARKER), 0, "coordinator");
  skip(fixture, 100);
  for (let id = 1; id <= 150; id++) fixture.appendBytes(buildEndTxnMarker(id, 0, END_MARKER), 0, "coordinator");
  skip(fixture, 400, "restore");
  fixture.appendBytes(buildEndTxnMarker(1, 0, END_MARKER), 0, "coordinator");
  expect(fixture.log.gaps.all).toEqual([{ from: 2, to: 401 }]);
  await restart(fixture);
  expect(fixture.log.gaps.all).toEqual([{ from: 2, to: 401 }]);
  fixture.append();
  expect((await consume(fixture)).offsets).toEqual([0, 1, 401]);
});

test("a load finds the gap before an open transaction, and before uncommitted records", async () => {
  for (const transactional of [true, false]) {
    const fixture = new LogFixture();
    fixture.append();
    skip(fixture, 100);
    fixture.append({ producerId: 7, producerEpoch: 0, baseSequence: 0, transactional });
    await fixture.settle(fixture.log.close());
    await fixture.reopen({ clean: true, recoveryPoint: 101, highWatermark: transactional ? 101 : 100 });
    expect(fixture.log.beforeGap(fixture.log.lastStableOffset)).toBe(1);
  }
});

describe("markers in the middle of a segment", () => {
  const batches = () => [...records(0, 23), ...markers("leader", 23, 1000), ...records(1000, 20)];
  const offsets = offsetsIn(Buffer.concat([...records(0, 23), ...records(1000, 20)])).map(([first]) => first);

  test("reach no consumer, in bytes or in a range of the file", async () => {
    const fixture = await earlierLog([batches()]);
    expect(fixture.log.gaps.all).toEqual([]);
    expect((await consume(fixture)).offsets).toEqual(offsets);
    await restart(fixture);
    // A replica's read verifies the bytes, so that they may be sent unread.
    expect(await fixture.readAll()).toHaveLength(45);
    const seen = await consume(fixture, 0, { acceptsRange: () => true });
    expect(seen.offsets).toEqual(offsets);
    expect(seen.ranges).toBeGreaterThan(4);
  });

  test("are known once the scrubber has verified their bytes", async () => {
    const fixture = await earlierLog([batches()]);
    const { log, context } = fixture;
    const scrubbing = { ...context, buffer: Buffer.alloc(1 << 20), isCurrent: () => true, pace: async () => {} };
    const scrub = new SegmentScrub(scrubbing, log, log.segments[0]);
    expect(await fixture.settle(scrub.run(0, async () => {}))).toEqual({ kind: "intact" });
    const seen = await consume(fixture, 0, { acceptsRange: () => true });
    expect([seen.offsets, seen.ranges > 4]).toEqual([offsets, true]);
  });

  test("are not found by their time", async () => {
    const newest = at(1000, testBatch({ timestamp: 2000 }));
    const fixture = await earlierLog([[...records(0, 3), ...markers("leader", 3, 1000, 9000), newest]]);
    const { log } = fixture;
    const found = async (search) => (await fixture.settle(search))?.offset;
    expect(await found(log.offsetForTimestamp(1500))).toBe(1000);
    expect(await found(log.offsetForTimestamp(3000))).toBeUndefined();
    expect(await found(log.offsetOfMaxTimestamp())).toBe(1000);
    expect(await found(log.offsetOfMaxTimestamp("showsGaps"))).toBe(3);
  });

  test("keep their segment, while its old records expire", async () => {
    const recent = at(1000, testBatch({ timestamp: 2 ** 50 }));
    const fixture = await earlierLog([[...records(0, 3), ...markers("restore", 3, 1000)], [recent]]);
    await fixture.settle(fixture.log.deleteOldSegments());
    expect(fixture.log.startOffset).toBe(3);
    expect((await consume(fixture, 3)).offsets).toEqual([1000]);
  });

  test("stall no consumer if compaction has removed the batches before them", async () => {
    const compacted = [...records(0, 2), ...markers("leader", 5, 1000)];
    const config = { cleanupPolicy: ["compact"] };
    expect((await earlierLog([compacted], config)).log.recordsEnd).toBe(2);
    const fixture = await earlierLog([[...compacted, ...records(1000, 1)]], config);
    for (const from of [4, 3, 2]) expect((await consume(fixture, from)).offsets).toEqual([1000]);
  });
});

test("the cleaner keeps a gap's markers, and the batch with which a consumer reaches its start", async () => {
  const fixture = new CleanerFixture({ deleteRetentionMs: 0 });
  fixture.put(["a=1"]);
  fixture.appendBytes(buildEndTxnMarker(7, 0, END_MARKER), 0, "coordinator");
  const keyless = buildBatch([{ key: null, value: null, timestamp: 1 }], { baseOffset: 2 });
  fixture.log.appendAsFollower(keyless, () => undefined);
  skip(fixture, 1000);
  const cleanAgain = async () => {
    await fixture.ready();
    await fixture.run(10_000);
    expect(await fixture.clean()).toBe(true);
  };
  await cleanAgain();
  expect((await fixture.stored()).map(({ offset }) => offset)).toEqual([0]);
  expect([fixture.log.recordsEnd, (await consume(fixture)).offsets.at(-1)]).toEqual([3, 2]);
  for (let pass = 0; pass < 3; pass++) {
    await fixture.roll();
    await cleanAgain();
  }
  await restart(fixture);
  const stored = (await fixture.readAll()).map(([first]) => first);
  expect(stored.filter((offset) => offset >= 2 && offset < 1000)).toEqual([3, 999]);
  expect((await consume(fixture, 2)).offsets[0]).toBe(1000);
});

test.each(["leader", "restore"])("a repair does not take the gap of a %s for compaction", async (writer) => {
  const fixture = new LogFixture({ segmentBytes: 300 });
  for (let count = 0; count < 4; count++) fixture.append({ bytes: 100 });
  skip(fixture, 1000, writer);
  fixture.append();
  await commit(fixture);
  await fixture.repair({ kind: "check", from: 0 });
  const files = new SegmentFiles(fixture.context.disk, fixture.directory);
  const survey = await fixture.settle(surveyLog(files, fixture.log.damage));
  expect(survey).toMatchObject({ denseFrom: 0, holes: [], damaged: [], endOffset: 1001 });
});
