import { MAP_ENTRY_BYTES } from "../../../lib/bytes/heap-bytes.ts";
import type { Long } from "../../../lib/bytes/long.ts";
import { NO_PRODUCER_EPOCH, NO_SEQUENCE, NO_TIMESTAMP, addToSequence } from "../../records/batch.ts";

/** A producer may have this many batches in flight, so this many are kept to detect duplicates. */
export const RETAINED_BATCHES = 5;
export const NO_OFFSET = -1;
/** The fields of an AppendedBatch. */
const FIELDS = 4;
const EARLIER_LENGTH = (RETAINED_BATCHES - 1) * FIELDS;
const UNUSED_PLACE: readonly Long[] = Array<Long>(FIELDS).fill(NO_OFFSET);

/** Estimates of the memory. An entry counts with all its batches, because it gains them without asking. */
export const PRODUCER_ENTRY_BYTES = 328 + MAP_ENTRY_BYTES;
const MARKER_BYTES = 16 + MAP_ENTRY_BYTES;
const OPEN_TXN_BYTES = 40 + MAP_ENTRY_BYTES;

export interface AppendedBatch {
  readonly lastSequence: number;
  readonly lastOffset: number;
  readonly offsetDelta: number;
  readonly timestamp: Long;
}

/** A producer as a snapshot has it. */
export interface StoredProducer {
  readonly producerId: number;
  readonly epoch: number;
  /** Batches of the current epoch, oldest first. */
  readonly batches: readonly AppendedBatch[];
  readonly coordinatorEpoch: number;
  readonly lastTimestamp: Long;
  /** -1: no transaction is open. */
  readonly currentTxnFirstOffset: number;
}

/** One producer in one partition. A broker may have millions, so its batches are not objects of their own. */
export class ProducerEntry implements StoredProducer {
  readonly producerId: number;
  epoch = NO_PRODUCER_EPOCH;
  coordinatorEpoch = -1;
  lastTimestamp: Long = NO_TIMESTAMP;
  currentTxnFirstOffset = NO_OFFSET;
  /** When this broker last appended or loaded one of its batches. Whole seconds need no heap object. */
  seenWallSeconds = 0;
  /** Of the newest batch. */
  lastSequence = NO_SEQUENCE;
  lastOffset = NO_OFFSET;
  #offsetDelta = 0;
  /** Set once a marker has replaced `lastTimestamp`. */
  #batchTimestamp: Long | undefined;
  /** The fields of the batches before the newest, oldest first. */
  #earlier: Long[] | undefined;

  constructor(producerId: number) {
    this.producerId = producerId;
  }

  get bytes(): number {
    return (
      PRODUCER_ENTRY_BYTES +
      (this.coordinatorEpoch < 0 ? 0 : MARKER_BYTES) +
      (this.currentTxnFirstOffset === NO_OFFSET ? 0 : OPEN_TXN_BYTES)
    );
  }

  /** Whether it has a batch, and no place yet for all that it may retain. */
  get #canGrow(): boolean {
    return this.lastOffset !== NO_OFFSET && (this.#earlier?.length ?? 0) < EARLIER_LENGTH;
  }

  get batches(): AppendedBatch[] {
    if (this.lastOffset === NO_OFFSET) return [];
    const { lastSequence, lastOffset } = this;
    const timestamp = this.#batchTimestamp ?? this.lastTimestamp;
    const batches = [{ lastSequence, lastOffset, offsetDelta: this.#offsetDelta, timestamp }];
    const earlier = this.#earlier ?? [];
    for (let at = earlier.length - FIELDS; at >= 0; at -= FIELDS)
      batches.unshift({
        lastSequence: earlier[at] as number,
        lastOffset: earlier[at + 1] as number,
        offsetDelta: earlier[at + 2] as number,
        timestamp: earlier[at + 3] as Long,
      });
    return batches;
  }

  /** Allocates nothing for a batch that is new. */
  findBatch(firstSequence: number, lastSequence: number): AppendedBatch | undefined {
    let mayMatch = this.lastSequence === lastSequence;
    for (let at = 0; at < (this.#earlier?.length ?? 0); at += FIELDS) mayMatch ||= this.#earlier?.[at] === lastSequence;
    if (!mayMatch) return undefined;
    return this.batches.find(
      (one) => one.lastSequence === lastSequence && addToSequence(lastSequence, -one.offsetDelta) === firstSequence,
    );
  }

  /** Sequence numbers restart with each epoch. */
  setEpoch(epoch: number): void {
    if (this.epoch === epoch) return;
    this.epoch = epoch;
    this.lastSequence = NO_SEQUENCE;
    this.lastOffset = NO_OFFSET;
    this.#earlier = undefined;
  }

  addBatch(lastSequence: number, lastOffset: number, offsetDelta: number, timestamp: Long): void {
    // Unlike push and a spread, concat allocates no spare room.
    if (this.#canGrow) this.#earlier = UNUSED_PLACE.concat(this.#earlier ?? []);
    const earlier = this.#earlier;
    if (earlier !== undefined) {
      let at = 0;
      for (; at < earlier.length - FIELDS; at++) earlier[at] = earlier[at + FIELDS] as Long;
      earlier[at] = this.lastSequence;
      earlier[at + 1] = this.lastOffset;
      earlier[at + 2] = this.#offsetDelta;
      earlier[at + 3] = this.#batchTimestamp ?? this.lastTimestamp;
    }
    // It was computed as a float, which would take a heap object.
    this.lastSequence = lastSequence | 0;
    this.lastOffset = lastOffset;
    this.#offsetDelta = offsetDelta;
    this.lastTimestamp = timestamp;
    this.#batchTimestamp = undefined;
  }

  addMarker(coordinatorEpoch: number, timestamp: Long): void {
    this.#batchTimestamp ??= this.lastTimestamp;
    this.lastTimestamp = timestamp;
    this.coordinatorEpoch = coordinatorEpoch;
    this.currentTxnFirstOffset = NO_OFFSET;
  }

  /** A snapshot has an entry for each batch, so this adds to the batches. */
  restore(stored: StoredProducer): void {
    this.setEpoch(stored.epoch);
    for (const one of stored.batches) this.addBatch(one.lastSequence, one.lastOffset, one.offsetDelta, one.timestamp);
    this.coordinatorEpoch = stored.coordinatorEpoch;
    this.lastTimestamp = stored.lastTimestamp;
    this.currentTxnFirstOffset = stored.currentTxnFirstOffset;
  }
}

export function isExpired(entry: StoredProducer, wallMs: number, expirationMs: number): boolean {
  return entry.currentTxnFirstOffset === NO_OFFSET && wallMs - Number(entry.lastTimestamp) >= expirationMs;
}
