import { assert } from "../../../lib/assert.ts";
import type { Long } from "../../../lib/bytes/long.ts";
import type { Steps } from "../../../lib/async/steps.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import {
  NO_PRODUCER_EPOCH,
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
import { NO_OFFSET, ProducerEntry, type StoredProducer } from "./producer-entry.ts";

/** A replay sees no high watermark, so it would otherwise keep every transaction of its segments. */
const UNREPLICATED_MAX = 10_000;
/** Looking at this many entries is one step of a sweep, which costs as much as STEP_ITEMS items of a request. */
const STEP_ENTRIES = 64;
const STEP_ITEMS = 8;
const SAMPLES_MAX = 1000;

/** Counts the entries of all logs. */
export interface ProducerCounter {
  wallMs(): number;
  /** May drop idle entries, of this state too. */
  added(count: number): void;
  removed(count: number): void;
  /** Reports each change of a state's `bytes`. */
  resized(bytes: number): void;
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
  /** The batches from this offset on came straight from their producers, so the time of their arrival is known. */
  ledFromOffset = Infinity;
  counter: ProducerCounter | undefined;
  #bytes = 0;

  /** An estimate of the entries' memory. */
  get bytes(): number {
    return this.#bytes;
  }

  get producers(): ReadonlyMap<number, ProducerEntry> {
    return this.#producers;
  }

  /** Oldest first. */
  get openTransactions(): Iterable<{ readonly producerId: number }> {
    return this.#open.values();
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
    if (this.endOffset < this.ledFromOffset) this.ledFromOffset = this.endOffset;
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
  apply(batch: Buffer, at: number, size: number, wallMs = this.counter?.wallMs() ?? 0): CompletedTxn | undefined {
    const producerId = batchProducerId(batch, at);
    if (!batchIsControl(batch, at)) {
      this.#applyData(this.#entryOf(producerId, wallMs), batch, at);
      return undefined;
    }
    const marker = readEndTxnMarker(batch, at, size);
    if (marker === undefined) return undefined;
    const entry = this.#entryOf(producerId, wallMs);
    const offset = batchBaseOffset(batch, at);
    const firstOffset = entry.currentTxnFirstOffset === NO_OFFSET ? offset : entry.currentTxnFirstOffset;
    const { bytes } = entry;
    entry.setEpoch(batchProducerEpoch(batch, at));
    entry.addMarker(marker.coordinatorEpoch, marker.timestamp);
    this.#resize(entry.bytes - bytes);
    this.#open.delete(firstOffset);
    this.#lastMarkers.set(producerId, offset);
    this.#unreplicated.push({ firstOffset, lastOffset: offset });
    if (this.#unreplicated.length > UNREPLICATED_MAX) this.#mergeUnreplicated();
    const [oldestOpen] = this.#open.keys();
    return {
      producerId,
      firstOffset,
      lastOffset: offset,
      aborted: !marker.committed,
      lastStableOffset: oldestOpen ?? offset + 1,
    };
  }

  /** The older half counts as one transaction, which can only make the last stable offset advance later. */
  #mergeUnreplicated(): void {
    const merged = this.#unreplicated
      .splice(0, UNREPLICATED_MAX / 2)
      .reduce((a, b) => ({ firstOffset: Math.min(a.firstOffset, b.firstOffset), lastOffset: b.lastOffset }));
    this.#unreplicated.unshift(merged);
  }

  #applyData(entry: ProducerEntry, batch: Buffer, at: number): void {
    const firstOffset = batchBaseOffset(batch, at);
    const lastOffset = batchLastOffset(batch, at);
    const { bytes } = entry;
    entry.setEpoch(batchProducerEpoch(batch, at));
    entry.addBatch(batchLastSequence(batch, at), lastOffset, lastOffset - firstOffset, batchMaxTimestamp(batch, at));
    if (batchIsTransactional(batch, at) && entry.currentTxnFirstOffset === NO_OFFSET) {
      entry.currentTxnFirstOffset = firstOffset;
      this.#open.set(firstOffset, { producerId: entry.producerId, firstOffset });
    }
    this.#resize(entry.bytes - bytes);
  }

