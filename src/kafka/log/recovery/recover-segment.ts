import { readFileEagerly } from "../../../host/disk.ts";
import { replaceFile } from "../../../host/durable-file.ts";
import { assert } from "../../../lib/assert.ts";
import {
  NO_LEADER_EPOCH,
  NO_PRODUCER_ID,
  batchBaseOffset,
  batchLastOffset,
  batchLeaderEpoch,
  batchMagic,
  batchMaxTimestamp,
  batchProducerId,
  isBatchChecksumValid,
} from "../../records/batch.ts";
import type { LeaderEpochs } from "../files/leader-epochs.ts";
import { segmentFileName } from "../files/names.ts";
import { fitsSegment } from "../indexes/offset-index.ts";
import type { LogContext } from "../log-context.ts";
import type { ProducerState } from "../producers/producer-state.ts";
import type { SnapshotFiles } from "../producers/snapshot-files.ts";
import { scanBatches, type ScanOptions } from "../segments/scan.ts";
import type { Segment } from "../segments/segment.ts";
import { hasZeroSector, measureCorruptBytes } from "./corrupt-bytes.ts";

const WINDOW_BYTES = 1024 * 1024;

export interface SegmentRecovery {
  readonly directory: string;
  /** These two learn from the batches. */
  readonly producers: ProducerState;
  readonly epochs: LeaderEpochs | undefined;
  /** Set if `producers` is the log's whole state, so that snapshots may be taken of it. */
  readonly snapshots?: SnapshotFiles;
  readonly nextBase: number | undefined;
  /** An incomplete write is possible from this offset on. */
  readonly flushedOffset: number;
  /** A batch once ended here. */
  readonly knownOffset: number;
  /** False after a repair, which has checked the fields that no checksum covers. */
  readonly checksHeaders: boolean;
  /** Whether the next start recovers the segment again if this one is interrupted. */
  readonly isRepeatedAfterCrash: boolean;
  readonly pace: ScanOptions["pace"];
}

export interface RecoveredSegment {
  /** A `torn` segment is truncated. A `corrupt` one keeps its file, but only the batches before the damage are served. */
  readonly kind: "intact" | "torn" | "corrupt";
  readonly endOffset: number;
  /** The damage looks like sectors that a power cut left unwritten. */
  readonly isUnwritten: boolean;
}

