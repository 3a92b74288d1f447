import { NO_PRODUCER_ID, batchLastOffset, batchProducerId } from "../../records/batch.ts";
import type { ProducerState } from "./producer-state.ts";
import { scanBatches, type ScanOptions } from "../segments/scan.ts";
import type { SegmentList } from "../segments/segment-list.ts";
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
}

/** Rebuilds `state` from the newest usable snapshot and the batches after it. */
export async function replayProducers(replay: Replay): Promise<void> {
  const { state, snapshots, segments, startOffset, upTo } = replay;
  await snapshots.load(state, startOffset, upTo);
  const newest = segments.all.slice(-SNAPSHOT_SEGMENTS);
  for (const segment of segments.from(state.endOffset)) {
    if (segment.baseOffset >= upTo || state.endOffset >= upTo) break;
    const from = Math.max(segment.baseOffset, state.endOffset);
    const start = from === segment.baseOffset ? 0 : (await segment.locate(from))?.position;
    state.endOffset = from;
    if (from === segment.baseOffset && newest.includes(segment)) snapshots.take(state);
    if (start === undefined) continue;
    await segment.use((file) =>
      scanBatches(
        file,
        start,
        segment.writtenBytes,
        { bodies: "control", windowBytes: WINDOW_BYTES, pace: replay.pace },
        (buffer, at, size) => {
          const lastOffset = batchLastOffset(buffer, at);
          if (lastOffset >= upTo) return true;
          if (batchProducerId(buffer, at) > NO_PRODUCER_ID) state.apply(buffer, at, size);
          state.endOffset = lastOffset + 1;
          return false;
        },
      ),
    );
  }
  state.endOffset = upTo;
}