  #resize(bytes: number): void {
    if (bytes === 0) return;
    this.#bytes += bytes;
    this.counter?.resized(bytes);
  }

  #entryOf(producerId: number, wallMs: number): ProducerEntry {
    let entry = this.#producers.get(producerId);
    if (entry === undefined) {
      this.counter?.added(1);
      entry = new ProducerEntry(producerId);
      this.#producers.set(producerId, entry);
      this.#resize(entry.bytes);
    }
    entry.seenWallSeconds = Math.floor(wallMs / 1000);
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
    if (entry === undefined || entry.lastOffset >= offset) return;
    this.#open.delete(entry.currentTxnFirstOffset);
    const { bytes } = entry;
    entry.currentTxnFirstOffset = NO_OFFSET;
    this.#resize(entry.bytes - bytes);
  }

  /** Drops the producers that `isIdle` selects, unless they have an open transaction. Returns how many. */
  *expire(isIdle: (entry: ProducerEntry) => boolean): Steps<number> {
    let [seen, dropped] = [0, 0];
    for (const entry of this.#producers.values()) {
      if (entry.currentTxnFirstOffset === NO_OFFSET && isIdle(entry)) {
        this.#producers.delete(entry.producerId);
        this.#lastMarkers.delete(entry.producerId);
        this.counter?.removed(1);
        this.#resize(-entry.bytes);
        dropped++;
      }
      if (++seen % STEP_ENTRIES === 0) yield STEP_ITEMS;
    }
    return dropped;
  }

  /** The offset of the producer's last batch or marker. */
  positionOf(entry: ProducerEntry): number {
    return Math.max(entry.lastOffset, this.lastMarkerOffset(entry.producerId));
  }

  /** About half of the producers have written nothing after this offset. */
  *medianPosition(): Steps<number> {
    const stride = Math.ceil(this.#producers.size / SAMPLES_MAX);
    const samples: number[] = [];
    let seen = 0;
    for (const entry of this.#producers.values()) {
      if (seen % stride === 0) samples.push(this.positionOf(entry));
      if (++seen % STEP_ENTRIES === 0) yield STEP_ITEMS;
    }
    return samples.toSorted((a, b) => a - b)[(samples.length - 1) >> 1] ?? NO_OFFSET;
  }

  /** Resets the state to the entries of a snapshot taken at `offset`. */
  reset(offset: number, entries: Iterable<StoredProducer> = []): void {
    this.counter?.removed(this.#producers.size);
    this.#resize(-this.#bytes);
    this.#producers.clear();
    this.#open.clear();
    this.#lastMarkers.clear();
    this.#unreplicated = [];
    this.endOffset = offset;
    const seenWallSeconds = Math.floor((this.counter?.wallMs() ?? 0) / 1000);
    for (const stored of entries) {
      const entry = this.#producers.get(stored.producerId) ?? new ProducerEntry(stored.producerId);
      entry.restore(stored);
      entry.seenWallSeconds = seenWallSeconds;
      this.#producers.set(entry.producerId, entry);
    }
    for (const { bytes } of this.#producers.values()) this.#resize(bytes);
    this.counter?.added(this.#producers.size);
    const open: OpenTxn[] = [];
    for (const entry of this.#producers.values()) {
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

function findDuplicate(entry: ProducerEntry, batch: Buffer, at: number): Duplicate | undefined {
  if (batchProducerEpoch(batch, at) !== entry.epoch) return undefined;
  const found = entry.findBatch(batchBaseSequence(batch, at), batchLastSequence(batch, at));
  if (found === undefined) return undefined;
  const { lastOffset, offsetDelta, timestamp } = found;
  return { kind: "duplicate", firstOffset: lastOffset - offsetDelta, lastOffset, timestamp };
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
  const last = entry.lastSequence;
  return sequence === addToSequence(last, 1) || entry.epoch === NO_PRODUCER_EPOCH
    ? undefined
    : refused(
        ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
        `Producer ${entry.producerId} sent sequence number ${sequence} out of order; the last one was ${last}.`,
      );
}
