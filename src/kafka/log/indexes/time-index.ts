import { assert } from "../../../lib/assert.ts";
import { readLong, writeLong, type Long } from "../../../lib/bytes/long.ts";
import { NO_TIMESTAMP } from "../../records/batch.ts";
import { EntryTable } from "./entry-table.ts";
import { countWhere, fitsSegment } from "./offset-index.ts";

const ENTRY_BYTES = 12;

/**
 * `.timeindex`: a sparse map from the segment's maximum timestamp so far to the last offset of the batch that contained
 * it. An entry is an int64 timestamp and an int32 relative offset. Timestamps strictly increase. Source:
 * kafka.log.TimeIndex.
 */
export class TimeIndex {
  readonly baseOffset: number;
  readonly maxBytes: number;
  readonly table: EntryTable;
  /** Whether the loaded file had bytes after its last entry, which means that it was never trimmed. */
  readonly untrimmed: boolean;

  /** `loaded` may end in the zeros of a file that was not trimmed. */
  constructor(baseOffset: number, maxBytes: number, loaded: Buffer) {
    this.baseOffset = baseOffset;
    this.maxBytes = Math.floor(maxBytes / ENTRY_BYTES) * ENTRY_BYTES;
    this.table = new EntryTable(ENTRY_BYTES, loaded);
    const onlyZero = this.table.count > 1 && this.#timestamp(1) === 0 && this.#timestamp(0) === 0;
    const entries = onlyZero ? 0 : countWhere(this.table.count, (slot) => slot === 0 || this.#timestamp(slot) > 0);
    this.untrimmed = entries * ENTRY_BYTES !== loaded.length;
    this.table.truncate(entries);
  }

  /** One slot is reserved for the final entry, which is added when the segment is rolled or closed. */
  get isFull(): boolean {
    return this.table.sizeBytes >= this.maxBytes - ENTRY_BYTES;
  }

  get lastTimestamp(): Long {
    return this.table.count === 0 ? NO_TIMESTAMP : this.#timestamp(this.table.count - 1);
  }

  /** The base offset if the index is empty. */
  get lastOffset(): number {
    return this.table.count === 0 ? this.baseOffset : this.#offset(this.table.count - 1);
  }

  /** Ignored unless the timestamp is above the last one. With `closing`, the entry may use the reserved slot. */
  append(timestamp: Long, offset: number, closing = false): void {
    if (timestamp <= this.lastTimestamp) return;
    if (this.isFull && !closing) assert(false, `the time index of segment ${this.baseOffset} is full`);
    if (!fitsSegment(this.baseOffset, offset))
      assert(false, `offset ${offset} is out of range for segment ${this.baseOffset}`);
    if (offset < this.lastOffset)
      assert(false, `offset ${offset} is below ${this.lastOffset} in the time index of segment ${this.baseOffset}`);
    const at = this.table.append();
    writeLong(this.table.bytes, timestamp, at);
    this.table.bytes.writeInt32BE(offset - this.baseOffset, at + 8);
  }

  /** No record up to the returned offset has a timestamp above `timestamp`. The base offset if no entry qualifies. */
  offsetFor(timestamp: Long): number {
    const count = countWhere(this.table.count, (slot) => this.#timestamp(slot) <= timestamp);
    return count === 0 ? this.baseOffset : this.#offset(count - 1);
  }

  entry(slot: number): { readonly timestamp: Long; readonly offset: number } {
    return { timestamp: this.#timestamp(slot), offset: this.#offset(slot) };
  }

  /** Drops entries at and above `offset`. */
  truncateTo(offset: number): void {
    this.table.truncate(countWhere(this.table.count, (slot) => this.#offset(slot) < offset));
  }

  #timestamp(slot: number): Long {
    return readLong(this.table.bytes, slot * ENTRY_BYTES);
  }

  #offset(slot: number): number {
    return this.baseOffset + this.table.bytes.readInt32BE(slot * ENTRY_BYTES + 8);
  }
}
