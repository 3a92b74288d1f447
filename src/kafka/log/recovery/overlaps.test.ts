// @tier gate
import { describe, expect, test } from "vitest";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import { SEED_OFFSET } from "../../../../test/support/harness/seed.ts";
import { diskUse } from "../../../../test/support/simulated/disk-use.ts";
import { addLeftovers, copyDirectory } from "../../../../test/support/simulated/second-copy.ts";
import { Prng } from "../../../lib/prng.ts";
import { buildBatch } from "../../records/build.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { CleanerFixture } from "../cleaner/testing.ts";
import { segmentFileName } from "../files/names.ts";
import { listEntries } from "../set-aside/entry.ts";
import { findOverlap } from "./overlaps.ts";
import { SegmentFiles } from "./segment-files.ts";

const logName = (baseOffset) => segmentFileName(baseOffset, "log");
const SIDE_FILES = /^odradek-/;

/** A log with three batches of one record in each segment, until the cleaner merges them. */
function newLog(policy = "compact", seed = 1) {
  const fixture = new CleanerFixture({ segmentBytes: 240, cleanupPolicy: [policy] }, { seed });
  let written = 0;
  const write = (keys, leaderEpoch = 0) => {
    for (const key of keys) {
      const record = {
        key: Buffer.from(key),
        value: Buffer.from(String(1000 + written++)),
        timestamp: (fixture.firstTimestamp ?? 1) + fixture.log.endOffset,
      };
      fixture.appendBytes(buildBatch([record]), leaderEpoch);
    }
  };
  const resize = (segmentBytes) => (fixture.log.config = { ...fixture.log.config, segmentBytes });
  const logs = () =>
    Object.fromEntries(
      [...copyDirectory(fixture.node, fixture.directory)]
        .filter(([name]) => name.endsWith(".log"))
        .map(([name, { content }]) => [name, content.toString("hex")]),
    );
  return Object.assign(fixture, {
    writeKeys: write,
    resize,
    logs,
    bases: () => fixture.log.segments.map(({ baseOffset }) => baseOffset),
    copy: () => fixture.run(5000).then(() => copyDirectory(fixture.node, fixture.directory)),
    merge: async (segmentBytes = 100_000) => {
      await fixture.ready();
      resize(segmentBytes);
      await fixture.clean();
      resize(240);
      await fixture.run(2000);
    },
    removeFiles: (pattern) => {
      for (const name of fixture.files().keys())
        if (pattern.test(name)) fixture.node.host.disk.removeSync(`${fixture.directory}/${name}`);
    },
    /** Returns the records, and the checkpoints for a load. */
    stop: async () => {
      await fixture.ready();
      await fixture.run(2000);
      const records = await fixture.stored();
      const { startOffset, endOffset } = fixture.log;
      const start = startOffset > fixture.log.segments[0].baseOffset ? startOffset : 0;
      await fixture.settle(fixture.log.close());
      return {
        records,
        options: { clean: true, startOffset: start, recoveryPoint: endOffset, highWatermark: endOffset },
      };
    },
    overlay: (first) => addLeftovers(fixture.node, fixture.directory, first),
    setAside: () => fixture.settle(listEntries(fixture.context.disk, fixture.logDirectory)),
  });
}

async function merged(before, after) {
  const log = newLog();
  log.writeKeys(before);
  const first = await log.copy();
  log.writeKeys(after);
  await log.merge();
  return { log, first, ...(await log.stop()) };
}

