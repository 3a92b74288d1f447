import { assert } from "../../../lib/assert.ts";
import type { Long } from "../../../lib/long.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import {
  NO_PRODUCER_EPOCH,
  NO_SEQUENCE,
  NO_TIMESTAMP,
  addToSequence,
  batchBaseOffset,
  batchBaseSequence,
  batchIsControl,
  batchIsTransactional,
  batchLastOffset,
  batchLastSequence,
  batchMaxTimestamp,
  batchProducerEpoch,
  batchProducerId,
} from "../../records/batch.ts";
import { readEndTxnMarker } from "../../records/control.ts";
import { refused, type Refusal } from "../../records/validate.ts";

/** A producer may have this many batches in flight, so this many are kept to detect duplicates. */
export const RETAINED_BATCHES = 5;
const NO_OFFSET = -1;

export interface AppendedBatch {
  readonly lastSequence: number;
  readonly lastOffset: number;
  readonly offsetDelta: number;
  readonly timestamp: Long;
}

export interface ProducerEntry {
  readonly producerId: number;
  epoch: number;
  /** Batches of the current epoch, oldest first. */
  batches: AppendedBatch[];
  coordinatorEpoch: number;
  lastTimestamp: Long;
  /** -1: no transaction is open. */
  currentTxnFirstOffset: number;
}

export interface CompletedTxn {
  readonly producerId: number;
  readonly firstOffset: number;
  /** Offset of the marker. */
  readonly lastOffset: number;
  readonly aborted: boolean;
  /** The last stable offset just after the marker was written (exclusive). */
  readonly lastStableOffset: number;
}

/** The batch was already appended. The response repeats the original offsets and timestamp. */
export interface Duplicate {
  readonly kind: "duplicate";
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly timestamp: Long;
}

interface OpenTxn {
  readonly producerId: number;
  readonly firstOffset: number;
}

interface UnreplicatedTxn {
  readonly firstOffset: number;
  readonly lastOffset: number;
}

/**
 * A partition's state for idempotent and transactional producers, derived from its batches. `check` validates a batch
 * and `apply` updates the state. Source: kafka.log.ProducerStateManager (ProducerAppendInfo, ProducerStateEntry).
 */
export class ProducerState {
  readonly #producers = new Map<number, ProducerEntry>();
  /** Open transactions by first offset. Insertion order is ascending, because each starts after all earlier ones. */
  readonly #open = new Map<number, OpenTxn>();
  /** Completed transactions whose marker is not yet below the high watermark, in marker order. */
  #unreplicated: UnreplicatedTxn[] = [];
  /** The offset of each producer's last marker, if it was applied since the last reset. */
  readonly #lastMarkers = new Map<number, number>();
  /** The state reflects all batches below this offset. */
  endOffset = 0;

  get producers(): ReadonlyMap<number, ProducerEntry> {
    return this.#producers;
  }

  lastMarkerOffset(producerId: number): number {
    return this.#lastMarkers.get(producerId) ?? NO_OFFSET;
  }

  get isEmpty(): boolean {
    return this.#producers.size === 0 && this.#unreplicated.length === 0;
  }

