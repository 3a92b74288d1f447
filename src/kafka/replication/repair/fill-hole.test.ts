import { expect, test } from "vitest";
import { segmentFileName } from "../../log/files/names.ts";
import { SegmentFiles } from "../../log/recovery/segment-files.ts";
import { StagedSegments } from "../../log/recovery/staged-segments.ts";
import { LogFixture } from "../../log/testing.ts";
import { fetch } from "../../protocol/messages/fetch.ts";
import { batchLastOffset } from "../../records/batch.ts";
import { buildBatch } from "../../records/build.ts";
import { gapMarker } from "../../records/gap-marker.ts";
import { fillHole } from "./fill-hole.ts";
import { Peer } from "./peer.ts";

// An earlier loss has skipped the offsets from 2 to 1000. A power cut has then torn the segment with its markers.

function batchAt(baseOffset) {
  return buildBatch([{ key: null, value: Buffer.alloc(100), timestamp: 1000 }], { baseOffset, leaderEpoch: 0 });
}

const BEFORE = [batchAt(0), batchAt(1)];
const MARKERS = [gapMarker(2, 3, 1000), gapMarker(2, 1000, 1000)];
const HOLE = { from: 2, to: 1001, lost: "anything" };
const AFTER = [batchAt(1001)];

/** It has lost its power too, so it knows only the offsets before the gap to be committed. */
function replicaWith(batches) {
  return {
    send(api, _version, request) {
      const { fetchOffset } = request.topics[0].partitions[0];
      if (api !== fetch) return Promise.resolve({ topics: [{ partitions: [{ errorCode: 0, offset: 0 }] }] });
      const records = batches.filter((batch) => batchLastOffset(batch, 0) >= fetchOffset);
      const partition = { errorCode: 0, logStartOffset: 0, highWatermark: 2, lastStableOffset: 2, records };
      return Promise.resolve({ responses: [{ partitions: [partition] }] });
    },
  };
}

async function fillFrom(batches, options) {
  const fixture = new LogFixture({ segmentBytes: 2 * BEFORE[0].length });
  for (const batch of [...BEFORE, ...MARKERS, batchAt(1000), ...AFTER])
    fixture.log.appendAsFollower(batch, () => undefined);
  await fixture.settle(fixture.log.close());
  fixture.write(segmentFileName(2, "log"), MARKERS[0].subarray(0, 30));
  fixture.write(segmentFileName(1000, "log"), Buffer.alloc(0));
  fixture.write(segmentFileName(1001, "log"), AFTER[0]);
  await fixture.reopen({ clean: false, highWatermark: 2, recoveryPoint: 2 });
  await fixture.salvage();
  const { log, context } = fixture;
  const replica = replicaWith(batches);
  const staged = new StagedSegments(new SegmentFiles(context.disk, log.directory), 1 << 20);
  const { gaps } = await fixture.settle(fillHole(log, HOLE, [new Peer(2, () => replica, log)], staged, options));
  return { lacks: gaps.map(({ from, to }) => [from, to]), bytes: staged.bytes };
}

test.each([true, false])(
  "the offsets that an earlier loss has skipped are not missing (stopsAtGap: %s)",
  async (stopsAtGap) => {
    const inHole = [...MARKERS, batchAt(1000)];
    const filled = await fillFrom([...BEFORE, ...inHole, ...AFTER], { stopsAtGap });
    expect(filled).toEqual({ lacks: [], bytes: Buffer.concat(inHole).length });
  },
);

test("a record behind such a gap is missing if no replica has it", async () => {
  expect((await fillFrom([...BEFORE, ...MARKERS, ...AFTER], { stopsAtGap: true })).lacks).toEqual([[1000, 1001]]);
});