/** Rebuilds a segment's indexes from its batches. Source: LogSegment.recover. */
export async function recoverSegment(
  { disk, log }: LogContext,
  segment: Segment,
  recovery: SegmentRecovery,
): Promise<RecoveredSegment> {
  const { directory, producers, epochs, snapshots, nextBase = Infinity, checksHeaders, pace } = recovery;
  const { sizeBytes, baseOffset } = segment;
  const abortsName = segmentFileName(baseOffset, "txnindex");
  const abortsBytes = segment.txns.table.sizeBytes;
  const aborts = abortsBytes > 0 ? await readFileEagerly(disk, `${directory}/${abortsName}`) : undefined;
  let endOffset = baseOffset;
  let lastEpoch = NO_LEADER_EPOCH;
  let isMisplaced = false;
  const areOffsetsInPlace = (first: number, last: number): boolean => {
    const isInOrder = first >= endOffset && last >= first;
    const isInSegment = last < nextBase && fitsSegment(baseOffset, last);
    return isInOrder && isInSegment;
  };
  /** The log's last batch has no successor to overlap. Its base offset has grown if it would otherwise end where a batch did. */
  const hasLastBatchMoved = (first: number, last: number, endPosition: number): boolean => {
    const isLast = nextBase === Infinity && endPosition === sizeBytes;
    if (!isLast) return false;
    const endWithoutGap = endOffset + last + 1 - first;
    return first > endOffset && endWithoutGap === recovery.knownOffset;
  };
  const hasEpochFallen = (epoch: number): boolean => {
    if (epochs === undefined || epoch === NO_LEADER_EPOCH) return false;
    return epoch < lastEpoch;
  };
  /** Returns true to stop at an invalid batch. */
  const visit = (buffer: Buffer, at: number, size: number, position: number): boolean => {
    if (!isBatchChecksumValid(buffer, at, size)) return true;
    const first = batchBaseOffset(buffer, at);
    const last = batchLastOffset(buffer, at);
    const epoch = batchLeaderEpoch(buffer, at);
    isMisplaced = !areOffsetsInPlace(first, last);
    if (isMisplaced) return true;
    if (checksHeaders && batchMagic(buffer, at) >= 2) {
      isMisplaced = hasLastBatchMoved(first, last, position + size) || hasEpochFallen(epoch);
      if (isMisplaced) return true;
    }
    producers.endOffset = endOffset = last + 1;
    lastEpoch = epoch;
    segment.trackBatch(buffer, at, size);
    if (epoch > (epochs?.latestEpoch ?? -1)) epochs?.assign(epoch, first);
    const completed = batchProducerId(buffer, at) > NO_PRODUCER_ID ? producers.apply(buffer, at, size) : undefined;
    if (completed?.aborted === true) segment.addAbortedTxn(completed);
    snapshots?.takeIfDue(producers, size);
    return false;
  };
  segment.startRecovery({ overwritesIndexes: recovery.isRepeatedAfterCrash });
  return segment.use(async (file) => {
    const scan = await scanBatches(file, 0, sizeBytes, { bodies: "all", windowBytes: WINDOW_BYTES, pace }, visit);
    let kind: RecoveredSegment["kind"] = scan.reason === "end" ? "intact" : "corrupt";
    let isUnwritten = false;
    // A misplaced batch has a valid checksum, so it was written in full.
    const mayBeInterrupted = !isMisplaced && endOffset >= recovery.flushedOffset;
    if (kind === "corrupt" && mayBeInterrupted) {
      const rest = await measureCorruptBytes(file, scan.position, sizeBytes, { from: endOffset, to: nextBase });
      const isTorn = rest.kind === "partial" && rest.end === sizeBytes;
      if (isTorn) kind = "torn";
      else isUnwritten = await hasZeroSector(file, scan.position, rest.end);
    }
    assert(segment.sizeBytes === scan.position, "recovery must keep every batch before the first invalid one");
    await segment.finishRecovery({ cutsFile: kind === "torn" });
    segment.hasMisledLog = kind === "corrupt";
    const bytesCut = sizeBytes - scan.position;
    if (kind === "torn") log.warn("Truncated log at an incomplete write", { log: directory, endOffset, bytesCut });
    // The old transaction index tells which abort markers were in the damaged bytes.
    if (kind === "corrupt" && aborts !== undefined)
      await replaceFile(disk, directory, abortsName, [aborts.subarray(0, abortsBytes)]);
    return { kind, endOffset, isUnwritten };
  });
}

/**
 * Reads the batches after a segment's last index entry. Undefined if they do not end with the file. The indexes of a
 * segment that was rolled after the last flush may lack their last entries.
 */
export function inspectEnd(
  segment: Segment,
  indexIntervalBytes: number,
): Promise<{ readonly endOffset: number; readonly isIndexed: boolean } | undefined> {
  return segment.use(async (file) => {
    const { offsetIndex, timeIndex, sizeBytes } = segment;
    const start = offsetIndex.lastPosition;
    const end = { endOffset: segment.baseOffset, isIndexed: !offsetIndex.untrimmed && !timeIndex.untrimmed };
    const options = { bodies: "none", windowBytes: WINDOW_BYTES } as const;
    const scan = await scanBatches(file, start, sizeBytes, options, (buffer, at, _size, position) => {
      end.endOffset = batchLastOffset(buffer, at) + 1;
      const lacksTimeEntry = batchMaxTimestamp(buffer, at) > timeIndex.lastTimestamp;
      const lacksOffsetEntry = position - start > indexIntervalBytes;
      if (lacksTimeEntry || lacksOffsetEntry) end.isIndexed = false;
    });
    const isEntryInFile = start === 0 || start < sizeBytes;
    return scan.reason === "end" && isEntryInFile ? end : undefined;
  });
}
