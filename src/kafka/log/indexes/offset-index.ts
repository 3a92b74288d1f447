import { assert } from "../../../lib/assert.ts";
import { EntryTable } from "./entry-table.ts";

const ENTRY_BYTES = 8;
const BASE_BYTES = 4;
const NO_BYTES = Buffer.alloc(0);

/** Index offsets are relative to the segment's base offset and must fit in an int32. */
export function fitsSegment(baseOffset: number, offset: number): boolean {
  return offset >= baseOffset && offset - baseOffset <= 0x7fff_ffff;
}

/**
 * `.index`: a sparse map from a batch's last offset to the batch's file position. An entry is an int32 relative offset
 * and an int32 position. Both strictly increase, and no entry has position 0. Source: kafka.log.OffsetIndex.
 */
export class OffsetIndex {
  readonly baseOffset: number;
  readonly maxBytes: number;
  readonly table: EntryTable;
  /** Whether the loaded file had bytes after its last entry, which means that it was never trimmed. */
  readonly untrimmed: boolean;
  /** In memory only: the relative base offsets of the last entries' batches, as far back as this process indexed them. */
  readonly #bases = new EntryTable(BASE_BYTES, NO_BYTES);

  /** `loaded` may end in the zeros of a file that was not trimmed. */
  constructor(baseOffset: number, maxBytes: number, loaded: Buffer) {
    this.baseOffset = baseOffset;
    this.maxBytes = Math.floor(maxBytes / ENTRY_BYTES) * ENTRY_BYTES;
    this.table = new EntryTable(ENTRY_BYTES, loaded);
    const entries = this.#slotsWhere((slot) => this.#position(slot) > 0);
    this.untrimmed = entries * ENTRY_BYTES !== loaded.length;
    this.table.truncate(entries);
  }

  get isFull(): boolean {
    return this.table.sizeBytes >= this.maxBytes;
  }

  get memoryBytes(): number {
    return this.table.sizeBytes + this.#bases.sizeBytes;
  }

  /** The base offset if the index is empty. */
  get lastOffset(): number {
    return this.table.count === 0 ? this.baseOffset : this.#offset(this.table.count - 1);
  }

  /** `batchBase` is the base offset of the batch, if its format has one. */
  append(offset: number, position: number, batchBase?: number): void {
    if (this.isFull) assert(false, `the offset index of segment ${this.baseOffset} is full`);
    if (!fitsSegment(this.baseOffset, offset))
      assert(false, `offset ${offset} is out of range for segment ${this.baseOffset}`);
    if (this.table.count > 0 && offset <= this.lastOffset)
      assert(false, `offset ${offset} is not above ${this.lastOffset} in the index of segment ${this.baseOffset}`);
    assert(position > 0, "an entry of an offset index must not point to position 0");
    const at = this.table.append();
    this.table.bytes.writeInt32BE(offset - this.baseOffset, at);
    this.table.bytes.writeInt32BE(position, at + 4);
    if (batchBase === undefined || !fitsSegment(this.baseOffset, batchBase)) return this.#bases.truncate(0);
    const baseAt = this.#bases.append();
    this.#bases.bytes.writeInt32BE(batchBase - this.baseOffset, baseAt);
  }

  /** The file position to scan from for `offset`: at or before the batch that contains it. */
  positionFor(offset: number): number {
    const count = this.#slotsWhere((slot) => this.#offset(slot) <= offset);
    return count === 0 ? 0 : this.#position(count - 1);
  }

  entry(slot: number): { readonly offset: number; readonly position: number } {
    return { offset: this.#offset(slot), position: this.#position(slot) };
  }

  /** The last entry that exceeds neither limit. It has no `batchBase` if it was loaded from the file. */
  lastEntryWithin(
    offsetMax: number,
    positionMax: number,
  ): { readonly offset: number; readonly position: number; readonly batchBase: number | undefined } | undefined {
    const count = this.#slotsWhere((slot) => this.#offset(slot) <= offsetMax && this.#position(slot) <= positionMax);
    if (count === 0) return undefined;
    const slot = count - 1;
    const baseSlot = slot - (this.table.count - this.#bases.count);
    const batchBase = baseSlot < 0 ? undefined : this.baseOffset + this.#bases.bytes.readInt32BE(baseSlot * BASE_BYTES);
    return { offset: this.#offset(slot), position: this.#position(slot), batchBase };
  }

  /** Drops entries at and above `offset`. */
  truncateTo(offset: number): void {
    const count = this.#slotsWhere((slot) => this.#offset(slot) < offset);
    this.#bases.truncate(Math.max(0, this.#bases.count - (this.table.count - count)));
    this.table.truncate(count);
  }

  #offset(slot: number): number {
    return this.baseOffset + this.table.bytes.readInt32BE(slot * ENTRY_BYTES);
  }

  #position(slot: number): number {
    return this.table.bytes.readInt32BE(slot * ENTRY_BYTES + 4);
  }

  #slotsWhere(holds: (slot: number) => boolean): number {
    return countWhere(this.table.count, holds);
  }
}

/** Binary search for the number of leading slots that satisfy `holds`. Once false, it must stay false. */
export function countWhere(count: number, holds: (slot: number) => boolean): number {
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