  /** First offset of the oldest transaction that is open or whose marker is not replicated yet. */
  get firstUnstableOffset(): number | undefined {
    if (this.#open.size === 0 && this.#unreplicated.length === 0) return undefined;
    const [open] = this.#open.keys();
    let first = open;
    for (const txn of this.#unreplicated) {
      if (first === undefined || txn.firstOffset < first) first = txn.firstOffset;
    }
    return first;
  }

  /**
   * Checks whether a batch with a producer id may be appended now. Sequence numbers are checked for clients only, since
   * coordinators do not set them. Replicated batches are not checked, because the leader did that.
   */
  check(batch: Buffer, at: number, size: number, origin: "client" | "coordinator"): Duplicate | Refusal | undefined {
    const producerId = batchProducerId(batch, at);
    const epoch = batchProducerEpoch(batch, at);
    const entry = this.#producers.get(producerId);
    if (entry === undefined) return undefined;
    if (origin === "client") {
      const duplicate = findDuplicate(entry, batch, at);
      if (duplicate !== undefined) return duplicate;
    }
    if (epoch < entry.epoch) {
      return refused(
        ErrorCode.INVALID_PRODUCER_EPOCH,
        `Producer ${producerId} sent epoch ${epoch}, which is older than its current epoch ${entry.epoch}.`,
      );
    }
    if (batchIsControl(batch, at)) {
      const marker = readEndTxnMarker(batch, at, size);
      return marker !== undefined && marker.coordinatorEpoch < entry.coordinatorEpoch
        ? refused(
            ErrorCode.TRANSACTION_COORDINATOR_FENCED,
            `The coordinator of producer ${producerId} sent epoch ${marker.coordinatorEpoch}, ` +
              `which is older than the current coordinator epoch ${entry.coordinatorEpoch}.`,
          )
        : undefined;
    }
    if (origin === "client") {
      const outOfOrder = checkSequence(entry, epoch, batchBaseSequence(batch, at));
      if (outOfOrder !== undefined) return outOfOrder;
    }
    return entry.currentTxnFirstOffset !== NO_OFFSET && !batchIsTransactional(batch, at)
      ? refused(
          ErrorCode.INVALID_TXN_STATE,
          `Producer ${producerId} sent a non-transactional batch during an open transaction.`,
        )
      : undefined;
  }

  /** Applies a stored batch that has a producer id. Returns the transaction that it completes, if any. */
  apply(batch: Buffer, at: number, size: number): CompletedTxn | undefined {
    const producerId = batchProducerId(batch, at);
    if (!batchIsControl(batch, at)) {
      this.#applyData(this.#entryOf(producerId), batch, at);
      return undefined;
    }
    const marker = readEndTxnMarker(batch, at, size);
    if (marker === undefined) return undefined;
    const entry = this.#entryOf(producerId);
    const offset = batchBaseOffset(batch, at);
    const firstOffset = entry.currentTxnFirstOffset === NO_OFFSET ? offset : entry.currentTxnFirstOffset;
    setEpoch(entry, batchProducerEpoch(batch, at));
    entry.currentTxnFirstOffset = NO_OFFSET;
    entry.coordinatorEpoch = marker.coordinatorEpoch;
    entry.lastTimestamp = marker.timestamp;
    this.#open.delete(firstOffset);
    this.#lastMarkers.set(producerId, offset);
    this.#unreplicated.push({ firstOffset, lastOffset: offset });
    const [oldestOpen] = this.#open.keys();
    return {
      producerId,
      firstOffset,
      lastOffset: offset,
      aborted: !marker.committed,
      lastStableOffset: oldestOpen ?? offset + 1,
    };
  }

  #applyData(entry: ProducerEntry, batch: Buffer, at: number): void {
    const firstOffset = batchBaseOffset(batch, at);
    const lastOffset = batchLastOffset(batch, at);
    setEpoch(entry, batchProducerEpoch(batch, at));
    if (entry.batches.length === RETAINED_BATCHES) entry.batches.shift();
    const timestamp = batchMaxTimestamp(batch, at);
    entry.batches.push({
      lastSequence: batchLastSequence(batch, at),
      lastOffset,
      offsetDelta: lastOffset - firstOffset,
      timestamp,
    });
    entry.lastTimestamp = timestamp;
    if (batchIsTransactional(batch, at) && entry.currentTxnFirstOffset === NO_OFFSET) {
      entry.currentTxnFirstOffset = firstOffset;
      this.#open.set(firstOffset, { producerId: entry.producerId, firstOffset });
    }
  }

