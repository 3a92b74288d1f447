import { assert } from "../../../lib/assert.ts";
import { readInt64, writeInt64 } from "../../../lib/bytes/int64.ts";
import { EntryTable } from "./entry-table.ts";

const ENTRY_BYTES = 34;
const VERSION = 0;

export interface AbortedTxn {
  readonly producerId: number;
  readonly firstOffset: number;
  /** Offset of the abort marker. */
  readonly lastOffset: number;
  /** The last stable offset just after the marker was written (exclusive). */
  readonly lastStableOffset: number;
}

/**
 * `.txnindex`: the aborted transactions whose markers are in the segment, in marker order. An entry is int16 version 0,
 * int64 producer id, int64 first offset, int64 last offset, int64 last stable offset. Source:
 * kafka.log.TransactionIndex.
 */
export class TxnIndex {
  readonly table: EntryTable;

  constructor(loaded: Buffer) {
    this.table = new EntryTable(ENTRY_BYTES, loaded);
  }

  /** Sanity-checks the loaded entries against the segment. Returns the problem, if any. */
  problem(baseOffset: number): string | undefined {
    for (let slot = 0; slot < this.table.count; slot++) {
      if (this.table.bytes.readInt16BE(slot * ENTRY_BYTES) !== VERSION) return "an entry has a version other than 0";
      if (this.#lastOffset(slot) < baseOffset)
        return `an aborted transaction ends at ${this.#lastOffset(slot)}, before the segment`;
    }
    return undefined;
  }

  append(txn: AbortedTxn): void {
    assert(
      this.table.count === 0 || txn.lastOffset > this.#lastOffset(this.table.count - 1),
      "aborted transactions must be added in the order of their markers",
    );
    const at = this.table.append();
    const { bytes } = this.table;
    bytes.writeInt16BE(VERSION, at);
    writeInt64(bytes, txn.producerId, at + 2);
    writeInt64(bytes, txn.firstOffset, at + 10);
    writeInt64(bytes, txn.lastOffset, at + 18);
    writeInt64(bytes, txn.lastStableOffset, at + 26);
  }

  /**
   * Adds the transactions that overlap [fetchOffset, upperBound) to `found`. Returns true if later segments need not be
   * searched, because every transaction below the bound was complete by this point.
   */
  collect(fetchOffset: number, upperBound: number, found: AbortedTxn[]): boolean {
    for (let slot = this.#firstEndingFrom(fetchOffset); slot < this.table.count; slot++) {
      const txn = this.entry(slot);
      if (txn.firstOffset < upperBound) found.push(txn);
      if (txn.lastStableOffset >= upperBound) return true;
    }
    return false;
  }

  /** The producer whose abort marker has this offset, if any. */
  producerAbortedAt(offset: number): number | undefined {
    const slot = this.#firstEndingFrom(offset);
    return slot < this.table.count && this.#lastOffset(slot) === offset ? this.entry(slot).producerId : undefined;
  }

  /** Drops transactions whose markers are at or above `offset`. */
  truncateTo(offset: number): void {
    let count = this.table.count;
    while (count > 0 && this.#lastOffset(count - 1) >= offset) count--;
    this.table.truncate(count);
  }

  entry(slot: number): AbortedTxn {
    const at = slot * ENTRY_BYTES;
    const { bytes } = this.table;
    return {
      producerId: readInt64(bytes, at + 2),
      firstOffset: readInt64(bytes, at + 10),
      lastOffset: this.#lastOffset(slot),
      lastStableOffset: readInt64(bytes, at + 26),
    };
  }

  /** The first slot whose marker is at or above `offset`. */
  #firstEndingFrom(offset: number): number {
    let low = 0;
    for (let high = this.table.count; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.#lastOffset(middle) < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #lastOffset(slot: number): number {
    return readInt64(this.table.bytes, slot * ENTRY_BYTES + 18);
  }
}
