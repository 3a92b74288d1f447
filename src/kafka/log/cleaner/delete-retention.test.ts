// @tier gate
import { describe, expect, test } from "vitest";
import { must } from "../../../lib/assert.ts";
import { intactBatches } from "../../client/fetch/intact-batches.ts";
import {
  batchBaseOffset,
  batchDeleteHorizon,
  batchRecordCount,
  Codec,
  isBatchChecksumValid,
} from "../../records/batch.ts";
import { buildBatch } from "../../records/build.ts";
import { buildEndTxnMarker, readEndTxnMarker } from "../../records/control.ts";
import { crc32c } from "../../records/crc.ts";
import { legacyMessage } from "../../records/legacy.ts";
import type { CompactionTime } from "../files/side-format.ts";
import { isCleanedFrom } from "../recovery/verify-swap.ts";
import { expiredBelow, withPass } from "./compaction-times.ts";
import { CleanerFixture } from "./testing.ts";

const HOUR_MS = 3600_000;
const MINUTE_MS = 60_000;

const nowOf = (fixture: CleanerFixture): number => Math.floor(fixture.node.host.clock.wallMs());

async function cleanAfter(fixture: CleanerFixture, waitMs: number): Promise<void> {
  await fixture.run(waitMs);
  await fixture.roll();
  expect(await fixture.clean()).toBe(true);
}

async function recordsOf(fixture: CleanerFixture, key: string): Promise<(string | null)[]> {
  return (await fixture.stored()).filter((record) => record.key === key).map(({ value }) => value);
}

/** Undefined if it is gone or empty. */
async function batchAt(fixture: CleanerFixture, offset: number): Promise<Buffer | undefined> {
  const { batches } = intactBatches(await fixture.bytes(), 0);
  return batches.find((batch) => batchBaseOffset(batch, 0) === offset && batchRecordCount(batch, 0) > 0);
}

describe("a tombstone", () => {
  test("stays for delete.retention.ms after its first compaction, however old its segment is", async () => {
    const fixture = new CleanerFixture({ deleteRetentionMs: HOUR_MS });
    fixture.put(["a=1", "b=1"]);
    fixture.put(["a", "c=1"]);
    await fixture.roll();
    await fixture.roll();
    for (const waitMs of [3 * HOUR_MS, 1000, 1000, HOUR_MS - MINUTE_MS]) {
      await cleanAfter(fixture, waitMs);
      expect(await recordsOf(fixture, "a")).toEqual([null]);
    }
    await cleanAfter(fixture, MINUTE_MS);
    expect([await recordsOf(fixture, "a"), await recordsOf(fixture, "c")]).toEqual([[], ["1"]]);
  });

  test("keeps its own time when its segment is merged with a newer one, and over a restart", async () => {
    const fixture = new CleanerFixture({ deleteRetentionMs: HOUR_MS });
    fixture.put(["a"]);
    await cleanAfter(fixture, 0);
    const later = fixture.put(["b"]);
    await cleanAfter(fixture, 40 * MINUTE_MS);
    fixture.log.config = { ...fixture.log.config, segmentBytes: 4000 };
    await cleanAfter(fixture, 0);
    expect(fixture.log.segments[1]?.baseOffset).toBeGreaterThan(later);
    await fixture.settle(fixture.log.close());
    await fixture.reopen({ clean: true, cleanerOffset: fixture.firstDirty });
    await cleanAfter(fixture, 21 * MINUTE_MS);
    expect([await recordsOf(fixture, "a"), await recordsOf(fixture, "b")]).toEqual([[], [null]]);
  });

  test("does not inherit the time of the records whose offsets it has taken after a truncation", async () => {
    const fixture = new CleanerFixture({ deleteRetentionMs: HOUR_MS });
    fixture.put(["a=1"]);
    await fixture.roll();
    await cleanAfter(fixture, 0);
    await fixture.settle(fixture.log.truncateTo(1));
    fixture.firstDirty = 0;
    fixture.put(["a"]);
    for (const waitMs of [2 * HOUR_MS, 1000]) await cleanAfter(fixture, waitMs);
    expect(await recordsOf(fixture, "a")).toEqual([null]);
  });

  test("has the same retention in an old message format", async () => {
    const fixture = new CleanerFixture({ deleteRetentionMs: HOUR_MS });
    const message = { offset: 0, codec: Codec.none, timestamp: 1, appendTime: false, key: Buffer.from("a") };
    fixture.log.appendAsFollower(legacyMessage({ ...message, magic: 1, value: null }), () => undefined);
    await fixture.roll();
    await fixture.roll();
    for (const waitMs of [3 * HOUR_MS, 1000, 1000]) await cleanAfter(fixture, waitMs);
    expect(await recordsOf(fixture, "a")).toEqual([null]);
    await cleanAfter(fixture, HOUR_MS);
    expect(await recordsOf(fixture, "a")).toEqual([]);
  });

  test("stays until the horizon that Apache Kafka 3.1 has given its batch, also if the batch is rewritten", async () => {
    const fixture = new CleanerFixture({ deleteRetentionMs: 0 });
    const horizonMs = nowOf(fixture) + HOUR_MS;
    // The first record gives the batch its base timestamp, and is superseded.
    const batch = buildBatch([
      { key: Buffer.from("b"), value: Buffer.from("1"), timestamp: horizonMs },
      { key: Buffer.from("a"), value: null, timestamp: 7 },
    ]);
    batch.writeUInt16BE(0x40, 21);
    batch.writeUInt32BE(crc32c(batch, 21), 17);
    fixture.log.appendAsFollower(batch, () => undefined);
    fixture.put(["b=2"]);
    for (let pass = 0; pass < 3; pass++) await cleanAfter(fixture, 1000);
    expect((await fixture.stored())[0]).toEqual({ offset: 1, timestamp: 7, key: "a", value: null });
    expect(batchDeleteHorizon(must(await batchAt(fixture, 0), "batch"), 0)).toBe(horizonMs);
    await cleanAfter(fixture, HOUR_MS);
    expect(await recordsOf(fixture, "a")).toEqual([]);
  });
});