  #entryOf(producerId: number): ProducerEntry {
    let entry = this.#producers.get(producerId);
    if (entry === undefined) {
      entry = emptyEntry(producerId);
      this.#producers.set(producerId, entry);
    }
    return entry;
  }

  /**
   * Markers below the high watermark are replicated, so their transactions no longer hold back the last stable offset.
   */
  onHighWatermark(highWatermark: number): void {
    const oldest = this.#unreplicated[0];
    if (oldest === undefined || oldest.lastOffset >= highWatermark) return;
    this.#unreplicated = this.#unreplicated.filter((txn) => txn.lastOffset >= highWatermark);
  }

  /** Called when the log start offset advances. Producers are kept even if all their records are deleted. */
  onLogStart(offset: number): void {
    this.onHighWatermark(offset);
    this.endOffset = Math.max(this.endOffset, offset);
  }

  /** Ends an open transaction whose marker was lost, if all its records are below `offset`. */
  forgetTransaction(producerId: number, offset: number): void {
    const entry = this.#producers.get(producerId);
    if (entry === undefined || (entry.batches.at(-1)?.lastOffset ?? NO_OFFSET) >= offset) return;
    this.#open.delete(entry.currentTxnFirstOffset);
    entry.currentTxnFirstOffset = NO_OFFSET;
  }

  /** Drops producers that have no open transaction and have been idle for `expirationMs`. */
  expire(wallMs: number, expirationMs: number): void {
    for (const entry of this.#producers.values()) {
      if (!isExpired(entry, wallMs, expirationMs)) continue;
      this.#producers.delete(entry.producerId);
      this.#lastMarkers.delete(entry.producerId);
    }
  }

  /** Resets the state to the entries of a snapshot taken at `offset`. */
  reset(offset: number, entries: Iterable<ProducerEntry> = []): void {
    this.#producers.clear();
    this.#open.clear();
    this.#lastMarkers.clear();
    this.#unreplicated = [];
    this.endOffset = offset;
    const open: OpenTxn[] = [];
    for (const entry of entries) {
      this.#producers.set(entry.producerId, entry);
      if (entry.currentTxnFirstOffset !== NO_OFFSET)
        open.push({ producerId: entry.producerId, firstOffset: entry.currentTxnFirstOffset });
    }
    open.sort((a, b) => a.firstOffset - b.firstOffset);
    for (const txn of open) {
      assert(
        txn.firstOffset < offset,
        `the snapshot at offset ${offset} has a transaction that starts at ${txn.firstOffset}`,
      );
      this.#open.set(txn.firstOffset, txn);
    }
  }
}

export function isExpired(entry: ProducerEntry, wallMs: number, expirationMs: number): boolean {
  return entry.currentTxnFirstOffset === NO_OFFSET && wallMs - Number(entry.lastTimestamp) >= expirationMs;
}

function emptyEntry(producerId: number): ProducerEntry {
  return {
    producerId,
    epoch: NO_PRODUCER_EPOCH,
    batches: [],
    coordinatorEpoch: -1,
    lastTimestamp: NO_TIMESTAMP,
    currentTxnFirstOffset: NO_OFFSET,
  };
}

/** Sequence numbers restart with each epoch. */
function setEpoch(entry: ProducerEntry, epoch: number): void {
  if (entry.epoch === epoch) return;
  entry.epoch = epoch;
  entry.batches = [];
}

function findDuplicate(entry: ProducerEntry, batch: Buffer, at: number): Duplicate | undefined {
  if (batchProducerEpoch(batch, at) !== entry.epoch) return undefined;
  const firstSequence = batchBaseSequence(batch, at);
  const lastSequence = batchLastSequence(batch, at);
  for (const one of entry.batches) {
    if (one.lastSequence === lastSequence && addToSequence(one.lastSequence, -one.offsetDelta) === firstSequence) {
      return {
        kind: "duplicate",
        firstOffset: one.lastOffset - one.offsetDelta,
        lastOffset: one.lastOffset,
        timestamp: one.timestamp,
      };
    }
  }
  return undefined;
}

function checkSequence(entry: ProducerEntry, epoch: number, sequence: number): Refusal | undefined {
  if (epoch !== entry.epoch) {
    return sequence === 0 || entry.epoch === NO_PRODUCER_EPOCH
      ? undefined
      : refused(
          ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
          `Producer ${entry.producerId} started epoch ${epoch} with sequence number ${sequence} instead of 0.`,
        );
  }
  const last = entry.batches.at(-1)?.lastSequence ?? NO_SEQUENCE;
  return sequence === addToSequence(last, 1) || entry.epoch === NO_PRODUCER_EPOCH
    ? undefined
    : refused(
        ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
        `Producer ${entry.producerId} sent sequence number ${sequence} out of order; the last one was ${last}.`,
      );
}
