import { maxLong, type Long } from "../../../lib/bytes/long.ts";
import { NO_TIMESTAMP, batchLastOffset, batchMaxTimestamp } from "../../records/batch.ts";
import { EntryCursor } from "../indexes/entry-cursor.ts";
import type { OffsetEntry } from "../indexes/offset-index.ts";
import type { TimeEntry } from "../indexes/time-index.ts";
import type { BatchLocation } from "../segments/segment-indexes.ts";
import type { Segment } from "../segments/segment.ts";

/**
 * Checks a segment's offset and time index against its batches, which it must be given in order. It demands only what
 * lookups and retention rely on, because Apache's followers index a whole Fetch response with one entry.
 */
export class IndexChecker {
  readonly #segment: Segment;
  readonly #offsets: EntryCursor<OffsetEntry>;
  readonly #times: EntryCursor<TimeEntry>;
  #indexedOffset = -1;
  #indexedTimestamp: Long = NO_TIMESTAMP;
  #lastOffset = -1;
  #maxTimestamp: Long = NO_TIMESTAMP;

  /** The segment must be in use. */
  constructor(segment: Segment) {
    this.#segment = segment;
    this.#offsets = new EntryCursor(segment.offsetIndex.table);
    this.#times = new EntryCursor(segment.timeIndex.table);
  }

  /** Leaves out the entries before this batch. Call it before the first batch. */
  async startAt({ position, baseOffset }: BatchLocation): Promise<void> {
    await this.#offsets.skip((entry) => entry.position < position);
    await this.#times.skip((entry) => entry.offset < baseOffset);
  }

  /** Reads the entries that `accepts` needs for this many more batches. */
  async readAhead(batches: number): Promise<void> {
    await this.#offsets.readAhead(batches);
    await this.#times.readAhead(batches);
  }

  accepts(buffer: Buffer, at: number, size: number, position: number): boolean {
    const lastOffset = batchLastOffset(buffer, at);
    const maxTimestamp = maxLong(this.#maxTimestamp, batchMaxTimestamp(buffer, at));
    for (; this.#offsets.entry !== undefined; this.#offsets.advance()) {
      const { entry } = this.#offsets;
      if (entry.position >= position + size) break;
      if (entry.position !== position || entry.offset <= Math.max(this.#lastOffset, this.#indexedOffset)) return false;
      this.#indexedOffset = entry.offset;
    }
    for (; this.#times.entry !== undefined; this.#times.advance()) {
      const { timestamp, offset } = this.#times.entry;
      if (offset > lastOffset) break;
      if (timestamp < this.#maxTimestamp || timestamp > maxTimestamp) return false;
      if (timestamp <= this.#indexedTimestamp) return false;
      this.#indexedTimestamp = timestamp;
    }
    this.#lastOffset = lastOffset;
    this.#maxTimestamp = maxTimestamp;
    return true;
  }

  /** Call after the batch that ends at `position`. The end of a segment that has grown meanwhile is not checked. */
  acceptsEnd(position: number): boolean {
    return (
      position < this.#segment.sizeBytes ||
      (this.#offsets.isAtEnd &&
        this.#times.isAtEnd &&
        this.#indexedOffset <= this.#lastOffset &&
        this.#segment.maxTimestamp >= this.#maxTimestamp)
    );
  }
}
