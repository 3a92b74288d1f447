import type { EntryTable } from "./entry-table.ts";

/** Walks through an index, holding only the next entries. It bypasses the cache. A truncation voids its results. */
export class EntryCursor<Entry> {
  readonly #table: EntryTable<Entry>;
  #ahead: Entry[] = [];
  /** The slot of the first entry in `#ahead`. */
  #start = 0;
  #slot = 0;
  /** The table's size at the last `readAhead`. */
  #count = 0;

  constructor(table: EntryTable<Entry>) {
    this.#table = table;
  }

  /** Undefined after the last entry that was read ahead. */
  get entry(): Entry | undefined {
    return this.#ahead[this.#slot - this.#start];
  }

  /** Ignores entries added since `readAhead`. A roll adds one to the time index, although the segment does not grow. */
  get isAtEnd(): boolean {
    return this.#slot === this.#count;
  }

  advance(): void {
    this.#slot++;
  }

  /** Leaves out the leading entries that satisfy `holds`. Call it before `readAhead`. */
  async skip(holds: (entry: Entry) => boolean): Promise<void> {
    this.#start = this.#slot = (await this.#table.search(holds)).count;
  }

  async readAhead(count: number): Promise<void> {
    while (this.#start + this.#ahead.length < Math.min(this.#slot + count, this.#table.count)) {
      const more = await this.#table.entriesFrom(this.#start + this.#ahead.length, { usesCache: false });
      this.#ahead = this.#ahead.slice(this.#slot - this.#start).concat(more);
      this.#start = this.#slot;
    }
    this.#count = this.#table.count;
  }
}
