import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { realDisk } from "../../src/host/real/disk.ts";
import { formatLeaderEpochs } from "../../src/kafka/log/files/checkpoint.ts";
import { LEADER_EPOCH_FILE, segmentFileName } from "../../src/kafka/log/files/names.ts";
import { defaultLogConfig } from "../../src/kafka/log/log-config.ts";
import { encodeSnapshot } from "../../src/kafka/log/producers/producer-snapshot.ts";
import { SegmentCache } from "../../src/kafka/log/segments/segment-cache.ts";
import { Segment } from "../../src/kafka/log/segments/segment.ts";
import { buildBatch } from "../../src/kafka/records/build.ts";
import { TaskGroup } from "../../src/lib/async/task-group.ts";

/** A broker reads the ends of a segment when it loads it. */
const END_BYTES = 64 * 1024;
const AGE_MS = 24 * 3_600_000;

export interface Shape {
  /** The last one is the active segment, and as full as the others. */
  readonly segments: number;
  readonly segmentBytes: number;
  /** Each batch has one record of this size. */
  readonly valueBytes: number;
  /** Only so much of the log's start is written, and the ends of each segment. Nothing may read the holes. */
  readonly solidBytes: number;
}

export interface ForgedLog {
  readonly baseOffsets: readonly number[];
  readonly endOffset: number;
  /** Each further record is a millisecond younger. */
  readonly firstTimestamp: number;
}

/** Writes a partition's directory as a clean stop leaves it, with whole indexes and sparse segments. */
export async function forge(path: string, shape: Shape): Promise<ForgedLog> {
  mkdirSync(path);
  const firstTimestamp = Date.now() - AGE_MS;
  const value = Buffer.alloc(shape.valueBytes, "x");
  const batchAt = (baseOffset: number): Buffer =>
    buildBatch([{ key: null, value, timestamp: firstTimestamp + baseOffset }], { baseOffset, leaderEpoch: 0 });
  const batchBytes = batchAt(0).length;
  const batches = Math.floor(shape.segmentBytes / batchBytes);
  const endBatches = Math.ceil(END_BYTES / batchBytes);
  const baseOffsets = Array.from({ length: shape.segments }, (_, index) => index * batches);
  for (const baseOffset of baseOffsets) {
    const segment = createSegment(path, baseOffset);
    for (let index = 0; index < batches; index++) {
      const batch = batchAt(baseOffset + index);
      const isAtEnd = index < endBatches || index >= batches - endBatches;
      const isSolid = (baseOffset + index) * batchBytes < shape.solidBytes;
      if (isAtEnd || isSolid) segment.file.writeSync([batch], segment.sizeBytes);
      segment.trackBatch(batch, 0, batchBytes);
    }
    segment.deactivate();
    await segment.close();
  }
  const endOffset = shape.segments * batches;
  writeFileSync(join(path, LEADER_EPOCH_FILE), formatLeaderEpochs([{ epoch: 0, startOffset: 0 }]));
  // Without these, a broker would search the whole log for producers.
  for (const offset of [...baseOffsets.slice(1), endOffset])
    writeFileSync(join(path, segmentFileName(offset, "snapshot")), encodeSnapshot(new Map()));
  return { baseOffsets, endOffset, firstTimestamp };
}

function createSegment(path: string, baseOffset: number): Segment {
  const tasks = new TaskGroup((error) => {
    throw error;
  });
  return Segment.create({
    disk: realDisk,
    cache: new SegmentCache(0, tasks),
    directory: { path },
    baseOffset,
    config: defaultLogConfig,
    sizeBytes: 0,
    createdMs: Date.now(),
    rollJitterMs: 0,
  });
}
