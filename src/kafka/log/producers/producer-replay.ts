import {
  NO_PRODUCER_ID,
  batchBaseOffset,
  batchLastOffset,
  batchProducerId,
  isBatchChecksumValid,
} from "../../records/batch.ts";
import type { CompletedTxn, ProducerState } from "./producer-state.ts";
import { scanBatches, type ScanOptions } from "../segments/scan.ts";
import type { SegmentList } from "../segments/segment-list.ts";
import type { Segment } from "../segments/segment.ts";
import type { SnapshotFiles } from "./snapshot-files.ts";

const WINDOW_BYTES = 256 * 1024;
/** Snapshots are taken for this many of the newest segments. A truncation rarely reaches further back. */
const SNAPSHOT_SEGMENTS = 2;

export interface Replay {
  readonly state: ProducerState;
  readonly snapshots: SnapshotFiles;
  readonly segments: SegmentList;
  /** The log start offset. */
  readonly startOffset: number;
  /** Batches that end below this offset are replayed. */
  readonly upTo: number;
  readonly pace?: ScanOptions["pace"];
  /** `startOffset` leaves out a part of the log, so no snapshot may be taken. */
  readonly isPartial?: boolean;
}

/** Rebuilds `state` from the newest usable snapshot and the batches after it. Returns the size of those batches. */
export async function replayProducers(replay: Replay): Promise<number> {
  const { state, snapshots, segments, startOffset, upTo } = replay;
  await snapshots.load(state, startOffset, upTo);
  snapshots.replayedFrom = Math.min(snapshots.replayedFrom, state.endOffset);
  const newest = replay.isPartial === true ? [] : segments.all.slice(-SNAPSHOT_SEGMENTS);
  let replayedBytes = 0;
  for (const segment of segments.from(state.endOffset)) {
    if (segment.baseOffset >= upTo || state.endOffset >= upTo) break;
    const from = Math.max(segment.baseOffset, state.endOffset);
    const start = from === segment.baseOffset ? 0 : (await segment.indexes.locateChecked(from))?.position;
    state.endOffset = from;
    if (from === segment.baseOffset && newest.includes(segment)) snapshots.take(state);
    if (start !== undefined) replayedBytes += await replaySegment(replay, segment, start);
  }
  state.endOffset = upTo;
  return replayedBytes;
}

/** Applies the segment's batches from the position `start` on, and returns the bytes that it has passed. */
export async function replaySegment(
  { state, segments, upTo, pace }: Replay,
  segment: Segment,
  start: number,
  onAborted?: (txn: CompletedTxn) => void,
): Promise<number> {
  const nextBase = segments.after(segment)?.baseOffset ?? Infinity;
  let next = segment.baseOffset;
  const visit = (buffer: Buffer, at: number, size: number): boolean => {
    const lastOffset = batchLastOffset(buffer, at);
    const isInPlace = batchBaseOffset(buffer, at) >= next && lastOffset < nextBase;
    if (!isInPlace || !isBatchChecksumValid(buffer, at, size)) segment.hasMisledLog = true;
    if (lastOffset >= upTo) return true;
    const completed = batchProducerId(buffer, at) > NO_PRODUCER_ID ? state.apply(buffer, at, size) : undefined;
    if (completed?.aborted === true && isInPlace) onAborted?.(completed);
    state.endOffset = lastOffset + 1;
    next = Math.max(next, state.endOffset);
    return next >= upTo;
  };
  const options = { bodies: "all", windowBytes: WINDOW_BYTES, pace } as const;
  const { reason, position } = await segment.use((file) =>
    scanBatches(file, start, segment.writtenBytes, options, visit),
  );
  if (reason === "corrupt" || reason === "truncated") segment.hasMisledLog = true;
  return position - start;
}