describe.each(["we", "Apache"])("segments that %s merged between two copies", (engine) => {
  test.each([
    ["share batches with the merged one", "abcdefgh", "xxxxyz"],
    ["have no batch left in it", "abcxxxxx", "xxxdeyz"],
    ["have only its last batch", "abxxxxxd", "yx"],
    ["lie before its last batch, the only one after them", "abxxxxxx", "xxxxyz"],
  ])("are set aside if they %s", async (_, before, after) => {
    const { log, first, records, options } = await merged(before, after);
    const own = log.logs();
    expect(log.overlay(first)).toEqual(expect.arrayContaining([logName(3), logName(6)]));
    if (engine === "Apache") log.removeFiles(SIDE_FILES);
    for (const clean of [true, false]) {
      await log.reopen({ ...options, clean });
      expect([log.log.damage, log.log.sideFiles.suspects, await log.stored()]).toEqual([undefined, [], records]);
      await log.settle(log.log.close());
    }
    expect(log.logs()).toEqual(own);
    const [entry, ...others] = await log.setAside();
    expect([entry, others]).toMatchObject([{ reason: "superseded", startOffset: 3, endOffset: 8 }, []]);
    for (const name of [logName(3), logName(6)])
      expect(log.node.disk.peek(`${entry.directory}/${name}`)).toEqual(first.get(name).content);
  });
});

test("a leftover is set aside if one pass has thinned out its batch, and the next has left only the header", async () => {
  const log = newLog();
  log.writeKeys("abc");
  log.put(["alice=old", "bob=old"], { producerId: 7, producerEpoch: 0, baseSequence: 0 });
  const first = await log.copy();
  log.put(["bob=new"]);
  log.writeKeys("xxxx");
  await log.merge();
  log.put(["alice=new"]);
  log.writeKeys("xxxx");
  await log.merge();
  const { records, options } = await log.stop();
  expect(records.filter(({ value }) => value === "old")).toEqual([]);
  expect(log.overlay(first)).toContain(logName(3));
  await log.reopen(options);
  expect([log.log.damage, await log.stored()]).toEqual([undefined, records]);
  expect(await log.setAside()).toMatchObject([{ reason: "superseded" }]);
});

