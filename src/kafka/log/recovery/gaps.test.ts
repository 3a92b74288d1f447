// @tier gate
import { describe, expect, test } from "vitest";
import { buildEndTxnMarker } from "../../records/control.ts";
import { CleanerFixture } from "../cleaner/testing.ts";
import { OPEN_END } from "../files/damage.ts";
import { segmentFileName } from "../files/names.ts";
import { scanBatches } from "../segments/scan.ts";
import { LogFixture, testBatch } from "../testing.ts";

const SIZE = testBatch().length;
const POLICIES = ["delete", "compact"];

/** Segments 0, 3, 6 and 9 with three batches each. The leader epoch changes at offset 4. */
function fourSegments(policy = "delete") {
  const fixture = new CleanerFixture({ segmentBytes: 3 * SIZE, cleanupPolicy: [policy] });
  for (let offset = 0; offset < 12; offset++) fixture.append({ leaderEpoch: offset < 4 ? 0 : 3 });
  return fixture;
}

function remove(fixture, pattern) {
  for (const file of fixture.files().keys())
    if (pattern.test(file)) fixture.node.host.disk.removeSync(`${fixture.directory}/${file}`);
}

/** Returns the holes as [from, to], or undefined if the log is fit for use. */
async function reopen(fixture, options = {}) {
  await fixture.reopen({ clean: true, recoveryPoint: fixture.log.endOffset, ...options });
  return fixture.salvage();
}

function suspects({ log }) {
  return log.sideFiles.suspects.map(({ from, to, mayBeCompacted }) => [from, to, mayBeCompacted]);
}

/** The base offsets of the segments that the log's checker rejects. */
async function rejected(fixture) {
  const bases = [];
  for (const segment of fixture.log.segments) {
    const checker = fixture.log.checkerFor(segment);
    await fixture.settle(checker.readAhead(Infinity));
    const options = { bodies: "all", windowBytes: 4096 };
    const scan = await fixture.settle(
      segment.use((file) => scanBatches(file, 0, segment.sizeBytes, options, (...batch) => !checker.accepts(...batch))),
    );
    if (scan.reason !== "end" || !checker.acceptsEnd()) bases.push(segment.baseOffset);
  }
  return bases;
}

async function check(fixture, from) {
  await fixture.repair({ kind: "check", from });
  const holes = await fixture.salvage();
  await fixture.repair({ kind: "end" });
  return holes.length === 0 ? undefined : holes;
}

test.each(POLICIES)("a kill at any moment of queued rolls leaves a prefix of a %s log", async (policy) => {
  const lengths = new Set();
  for (let events = 0, isWritten = false; !isWritten; events++) {
    const fixture = new LogFixture({ segmentBytes: 250_000, cleanupPolicy: [policy] });
    for (let count = 0; count < 7; count++) fixture.append({ bytes: 100_000 });
    let left = events;
    await fixture.world.run({ until: () => fixture.written.length === 7 || left-- === 0, withinMs: 1000 });
    isWritten = fixture.written.length === 7;
    fixture.node.kill();
    fixture.node.start();
    expect(await reopen(fixture, { clean: false, recoveryPoint: 0 })).toBeUndefined();
    const offsets = (await fixture.readAll()).map(([first]) => first);
    expect(offsets).toEqual(offsets.map((_, index) => index));
    expect(fixture.log.endOffset).toBe(offsets.length);
    expect(offsets.length).toBeGreaterThanOrEqual(fixture.written.length);
    lengths.add(fixture.written.length);
  }
  // Each segment's two batches share a write.
  expect([...lengths]).toEqual([0, 2, 4, 6, 7]);
});

