import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { realDisk } from "../../../src/host/real/disk.ts";
import { formatLeaderEpochs, readTextFile, withOffsets } from "../../../src/kafka/log/files/checkpoint.ts";
import {
  HIGH_WATERMARK_FILE,
  LEADER_EPOCH_FILE,
  RECOVERY_POINT_FILE,
  segmentFileName,
} from "../../../src/kafka/log/files/names.ts";
import { defaultLogConfig } from "../../../src/kafka/log/log-config.ts";
import { encodeSnapshot } from "../../../src/kafka/log/producers/producer-snapshot.ts";
import { SCRUBBER_FILE } from "../../../src/kafka/log/scrubber/checkpoint.ts";
import { SegmentCache } from "../../../src/kafka/log/segments/segment-cache.ts";
import { Segment } from "../../../src/kafka/log/segments/segment.ts";
import { batchBaseOffset, isBatchChecksumValid, wholeBatchSize } from "../../../src/kafka/records/batch.ts";
import { buildBatch } from "../../../src/kafka/records/build.ts";
import { TaskGroup } from "../../../src/lib/async/task-group.ts";
import { succeed } from "../../servers/shell.ts";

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
  readonly path: string;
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
  return { path, baseOffsets, endOffset, firstTimestamp };
}

/** Copies the log into each empty partition of a stopped broker's topic. */
export async function plant(log: ForgedLog, logDir: string, topic: string, partitions: number): Promise<void> {
  const all = Array.from({ length: partitions }, (_, partition) => ({ topic, partition }));
  for (const { partition } of all)
    await succeed(["cp", "-rT", log.path, join(logDir, `${topic}-${partition}`)], { timeoutMs: 600_000 });
  const ends = new Map(all.map((each) => [each, log.endOffset]));
  for (const path of [RECOVERY_POINT_FILE, HIGH_WATERMARK_FILE].map((name) => join(logDir, name)))
    writeFileSync(path, withOffsets(await readTextFile(realDisk, path), path, ends));
  rmSync(join(logDir, SCRUBBER_FILE), { force: true });
}

/** Returns the segment's file name. */
export function flipBit(directory: string, baseOffset: number, position: number): string {
  const name = segmentFileName(baseOffset, "log");
  const bytes = readFileSync(join(directory, name));
  bytes.writeUInt8(bytes.readUInt8(position) ^ 1, position);
  writeFileSync(join(directory, name), bytes);
  return name;
}

/** Checks the whole batches that were fetched from a forged log, and moves the cursor past them. */
export function advance(cursor: { fetchOffset: number; received: number }, records: Buffer): void {
  for (let at = 0; ;) {
    const size = wholeBatchSize(records, at, records.length);
    if (size === 0) return;
    if (size < 0 || batchBaseOffset(records, at) !== cursor.fetchOffset || !isBatchChecksumValid(records, at, size))
      throw new Error(`The batch at offset ${cursor.fetchOffset} is wrong`);
    cursor.fetchOffset++;
    cursor.received += size;
    at += size;
  }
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
