import {
  NO_LEADER_EPOCH,
  batchBaseOffset,
  batchIsControl,
  batchIsTransactional,
  batchLastOffset,
  batchLeaderEpoch,
  batchMagic,
  batchProducerId,
  batchRecordCount,
  isBatchChecksumValid,
} from "../../records/batch.ts";
import { readEndTxnMarker } from "../../records/control.ts";
import type { LeaderEpochs } from "../files/leader-epochs.ts";
import { EntryCursor } from "../indexes/entry-cursor.ts";
import type { AbortedTxn } from "../indexes/txn-index.ts";
import type { SegmentList } from "../segments/segment-list.ts";
import type { BatchLocation } from "../segments/segment-indexes.ts";
import type { Segment } from "../segments/segment.ts";

export interface EpochOfBatch {
  readonly lastOffset: number;
  readonly leaderEpoch: number;
}

/**
 * The leader epoch that a batch must have, which no checksum covers. It differs from the stored one only if the batch
 * alone disagrees with its neighbours and the history. The history itself can be wrong for a run of batches, after
 * ZooKeeper was restored from a backup. Without `after`, the history must be up to date.
 */
export function correctEpoch(
  history: LeaderEpochs,
  before: EpochOfBatch | undefined,
  batch: EpochOfBatch,
  after: EpochOfBatch | undefined,
): number {
  if (batch.leaderEpoch === NO_LEADER_EPOCH) return NO_LEADER_EPOCH;
  const agrees = (one?: EpochOfBatch): boolean => !one || one.leaderEpoch === history.epochAt(one.lastOffset);
  // The first batch of an epoch is between equal neighbours too, if the next one's epoch has flipped to the old value.
  if (agrees(batch) && !agrees(after)) return batch.leaderEpoch;
  const epochBefore = before?.leaderEpoch ?? NO_LEADER_EPOCH;
  const hasEqualNeighbours = epochBefore >= 0 && epochBefore === after?.leaderEpoch;
  if (hasEqualNeighbours) return epochBefore;
  const isHistoryConfirmed = agrees(before) && agrees(after);
  if (!isHistoryConfirmed) return batch.leaderEpoch;
  return history.epochAt(batch.lastOffset) ?? batch.leaderEpoch;
}

/** The current state of the log that a segment belongs to. */
export interface CheckedLog {
  readonly segments: SegmentList;
  readonly epochs: LeaderEpochs;
  endOffset(): number;
}

/** Verifies one segment of an open log. It must be given every batch, in order. A truncation voids its results. */
export class BatchChecker {
  readonly #log: CheckedLog;
  readonly #segment: Segment;
  /** The producers with records in this segment whose transaction has not ended. */
  readonly #open = new Set<number>();
  readonly #aborts: EntryCursor<AbortedTxn>;
  #nextOffset: number;
  #bytes = 0;
  #before: EpochOfBatch | undefined;
  #last: EpochOfBatch | undefined;

  constructor(log: CheckedLog, segment: Segment) {
    this.#log = log;
    this.#segment = segment;
    this.#aborts = new EntryCursor(segment.txns.table);
    this.#nextOffset = segment.baseOffset;
  }

  /** Leaves out the batches before this one. Call it before the first batch. */
  startAt({ position, baseOffset }: BatchLocation): Promise<void> {
    this.#bytes = position;
    return this.#aborts.skip((txn) => txn.lastOffset < baseOffset);
  }

  /** Reads the index entries that `accepts` needs for this many more batches. */
  readAhead(batches: number): Promise<void> {
    return this.#aborts.readAhead(batches);
  }

  accepts(buffer: Buffer, at: number, size: number): boolean {
    if (!isBatchChecksumValid(buffer, at, size)) return false;
    const batch = { lastOffset: batchLastOffset(buffer, at), leaderEpoch: batchLeaderEpoch(buffer, at) };
    const limit = this.#log.segments.after(this.#segment)?.baseOffset ?? this.#log.endOffset();
    const isInOrder = batchBaseOffset(buffer, at) >= this.#nextOffset && batch.lastOffset < limit;
    if (!isInOrder || !this.#isLastEpochRight(batch)) return false;
    this.#before = this.#last;
    this.#last = batch;
    this.#nextOffset = batch.lastOffset + 1;
    this.#bytes += size;
    return this.#isAbortIndexed(buffer, at, size);
  }

  /** Call after the last batch. The end of a segment that has grown meanwhile is not checked. */
  acceptsEnd(): boolean {
    if (this.#bytes < this.#segment.sizeBytes || this.#segment.stage === "deleted") return true;
    return this.#isLastEpochRight(undefined);
  }

  #isLastEpochRight(after: EpochOfBatch | undefined): boolean {
    const last = this.#last;
    return last === undefined || correctEpoch(this.#log.epochs, this.#before, last, after) === last.leaderEpoch;
  }

  /** Without its entry in the transaction index, consumers would read an aborted transaction as committed. */
  #isAbortIndexed(buffer: Buffer, at: number, size: number): boolean {
    if (batchMagic(buffer, at) < 2 || !batchIsTransactional(buffer, at)) return true;
    const producerId = batchProducerId(buffer, at);
    if (!batchIsControl(buffer, at)) {
      if (batchRecordCount(buffer, at) > 0) this.#open.add(producerId);
      return true;
    }
    const offset = batchBaseOffset(buffer, at);
    while ((this.#aborts.entry?.lastOffset ?? Infinity) < offset) this.#aborts.advance();
    const hadRecords = this.#open.delete(producerId);
    const abortsRecords = hadRecords && readEndTxnMarker(buffer, at, size)?.committed === false;
    if (!abortsRecords) return true;
    const { entry } = this.#aborts;
    return entry?.lastOffset === offset && entry.producerId === producerId;
  }
}