describe.each(POLICIES)("in a %s log that the cleaner has not touched", (policy) => {
  test("recovery reports a segment that has lost its end", async () => {
    const fixture = fourSegments(policy);
    await fixture.settle(fixture.log.close());
    fixture.write(segmentFileName(3, "log"), fixture.content(segmentFileName(3, "log")).subarray(0, SIZE));
    expect(await reopen(fixture, { clean: false, recoveryPoint: 3 })).toEqual([[4, 6]]);
  });

  test.each([
    ["every file", /./, [[0, OPEN_END]]],
    ["every .log file", /\.log$/, [[0, OPEN_END]]],
    ["the last .log file", /09\.log$/, [[9, OPEN_END]]],
  ])("loading reports the loss of %s, even without checkpoints", async (_, pattern, holes) => {
    const fixture = fourSegments(policy);
    await fixture.settle(fixture.log.close());
    remove(fixture, pattern);
    for (let life = 0; life < 2; life++) {
      expect(await reopen(fixture, { recoveryPoint: 0 })).toEqual(holes);
      expect(fixture.log.startOffset).toBe(0);
      await fixture.settle(fixture.log.close());
    }
  });

  test.each([/03\.log$/, /03\./])(
    "a segment that is gone (%s) is a suspect gap in a log that serves",
    async (pattern) => {
      const fixture = fourSegments(policy);
      await fixture.settle(fixture.log.close());
      remove(fixture, pattern);
      for (let life = 0; life < 2; life++) {
        expect([await reopen(fixture), suspects(fixture)]).toEqual([undefined, [[3, 6, false]]]);
        expect([(await fixture.readAll()).length, await rejected(fixture)]).toEqual([9, []]);
        await fixture.settle(fixture.log.close());
      }
    },
  );

  test.each([/^0+\./, /^0+\.log$|epoch/])(
    "followers are not told that the oldest segment is gone (%s)",
    async (pattern) => {
      const fixture = fourSegments(policy);
      const starts = () => [fixture.log.startOffset, fixture.log.sharedStartOffset];
      for (const [gone, start] of [
        [pattern, 3],
        [/nothing/, 3],
        [/03\./, 6],
      ]) {
        await fixture.settle(fixture.log.close());
        remove(fixture, gone);
        expect([await reopen(fixture, { highWatermark: 12 }), starts()]).toEqual([undefined, [start, 0]]);
      }
      for (const offset of [2, 7]) {
        fixture.log.advanceStartOffset(offset);
        expect(starts()).toEqual([Math.max(6, offset), offset]);
      }
    },
  );

  test("a power cut just after a roll leaves no empty segment after the lost records", async () => {
    const fixture = fourSegments(policy);
    await fixture.settle(fixture.log.close());
    for (const base of [6, 9]) fixture.write(segmentFileName(base, "log"), Buffer.alloc(0));
    await fixture.reopen({ recoveryPoint: 3, highWatermark: 12 });
    expect([fixture.log.endOffset, fixture.log.damage]).toMatchObject([6, { isUnflushed: true, isCorrupt: false }]);
  });
});

describe("in a log that has been compacted", () => {
  /** Every record has the same key, so only the last one of the closed segments is left. */
  async function compacted() {
    const fixture = fourSegments("compact");
    fixture.log.setHighWatermark(12);
    await fixture.settle(fixture.log.flush());
    expect(await fixture.settle(fixture.cleaner.cleanOnce())).toBe(true);
    expect(await fixture.readAll()).toHaveLength(4);
    await fixture.settle(fixture.log.close());
    return fixture;
  }

  test("the cleaner's gaps are no damage, even without any checkpoint", async () => {
    const fixture = await compacted();
    expect(await reopen(fixture, { clean: false, recoveryPoint: 0 })).toBeUndefined();
    expect(await rejected(fixture)).toEqual([]);
    expect(await fixture.readAll()).toHaveLength(4);
  });

  test("nor are those that Apache Kafka or an earlier release has left", async () => {
    const fixture = await compacted();
    remove(fixture, /odradek/);
    expect(await reopen(fixture)).toBeUndefined();
    expect(await rejected(fixture)).toEqual([]);
  });

  test("nor are those that Apache Kafka copied as a follower after this release had served the log", async () => {
    const fixture = fourSegments("compact");
    await fixture.settle(fixture.log.close());
    for (const baseOffset of [20, 30])
      fixture.write(segmentFileName(baseOffset, "log"), testBatch({ baseOffset, leaderEpoch: 3 }));
    for (let life = 0; life < 2; life++) {
      expect(await reopen(fixture, { recoveryPoint: 31 })).toBeUndefined();
      expect(await rejected(fixture)).toEqual([]);
      await fixture.settle(fixture.log.close());
    }
  });

  test("a manifest from before the cleaner ran makes its gaps suspect, and no more", async () => {
    const before = fourSegments("compact");
    await before.settle(before.log.close());
    const fixture = await compacted();
    fixture.write("odradek-segments", before.content("odradek-segments"));
    expect([await reopen(fixture), suspects(fixture)]).toEqual([
      undefined,
      [
        [0, 3, true],
        [3, 6, true],
      ],
    ]);
  });

  test("compaction does not explain a segment that is gone since a clean shutdown", async () => {
    const fixture = await compacted();
    remove(fixture, /06\./);
    expect([await reopen(fixture), suspects(fixture)]).toEqual([undefined, [[3, 9, false]]]);
  });
});

