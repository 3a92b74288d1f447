import { assert } from "../../../lib/assert.ts";
import { readInt64, writeInt64 } from "../../../lib/bytes/int64.ts";
import { isZeroed } from "../files/zeros.ts";
import { EntryTable, readLastBlock, type KeptEntries, type EntryFormat } from "./entry-table.ts";
import type { IndexFile } from "./index-file.ts";

const ENTRY_BYTES = 34;
const LAST_STABLE_OFFSET_BYTES = 8;
const VERSION = 0;

export interface AbortedTxn {
  readonly producerId: number;
  readonly firstOffset: number;
  /** Offset of the abort marker. */
  readonly lastOffset: number;
  /** The last stable offset just after the marker was written (exclusive). */
  readonly lastStableOffset: number;
}

const FORMAT: EntryFormat<AbortedTxn> = {
  entryBytes: ENTRY_BYTES,
  // A read cannot check these entries against its batches, and a wrong one would show aborted records as committed.
  isPlausible,
  decode: (bytes, at) => ({
    producerId: readInt64(bytes, at + 2),
    firstOffset: readInt64(bytes, at + 10),
    lastOffset: readInt64(bytes, at + 18),
    lastStableOffset: readInt64(bytes, at + 26),
  }),
};

/**
 * `.txnindex`: the aborted transactions whose markers are in the segment, in marker order. An entry is int16 version 0,
 * int64 producer id, int64 first offset, int64 last offset, int64 last stable offset. Source:
 * kafka.log.TransactionIndex.
 */
export class TxnIndex {
  readonly table: EntryTable<AbortedTxn>;
  #hasOtherVersion = false;
  #lowestLoadedOffset = Infinity;
  #isLoadedPlausible = true;

  /** `loaded` starts at the entry `firstSlot` of the file. */
  constructor(loaded: Buffer, file?: IndexFile, firstSlot = 0) {
    this.table = new EntryTable(FORMAT, loaded, file && { file, firstSlot });
    this.#inspect(loaded);
  }

  /** Reads only the last block. The others are checked when they are first read. */
  static async open(file: IndexFile): Promise<TxnIndex> {
    const { bytes, stored } = await readLastBlock(file, ENTRY_BYTES, () => true);
    const { firstSlot = 0 } = stored;
    const index = new TxnIndex(bytes, file, firstSlot);
    // Zeros that end inside the block's first entry show only in the one before.
    if (firstSlot > 0) index.#inspect(await file.read((firstSlot - 1) * ENTRY_BYTES, 2 * ENTRY_BYTES));
    return index;
  }

  #inspect(bytes: Buffer): void {
    this.#isLoadedPlausible &&= isPlausible(bytes);
    for (let at = 0; at + ENTRY_BYTES <= bytes.length; at += ENTRY_BYTES) {
      if (bytes.readInt16BE(at) !== VERSION) this.#hasOtherVersion = true;
      const lastOffset = readInt64(bytes, at + 18);
      if (lastOffset < this.#lowestLoadedOffset) this.#lowestLoadedOffset = lastOffset;
    }
  }

  /** Sanity-checks the loaded entries against the segment. Returns the problem, if any. */
  problem(baseOffset: number): string | undefined {
    if (this.#hasOtherVersion) return "an entry has a version other than 0";
    if (this.#lowestLoadedOffset < baseOffset)
      return `an aborted transaction ends at ${this.#lowestLoadedOffset}, before the segment`;
    return this.#isLoadedPlausible ? undefined : "an entry is zeroed or out of order";
  }

  /** The file's last page may hold only the end of an entry, and then no whole entry shows the zeros. */
  get isEndInDoubt(): boolean {
    const [, end] = this.table.lastEntryByPage;
    // A last stable offset may end in zeros, and one that is too low only makes a search go on.
    return end !== undefined && end.length > LAST_STABLE_OFFSET_BYTES && isZeroed(end);
  }

  append(txn: AbortedTxn): void {
    assert(
      this.table.count === 0 || txn.lastOffset > readInt64(this.table.tail, this.table.lastAt + 18),
      "aborted transactions must be added in the order of their markers",
    );
    const at = this.table.append();
    const bytes = this.table.tail;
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
  async collect(fetchOffset: number, upperBound: number, found: AbortedTxn[]): Promise<boolean> {
    const before = await this.table.search((txn) => txn.lastOffset < fetchOffset);
    for (let slot = before.count; slot < this.table.count;) {
      const txns = await this.table.entriesFrom(slot);
      if (txns.some((txn) => collectOne(txn, upperBound, found))) return true;
      slot += txns.length;
    }
    return false;
  }

  /** Like `collect`, but returns undefined if that needs the file. */
  collectFromTail(fetchOffset: number, upperBound: number, found: AbortedTxn[]): boolean | undefined {
    const before = this.table.searchTail((txn) => txn.lastOffset < fetchOffset);
    if (before === undefined) return undefined;
    for (let slot = before.count; slot < this.table.count; slot++)
      if (collectOne(this.table.entry(slot), upperBound, found)) return true;
    return false;
  }

  /** Plans to drop the transactions whose markers are at or above `offset`. */
  planCut(offset: number): Promise<KeptEntries<AbortedTxn>> {
    return this.table.planCut((txn) => txn.lastOffset < offset);
  }

  truncateTo(cut: KeptEntries<AbortedTxn>): void {
    this.table.truncate(cut);
  }
}

function isPlausible(entries: Buffer): boolean {
  for (let at = 0, previous = -1; at + ENTRY_BYTES <= entries.length; at += ENTRY_BYTES) {
    const { firstOffset, lastOffset, lastStableOffset } = FORMAT.decode(entries, at);
    const isInOrder = firstOffset <= lastOffset && previous < lastOffset;
    // A real marker at offset 0 leaves no transaction open.
    const isBlank = lastOffset === 0 && lastStableOffset === 0;
    if (entries.readInt16BE(at) !== VERSION || !isInOrder || isBlank) return false;
    previous = lastOffset;
  }
  return true;
}

function collectOne(txn: AbortedTxn, upperBound: number, found: AbortedTxn[]): boolean {
  if (txn.firstOffset < upperBound) found.push(txn);
  return txn.lastStableOffset >= upperBound;
}
