import { assert } from "../../../lib/assert.ts";
import { readLong, writeLong, type Long } from "../../../lib/bytes/long.ts";
import { NO_TIMESTAMP } from "../../records/batch.ts";
import { isZeroed } from "../files/zeros.ts";
import { countWhere, EntryTable, readLastBlock, type KeptEntries, type Stored } from "./entry-table.ts";
import type { IndexFile } from "./index-file.ts";
import { fitsSegment } from "./offset-index.ts";

const ENTRY_BYTES = 12;

export interface TimeEntry {
  readonly timestamp: Long;
  readonly offset: number;
}

/**
 * `.timeindex`: a sparse map from the segment's maximum timestamp so far to the last offset of the batch that contained
 * it. An entry is an int64 timestamp and an int32 relative offset. Timestamps strictly increase. Source:
 * kafka.log.TimeIndex.
 */
export class TimeIndex {
  readonly baseOffset: number;
  readonly maxBytes: number;
  readonly table: EntryTable<TimeEntry>;
  /** Whether the loaded file had bytes after its last entry, which means that it was never trimmed. */
  readonly untrimmed: boolean;
  /** Whether zeros may have taken the loaded file's last entry, which has the segment's greatest timestamp. */
  readonly isEndInDoubt: boolean;

  /** `loaded` may end in the zeros of a file that was not trimmed. */
  constructor(baseOffset: number, maxBytes: number, loaded: Buffer, stored?: Stored) {
    this.baseOffset = baseOffset;
    this.maxBytes = Math.floor(maxBytes / ENTRY_BYTES) * ENTRY_BYTES;
    const decode = (bytes: Buffer, at: number): TimeEntry => ({
      timestamp: readLong(bytes, at),
      offset: baseOffset + bytes.readInt32BE(at + 8),
    });
    const format = { entryBytes: ENTRY_BYTES, decode };
    this.table = new EntryTable(format, loaded.subarray(0, countEntries(loaded) * ENTRY_BYTES), stored);
    this.untrimmed = this.table.sizeBytes !== (stored?.fileBytes ?? loaded.length);
    this.isEndInDoubt = this.untrimmed || this.table.lastEntryByPage.some(isZeroed);
  }

  static async open(baseOffset: number, maxBytes: number, file: IndexFile): Promise<TimeIndex> {
    const { bytes, stored } = await readLastBlock(file, ENTRY_BYTES, (block) => readLong(block, 0) > 0);
    return new TimeIndex(baseOffset, maxBytes, bytes, stored);
  }

  /** One slot is reserved for the final entry, which is added when the segment is rolled or closed. */
  get isFull(): boolean {
    return this.table.sizeBytes >= this.maxBytes - ENTRY_BYTES;
  }

  get lastTimestamp(): Long {
    return this.table.count === 0 ? NO_TIMESTAMP : readLong(this.table.tail, this.table.lastAt);
  }

  /** The base offset if the index is empty. */
  get lastOffset(): number {
    return this.table.count === 0
      ? this.baseOffset
      : this.baseOffset + this.table.tail.readInt32BE(this.table.lastAt + 8);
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
    writeLong(this.table.tail, timestamp, at);
    this.table.tail.writeInt32BE(offset - this.baseOffset, at + 8);
  }

  /** No record up to the entry's offset has a timestamp above `timestamp`. */
  async entryFor(timestamp: Long): Promise<TimeEntry | undefined> {
    return (await this.table.search((entry) => entry.timestamp <= timestamp)).last;
  }

  /** Plans to drop the entries at and above `offset`. */
  planCut(offset: number): Promise<KeptEntries<TimeEntry>> {
    return this.table.planCut((entry) => entry.offset < offset);
  }

  truncateTo(cut: KeptEntries<TimeEntry>): void {
    this.table.truncate(cut);
  }
}

/** Only the first entry can have the timestamp 0. */
function countEntries(bytes: Buffer): number {
  const slots = Math.floor(bytes.length / ENTRY_BYTES);
  const timestamp = (slot: number): Long => readLong(bytes, slot * ENTRY_BYTES);
  const isBlank = slots > 1 && timestamp(0) === 0 && timestamp(1) === 0;
  return isBlank ? 0 : countWhere(slots, (slot) => slot === 0 || timestamp(slot) > 0);
}