test("retention that is killed at any disk operation leaves no damage", async () => {
  for (let fatal = 0, done = false; !done; fatal++) {
    const fixture = fourSegments();
    fixture.log.config = { ...fixture.log.config, retentionBytes: 3 * SIZE };
    fixture.log.setHighWatermark(12);
    await fixture.settle(fixture.log.flush());
    let left = fatal;
    fixture.node.disk.inject = () => (left-- <= 0 ? "EIO" : undefined);
    done = (await fixture.settle(fixture.log.deleteOldSegments())) > 0;
    fixture.node.kill();
    fixture.node.disk.inject = undefined;
    fixture.node.start();
    expect([fatal, await reopen(fixture, { clean: false })]).toEqual([fatal, undefined]);
  }
});

test.each([0, 2, 3, 4, 7, 11])("a flip in the offset or epoch of batch %i is found and corrected", async (batch) => {
  for (const [byte, bit] of [0, 4, 7, 12, 15].flatMap((one) => [1, 2, 0x80].map((mask) => [one, mask]))) {
    const fixture = fourSegments();
    await fixture.settle(fixture.log.flush());
    const base = batch - (batch % 3);
    const intact = Buffer.from(fixture.content(segmentFileName(base, "log")));
    const flipped = Buffer.from(intact);
    flipped[(batch % 3) * SIZE + byte] ^= bit;
    fixture.write(segmentFileName(base, "log"), flipped);
    expect([byte, bit, await rejected(fixture)]).toEqual([byte, bit, [base]]);
    expect([byte, bit, await check(fixture, base)]).toEqual([byte, bit, undefined]);
    expect(fixture.content(segmentFileName(base, "log"))).toEqual(intact);
    expect(await rejected(fixture)).toEqual([]);
  }
});

test("an epoch that flips to the previous one is corrected, and the batch before it is left alone", async () => {
  const fixture = fourSegments();
  await fixture.settle(fixture.log.flush());
  const intact = Buffer.from(fixture.content(segmentFileName(3, "log")));
  const flipped = Buffer.from(intact);
  flipped.writeInt32BE(0, 2 * SIZE + 12);
  fixture.write(segmentFileName(3, "log"), flipped);
  expect(await rejected(fixture)).toEqual([3]);
  expect(await check(fixture, 3)).toBeUndefined();
  expect(fixture.content(segmentFileName(3, "log"))).toEqual(intact);
});

test("the checker finds an aborted transaction that the index lacks, and a check restores it", async () => {
  const fixture = new LogFixture();
  fixture.append({ producerId: 7, producerEpoch: 0, baseSequence: 0, transactional: true });
  fixture.appendBytes(
    buildEndTxnMarker(7, 0, { committed: false, coordinatorEpoch: 0, timestamp: 1 }),
    0,
    "coordinator",
  );
  expect(await rejected(fixture)).toEqual([]);
  await fixture.settle(fixture.log.close());
  remove(fixture, /txnindex|odradek/);
  await reopen(fixture);
  expect(await rejected(fixture)).toEqual([0]);
  expect(await check(fixture, 0)).toBeUndefined();
  expect(fixture.log.abortedTransactions(0, 2)).toHaveLength(1);
});