describe("a commit marker whose records are superseded long after its first compaction", () => {
  const MARKER = { committed: true, coordinatorEpoch: 3, timestamp: 5 };

  async function withoutRecords(deleteRetentionMs: number): Promise<{ fixture: CleanerFixture; original: Buffer }> {
    const fixture = new CleanerFixture({ deleteRetentionMs });
    for (const [baseSequence, text] of ["a=1", "b=1"].entries()) {
      fixture.put([text], { producerId: 5, producerEpoch: 0, baseSequence, transactional: true });
      fixture.appendBytes(buildEndTxnMarker(5, 0, MARKER), 0, "coordinator");
    }
    await cleanAfter(fixture, 0);
    const original = must(await batchAt(fixture, 1), "marker");
    await cleanAfter(fixture, 3 * HOUR_MS);
    fixture.put(["a=2"]);
    for (let pass = 0; pass < 3; pass++) await cleanAfter(fixture, 1000);
    expect(await batchAt(fixture, 0)).toBeUndefined();
    return { fixture, original };
  }

  test("stays for delete.retention.ms after them, as the same record in a batch of the same size", async () => {
    const { fixture, original } = await withoutRecords(HOUR_MS);
    await cleanAfter(fixture, HOUR_MS - MINUTE_MS);
    const marker = must(await batchAt(fixture, 1), "marker");
    expect([marker.length, isBatchChecksumValid(marker, 0, marker.length)]).toEqual([original.length, true]);
    expect([readEndTxnMarker(marker, 0, marker.length), isCleanedFrom(marker, original, "one")]).toEqual([
      MARKER,
      true,
    ]);
    await cleanAfter(fixture, MINUTE_MS);
    expect(await batchAt(fixture, 1)).toBeUndefined();
  });

  test("follows a retention that is lowered from the highest value", async () => {
    const { fixture } = await withoutRecords(2 ** 63);
    fixture.log.config = { ...fixture.log.config, deleteRetentionMs: HOUR_MS };
    await cleanAfter(fixture, 0);
    expect(await batchAt(fixture, 1)).toBeDefined();
    await cleanAfter(fixture, HOUR_MS + 1000);
    expect(await batchAt(fixture, 1)).toBeUndefined();
  });
});

test.each([1, 7, 40, 99, 101, 1700])(
  "with a pass every %d ms, the history is short, and records expire at most a sixteenth late",
  (intervalMs) => {
    const retentionMs = 1600;
    let times: CompactionTime[] = [];
    for (let pass = 1; pass <= 4000; pass++) {
      const nowMs = pass * intervalMs;
      const passesBy = (timeMs: number): number => Math.max(0, Math.floor(timeMs / intervalMs));
      const expired = expiredBelow(times, nowMs, retentionMs);
      expect(expired).toBeLessThanOrEqual(passesBy(nowMs - retentionMs));
      expect(expired).toBeGreaterThanOrEqual(passesBy(nowMs - (retentionMs * 17) / 16));
      times = withPass(times, { endOffset: pass, timeMs: nowMs }, retentionMs);
      expect(times.length).toBeLessThanOrEqual(34);
    }
  },
);
