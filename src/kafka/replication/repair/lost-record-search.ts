import type { OffsetRange } from "../../log/files/damage.ts";
import { crc32c } from "../../records/crc.ts";

const KEYS_MAX = 100_000;

interface CommittedRecord {
  readonly offset: number;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
}

/**
 * Searches another replica's committed records, in order, for one that shows a gap of this log to be a loss. A replica
 * that has compacted less has records in every gap. So only a record that no cleaner removes is a proof: it is
 * committed, no tombstone, and the latest of its key.
 */
export class LostRecordSearch {
  /** Ascending. */
  readonly #gaps: readonly OffsetRange[];
  #index = 0;
  /** The gaps of the records that are the latest so far, by a hash of the key. A collision can only hide a loss. */
  readonly #candidates = new Map<number, OffsetRange>();

  constructor(gaps: readonly OffsetRange[]) {
    this.#gaps = gaps;
  }

  /** Where to go on reading, at or after `offset`. Undefined if no later record can show a loss. */
  nextOffset(offset: number): number | undefined {
    const gap = this.#firstGapFrom(offset);
    // Any later record may supersede a candidate.
    if (this.#candidates.size > 0) return offset;
    return gap === undefined ? undefined : Math.max(offset, gap.from);
  }

  /** Returns the record's gap if the record is a proof whatever follows it. */
  add({ offset, key, value }: CommittedRecord, isCompacted: boolean): OffsetRange | undefined {
    const gap = this.#firstGapFrom(offset);
    if (key !== null) this.#candidates.delete(crc32c(key));
    const isInGap = gap !== undefined && offset >= gap.from;
    if (!isInGap) return undefined;
    // A cleaner removes records without a key.
    if (key === null) return isCompacted ? undefined : gap;
    const isTombstone = value === null;
    if (!isTombstone && this.#candidates.size < KEYS_MAX) this.#candidates.set(crc32c(key), gap);
    return undefined;
  }

  /** After the last record: a gap with a record that nothing has superseded. */
  get lostGap(): OffsetRange | undefined {
    return this.#candidates.values().next().value;
  }

  #firstGapFrom(offset: number): OffsetRange | undefined {
    while (offset >= (this.#gaps[this.#index]?.to ?? Infinity)) this.#index++;
    return this.#gaps[this.#index];
  }
}