test("the end of a leftover stays if the merged segment does not cover it, as in Apache Kafka", async () => {
  const log = newLog();
  log.writeKeys("abcdxx");
  const first = await log.copy();
  log.writeKeys("xyzw");
  await log.merge(480);
  const stopped = await log.stop();
  expect(log.bases()).toEqual([0, 6, 9]);
  log.overlay(first);
  await log.reopen(stopped.options);
  expect([log.bases(), log.log.damage]).toEqual([[0, 4, 6, 9], undefined]);
  expect((await log.stored()).map(({ offset }) => offset)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  expect((await log.copy()).get(logName(4)).modifiedMs).toBe(first.get(logName(3)).modifiedMs);
});

test("a leftover that was copied in the middle of a write is set aside", async () => {
  const { log, first, records, options } = await merged("abcdefgh", "xxxxyz");
  log.overlay(first);
  log.write(logName(6), first.get(logName(6)).content.subarray(0, -5));
  await log.reopen(options);
  expect([log.log.damage, await log.stored()]).toEqual([undefined, records]);
});

test("a preallocated leftover that was written while it was copied is set aside", async () => {
  const { log, first, records, options } = await merged("abcdefghi", "xxxxyz");
  log.overlay(first);
  const { content } = first.get(logName(3));
  log.write(logName(3), Buffer.from(content).fill(0, content.length / 3, (2 * content.length) / 3));
  await log.reopen(options);
  expect([log.log.damage, await log.stored()]).toEqual([undefined, records]);
});

test.each([
  ["one of them shares a batch", "abcxxxdxx"],
  ["none shares a batch", "abcxxxxxx"],
])("leftovers from a copy without the files' times are set aside if %s", async (_, before) => {
  const { log, first, records, options } = await merged(before, "xxxxyz");
  await log.run(60_000);
  for (const name of log.overlay(first)) log.write(name, first.get(name).content);
  await log.reopen(options);
  expect([log.log.damage, log.bases(), await log.stored()]).toEqual([undefined, [0, 12], records]);
});

test.each([
  ["with its leftovers", 100_000, SIDE_FILES],
  ["alone", 240, /none/],
])("the first copy's transaction index of a cleaned segment, %s, is rebuilt", async (_, segmentBytes, lost) => {
  const log = newLog();
  log.writeKeys("a");
  log.put(["b=aborted"], { producerId: 7, producerEpoch: 0, baseSequence: 0, transactional: true });
  log.appendBytes(buildEndTxnMarker(7, 0, { committed: false, coordinatorEpoch: 0, timestamp: 1 }), 0, "coordinator");
  log.writeKeys("cdef");
  const first = await log.copy();
  log.put(["g=committed"], { producerId: 7, producerEpoch: 0, baseSequence: 1, transactional: true });
  log.appendBytes(buildEndTxnMarker(7, 0, { committed: true, coordinatorEpoch: 0, timestamp: 1 }), 0, "coordinator");
  log.writeKeys("hij");
  await log.merge(segmentBytes);
  log.writeKeys("klmn");
  await log.merge(segmentBytes);
  const { options } = await log.stop();
  const index = segmentFileName(0, "txnindex");
  expect([first.has(index), log.files().has(index)]).toEqual([true, false]);
  log.overlay(first);
  log.removeFiles(lost);
  await log.reopen(options);
  // The old entry began at the aborted record, which is gone.
  const aborted = await log.settle(log.log.readAbortedTransactions(0, 12));
  expect([log.log.damage, aborted.filter(({ firstOffset }) => firstOffset === 1)]).toEqual([undefined, []]);
});

test.each([4, 5])("a segment of %i records may disagree with a file below the log's start", async (count) => {
  const [old, log] = [newLog("delete"), newLog("delete")];
  old.writeKeys("abcd");
  log.resize(80 * count);
  log.writeKeys("ABCDEFGHIJKL");
  await log.ready();
  log.log.advanceStartOffset(4);
  const { records, options } = await log.stop();
  expect(log.overlay(await old.copy())).toEqual([logName(3)]);
  await log.reopen(options);
  expect([log.log.damage, await log.stored()]).toEqual([undefined, records]);
});

test("leftovers that an earlier release has listed are set aside once a read has found them", async () => {
  const { log, first, records, options } = await merged("abcdefgh", "xxxxyz");
  log.overlay(first);
  const sizes = Object.entries(log.logs()).map(([name, hex]) => ({
    baseOffset: parseInt(name),
    sizeBytes: hex.length / 2,
    txns: { table: { sizeBytes: 0 } },
  }));
  log.log.sideFiles.saveManifest(sizes.toSorted((a, b) => a.baseOffset - b.baseOffset));
  await log.reopen(options);
  await expect(log.stored()).rejects.toThrow("damaged");
  await log.repair({ kind: "check", from: 0 });
  expect(await log.salvage()).toEqual([]);
  await log.repair({ kind: "end" });
  expect([log.log.damage, log.log.sideFiles.suspects, await log.stored()]).toEqual([undefined, [], records]);
});

test("a last batch that nothing confirms is neither cut nor believed", async () => {
  const { log, first, options } = await merged("abxxxxxx", "xxxxyz");
  log.overlay(first);
  log.removeFiles(/^0+\.timeindex$/);
  const files = log.logs();
  await log.reopen(options);
  expect([log.log.damage?.isCorrupt, log.logs()]).toEqual([true, files]);
  const context = { files: new SegmentFiles(log.context.disk, log.directory), isCompacted: true, startOffset: 0 };
  expect(await log.settle(findOverlap(context, new Set([0])))).toMatchObject({ mayBeMisplaced: true });
});

test("a start reads no whole segment of a healthy log that Apache Kafka has written", async () => {
  const log = new CleanerFixture({ segmentBytes: 110_000, indexIntervalBytes: 4096 });
  for (let count = 0; count < 500; count++) log.append({ bytes: 1000 });
  await log.settle(log.log.close());
  log.node.host.disk.removeSync(`${log.directory}/odradek-segments`);
  const { readBytes } = await diskUse([log.node], /\.log$/, () => log.reopen({ clean: true, recoveryPoint: 500 }));
  expect(log.log.segments).toHaveLength(5);
  expect(readBytes).toBeLessThan(5 * 10_000);
});

test("a power cut at any moment of setting aside loses no record", async () => {
  for (let events = 0; ; events += shortOrFull(11, 1)) {
    let isLoaded = false;
    const log = newLog("compact", events);
    for (const path of ["/", log.logDirectory]) await log.settle(log.node.host.disk.syncDirectory(path));
    log.writeKeys("abcdefgxx");
    const first = await log.copy();
    log.writeKeys("xyzw");
    await log.merge(720);
    const { options } = await log.stop();
    log.overlay(first);
    log.settle = (promise) => promise;
    void log.reopen(options).then(() => (isLoaded = true));
    let left = events;
    await log.world.run({ until: () => isLoaded || left-- === 0, withinMs: 10_000 });
    delete log.settle;
    log.node.powerLoss();
    log.node.start();
    await log.reopen(options);
    const offsets = (await log.stored()).map(({ offset }) => offset);
    expect([events, log.log.damage, log.bases(), offsets.length]).toEqual([events, undefined, [0, 7, 9, 12], 13]);
    if (isLoaded) break;
  }
});

describe.each(["delete", "compact"])("in a log with the policy %s", (policy) => {
  test("a flipped base offset does not make good successors look like leftovers", async () => {
    for (const bit of shortOrFull([0, 2, 4, 12], [...Array(16).keys()])) {
      for (const lost of [SIDE_FILES, /^odradek-|index$/]) {
        const log = newLog(policy);
        log.writeKeys("abcdefghijklmnopqrstu");
        const { records, options } = await log.stop();
        const segment = Buffer.from(log.content(logName(0)));
        segment[(2 * segment.length) / 3 + 7 - (bit >> 3)] ^= 1 << (bit & 7);
        log.write(logName(0), segment);
        log.removeFiles(lost);
        await log.reopen(options);
        expect([bit, log.bases(), await log.setAside()]).toEqual([bit, [0, 3, 6, 9, 12, 15, 18], []]);
        await log.repair({ kind: "check", from: 0 });
        const files = new SegmentFiles(log.context.disk, log.directory);
        const overlap = await log.settle(
          findOverlap({ files, isCompacted: policy === "compact", startOffset: 0 }, new Set([0])),
        );
        expect([bit, overlap, await log.salvage()]).toEqual([bit, undefined, []]);
        await log.repair({ kind: "end" });
        expect(await log.stored()).toEqual(records);
      }
    }
  });

  test("after a truncation, a stale file that overlaps its true successor removes nothing", async () => {
    const log = newLog(policy);
    log.writeKeys("abcdefghi");
    const first = await log.copy();
    await log.settle(log.log.truncateTo(4));
    log.resize(320);
    log.writeKeys("ABCDEFGH", 1);
    const { records, options } = await log.stop();
    expect([log.bases(), log.overlay(first)]).toEqual([[0, 3, 7, 11], [logName(6)]]);
    const files = log.logs();
    await log.reopen(options);
    expect([log.log.damage, log.logs(), await log.setAside()]).toMatchObject([{ from: 3, holes: [] }, files, []]);
    await log.settle(log.log.close());

    log.removeFiles(/06\./);
    await log.reopen(options);
    expect(await log.salvage()).toEqual([]);
    await log.repair({ kind: "end" });
    expect([log.log.damage, await log.stored()]).toEqual([undefined, records]);
  });
});

test.each([160, 320, 400, 100_000])(
  "a replica that was moved away and back, and now has segments of %i bytes, serves each record once",
  async (segmentBytes) => {
    const [old, log] = [newLog("delete"), newLog("delete")];
    old.writeKeys("abcdefghijklmn");
    await log.run(60_000);
    log.resize(segmentBytes);
    log.writeKeys("abcdefghijklmnopq");
    const { records, options } = await log.stop();
    log.overlay(await old.copy());
    await log.reopen(options);
    expect([log.log.damage, log.log.endOffset, await log.stored()]).toEqual([undefined, 17, records]);
  },
);

test("the merged segment of a deleted topic supersedes nothing of the new one", async () => {
  const old = newLog();
  old.writeKeys("xxxxxxxxxxxxxxxxxab");
  await old.merge();
  await old.stop();
  const log = newLog();
  await log.run(60_000);
  log.firstTimestamp = 60_000;
  await log.settle(log.log.truncateFullyAndStartAt(3));
  log.writeKeys("abcdefghijkl");
  await log.settle(log.log.flush());
  log.log.skipTo(18);
  log.writeKeys("m");
  const { options } = await log.stop();
  expect(log.overlay(copyDirectory(old.node, old.directory))).toEqual([logName(0)]);
  const files = log.logs();
  await log.reopen(options);
  await log.repair({ kind: "check", from: 0 });
  expect([log.log.damage?.isCorrupt, log.logs(), await log.setAside()]).toEqual([true, files, []]);
});

/** With truncation, one leftover is superseded, and another lies after a gap, which is damage. */
const SUPERSEDED_AND_GAP_SEED = 1605;
/** With truncation, no manifest is left, and the leftover is older than the segment that it overlaps. Only a read finds it. */
const FOUND_BY_READ_SEED = 650_055_575;

describe.each(["compaction", "truncation"])("any history with %s between two copies", (kind) => {
  test("leaves every record, or changes no file", { timeout: 600_000 }, async () => {
    const outcomes = new Set();
    const seeds = Array.from({ length: shortOrFull(30, 2000) }, (_, index) => SEED_OFFSET + index);
    for (const seed of [SUPERSEDED_AND_GAP_SEED, FOUND_BY_READ_SEED, ...seeds]) {
      const draws = new Prng(seed);
      const log = newLog("compact", seed);
      let [epoch, baseSequence] = [0, 0];
      const play = async (steps) => {
        for (let step = 0; step < steps; step++) {
          log.resize(draws.pick([240, 320, 500]));
          log.writeKeys(
            Array.from({ length: draws.between(1, 8) }, () =>
              draws.pick(["x", "x", "x", "x", "y", "a", "b", `k${seed}${step}`]),
            ),
            epoch,
          );
          if (kind === "compaction" && draws.chance(1, 4)) {
            const transactional = { producerId: 7, producerEpoch: 0, baseSequence, transactional: true };
            const records = ["x", "t"].map((key) => ({
              key: Buffer.from(key),
              value: Buffer.from("t"),
              timestamp: 1 + log.log.endOffset,
            }));
            log.appendBytes(buildBatch(records, transactional));
            baseSequence += 2;
            const marker = { committed: draws.chance(1, 2), coordinatorEpoch: 0, timestamp: 1 + log.log.endOffset };
            log.appendBytes(buildEndTxnMarker(7, 0, marker), 0, "coordinator");
          }
          if (draws.chance(1, 3)) await log.merge(draws.pick([500, 1000, 100_000]));
          if (draws.chance(1, 8)) {
            await log.ready();
            log.log.advanceStartOffset(Math.min(log.log.startOffset + draws.between(1, 9), log.log.endOffset));
            await log.settle(log.log.deleteOldSegments());
          }
          if (kind === "truncation" && draws.chance(1, 3)) {
            await log.ready();
            await log.settle(
              log.log.truncateTo(
                Math.max(log.log.startOffset, log.firstDirty ?? 0, log.log.endOffset - draws.between(1, 9)),
              ),
            );
            epoch++;
          }
        }
      };
      await play(draws.between(1, 6));
      const first = await log.copy();
      await play(draws.between(1, 6));
      const { records, options } = await log.stop();
      log.overlay(first);
      if (draws.chance(1, 2)) log.removeFiles(SIDE_FILES);
      const files = log.logs();
      await log.reopen({ ...options, clean: draws.chance(3, 4) });
      // A broker checks a log in which a read has failed.
      if (log.log.damage === undefined) await log.stored().catch(() => log.repair({ kind: "check", from: 0 }));
      const hasSetAside = (await log.setAside()).length > 0;
      if (kind === "compaction") expect([seed, log.log.damage]).toEqual([seed, undefined]);
      if (log.log.damage === undefined || hasSetAside) {
        const served = new Map((await log.stored()).map((record) => [record.offset, record]));
        expect([seed, records.map(({ offset }) => served.get(offset))]).toEqual([seed, records]);
        outcomes.add(hasSetAside ? "set aside" : "served");
      } else {
        expect([seed, log.logs()]).toEqual([seed, files]);
        outcomes.add("kept");
      }
    }
    expect([outcomes.has("set aside"), outcomes.has("kept")]).toEqual([true, kind === "truncation"]);
  });
});
