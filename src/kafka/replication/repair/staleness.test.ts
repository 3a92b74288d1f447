// @tier gate
import { expect, test } from "vitest";
import { compactedReplicas } from "../../../../test/support/simulated/compacted-replicas.ts";
import { MARGIN_STEP } from "../../loss/resume-offset.ts";
import { setBatchOffsetAndEpoch } from "../../records/batch.ts";
import { buildBatch } from "../../records/build.ts";
import { judgeCatchUp } from "./staleness.ts";

const DAY_MS = 86_400_000;
const NOW_MS = 1000 * DAY_MS;

function batchAt(offset) {
  const batch = buildBatch([{ key: Buffer.from("k"), value: Buffer.from("v"), timestamp: 1 }]);
  setBatchOffsetAndEpoch(batch, 0, offset, 0);
  return batch;
}

/** By default the follower ends at offset 10, and has been away for two days. */
function judge(offsets, follower = {}) {
  const away = { startOffset: 0, endOffset: 10, lastTimestamp: NOW_MS - 2 * DAY_MS, deleteRetentionMs: DAY_MS };
  const fetched = { records: Buffer.concat(offsets.map(batchAt)), highWatermark: 100 };
  return judgeCatchUp({ ...away, filling: undefined, ...follower }, fetched, NOW_MS);
}

const fillingAt = (endOffset, agoMs) => ({ filling: { endOffset, wallMs: NOW_MS - agoMs } });

test.each([
  ["gets a gap at its end", "stale", [11], {}],
  ["gets a gap further on", "stale", [10, 12], {}],
  ["gets no gap", "append", [10, 11], {}],
  ["was away for an hour", "append", [11], { lastTimestamp: NOW_MS - DAY_MS / 24 }],
  ["has a producer whose clock is a little ahead", "append", [11], { lastTimestamp: NOW_MS + 60_000 }],
  ["has timestamps in microseconds", "stale", [11], { lastTimestamp: 1000 * NOW_MS }],
  ["has no timestamps", "stale", [11], { lastTimestamp: -1 }],
  ["is empty", "append", [11], { startOffset: 10 }],
  ["is being filled", "append", [11], { ...fillingAt(10, 60_000), deleteRetentionMs: 0 }],
  ["was cut off for long while it was being filled", "stale", [11], fillingAt(10, 2 * DAY_MS)],
  ["has been in sync since it was filled", "stale", [11], fillingAt(9, 60_000)],
])("a follower that %s: %s", (_, kind, offsets, follower) => {
  expect(judge(offsets, follower).kind).toBe(kind);
});

test("a fill lasts until it reaches the high watermark", () => {
  expect(judge([20, 50], { startOffset: 10 }).filling).toEqual({ endOffset: 51, wallMs: NOW_MS });
  expect(judge([20, 99], fillingAt(10, 0))).toEqual({ kind: "append" });
});

test("a key stays deleted on a replica that was down while its tombstone was compacted away", async () => {
  const s = await compactedReplicas();
  await s.stop(2);
  await s.put("bob=here");
  await s.deleteAlice();
  await s.brokers.start(2);
  await s.inSync();
  expect([await s.served(), s.copies()]).toEqual([["bob=here"], 1]);
  expect(s.said("Keeping a damaged replica's segments", 2)).toHaveLength(1);
});

test("a replica that was down during a loss does not take the gap for the cleaner's work", async () => {
  const s = await compactedReplicas();
  await s.stop(2);
  await s.consent();
  await s.whileStopped([1], () => undefined);
  await s.settle();
  await s.put("bob=here");
  expect(s.cluster.leader("t").log.endOffset).toBeGreaterThan(MARGIN_STEP);
  await s.brokers.start(2);
  await s.inSync();
  expect([await s.served(), s.copies()]).toEqual([["alice=here", "bob=here"], 0]);
});