test("a side file with any bit flipped is ignored", async () => {
  const fixture = fourSegments();
  await fixture.settle(fixture.log.sideFiles.setIdentity({ cluster: "1", topic: "2" }));
  await fixture.settle(fixture.log.close());
  for (const name of ["odradek-state", "odradek-segments"]) {
    const intact = Buffer.from(fixture.content(name));
    for (let at = 0; at < intact.length; at++) {
      fixture.write(
        name,
        intact.map((byte, index) => (index === at ? byte ^ 1 : byte)),
      );
      expect([await reopen(fixture), suspects(fixture), fixture.log.sideFiles.unreadable]).toEqual([
        undefined,
        [],
        [name],
      ]);
    }
    fixture.write(name, intact);
  }
});

test("a segment whose offsets overflow its index is split without a loss", async () => {
  const fixture = new LogFixture();
  const offsets = [0, 2 ** 31 + 5, 2 ** 31 + 6];
  await fixture.settle(fixture.log.close());
  fixture.write(segmentFileName(0, "log"), Buffer.concat(offsets.map((baseOffset) => testBatch({ baseOffset }))));
  expect(await reopen(fixture, { clean: false })).toEqual([]);
  await fixture.repair({ kind: "end" });
  expect([fixture.log.damage, (await fixture.readAll()).map(([first]) => first)]).toEqual([undefined, offsets]);
});

test("sectors that a power cut left unwritten are told from a flipped bit", async () => {
  for (const [harm, isUnflushed] of [
    [(bytes) => bytes.fill(0, 512, 1024), true],
    [(bytes) => (bytes[600] ^= 1), false],
  ]) {
    const fixture = new LogFixture();
    for (let count = 0; count < 20; count++) fixture.append({ bytes: 1 });
    await fixture.settle(fixture.log.close());
    const bytes = Buffer.from(fixture.content(segmentFileName(0, "log")));
    harm(bytes);
    fixture.write(segmentFileName(0, "log"), bytes);
    await fixture.reopen({});
    expect([fixture.log.damage?.isUnflushed, fixture.content(segmentFileName(0, "log"))]).toEqual([isUnflushed, bytes]);
  }
});

test("a lost end no longer counts once another engine has gone on from it", async () => {
  const fixture = fourSegments();
  await fixture.settle(fixture.log.close());
  remove(fixture, /09\./);
  expect(await reopen(fixture)).toEqual([[9, OPEN_END]]);
  await fixture.settle(fixture.log.close());
  fixture.write(segmentFileName(9, "log"), testBatch({ baseOffset: 9, count: 5, leaderEpoch: 4 }));
  expect(await reopen(fixture, { recoveryPoint: 14 })).toEqual([]);
});

test("a compacted log's segment may have been merged away if another engine has loaded the log", async () => {
  const fixture = fourSegments("compact");
  await fixture.settle(fixture.log.close());
  await fixture.run(1000);
  remove(fixture, /03\./);
  await fixture.settle(
    fixture.context.disk.setModifiedTime(
      `${fixture.directory}/${segmentFileName(9, "index")}`,
      fixture.context.clock.wallMs(),
    ),
  );
  expect([await reopen(fixture), suspects(fixture)]).toEqual([undefined, [[3, 6, true]]]);
});

test("a follower that has started over remembers, after a kill, that the others may keep more", async () => {
  const fixture = fourSegments();
  await fixture.settle(fixture.log.truncateFullyAndStartAt(100));
  fixture.node.kill();
  fixture.node.start();
  await fixture.reopen({});
  expect([fixture.log.startOffset, fixture.log.sharedStartOffset]).toEqual([100, 0]);
});
