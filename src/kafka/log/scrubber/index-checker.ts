import { maxLong, type Long } from "../../../lib/bytes/long.ts";
import { NO_TIMESTAMP, batchLastOffset, batchMaxTimestamp } from "../../records/batch.ts";
import { countWhere, type OffsetIndex } from "../indexes/offset-index.ts";
import type { TimeIndex } from "../indexes/time-index.ts";
import type { BatchLocation, Segment } from "../segments/segment.ts";

/**
 * Checks a segment's offset and time index against its batches, which it must be given in order. It demands only what
 * lookups and retention rely on, because Apache's followers index a whole Fetch response with one entry.
 */
export class IndexChecker {
  readonly #segment: Segment;
  readonly #offsets: OffsetIndex;
  readonly #times: TimeIndex;
  #offsetSlot = 0;
  #timeSlot = 0;
  #indexedOffset = -1;
  #lastOffset = -1;
  #maxTimestamp: Long = NO_TIMESTAMP;

  /** The segment must be in use. */
  constructor(segment: Segment) {
    this.#segment = segment;
    this.#offsets = segment.offsetIndex;
    this.#times = segment.timeIndex;
  }

  /** Leaves out the entries before this batch. Call it before the first batch. */
  startAt({ position, baseOffset }: BatchLocation): void {
    const [offsets, times] = [this.#offsets, this.#times];
    this.#offsetSlot = countWhere(offsets.table.count, (slot) => offsets.entry(slot).position < position);
    this.#timeSlot = countWhere(times.table.count, (slot) => times.entry(slot).offset < baseOffset);
  }

  accepts(buffer: Buffer, at: number, size: number, position: number): boolean {
    const lastOffset = batchLastOffset(buffer, at);
    const maxTimestamp = maxLong(this.#maxTimestamp, batchMaxTimestamp(buffer, at));
    for (; this.#offsetSlot < this.#offsets.table.count; this.#offsetSlot++) {
      const entry = this.#offsets.entry(this.#offsetSlot);
      if (entry.position >= position + size) break;
      if (entry.position !== position || entry.offset <= Math.max(this.#lastOffset, this.#indexedOffset)) return false;
      this.#indexedOffset = entry.offset;
    }
    for (; this.#timeSlot < this.#times.table.count; this.#timeSlot++) {
      const { timestamp, offset } = this.#times.entry(this.#timeSlot);
      if (offset > lastOffset) break;
      if (timestamp < this.#maxTimestamp || timestamp > maxTimestamp) return false;
    }
    this.#lastOffset = lastOffset;
    this.#maxTimestamp = maxTimestamp;
    return true;
  }

  /** Call after the batch that ends at `position`. The end of a segment that has grown meanwhile is not checked. */
  acceptsEnd(position: number): boolean {
    return (
      position < this.#segment.sizeBytes ||
      (this.#offsetSlot === this.#offsets.table.count &&
        this.#timeSlot === this.#times.table.count &&
        this.#indexedOffset <= this.#lastOffset &&
        this.#segment.maxTimestamp >= this.#maxTimestamp)
    );
  }
}
