import type { DecodeResult } from "./jobs.ts";
import { startsLikeAvroContainer } from "./types.ts";

/**
 * A few bytes can decode to megabytes of JSON, so every reader decodes a fetch in slices, and holds the JSON of only one.
 * These limits end a slice. They never leave a record undecoded.
 */

const SLICE_LENGTH = 4 * 1024 ** 2;
/** These two keep a slice within the worker's time limit. */
const SLICE_RECORDS_MAX = 500;
const SLICE_BYTES_MAX = 256 * 1024;
/** A container may be compressed, so it counts this many times its size. */
const CONTAINER_RATIO = 50;

interface RecordData {
  readonly key: Buffer | null;
  readonly value: Buffer | null;
}

export interface SliceDecoder<Item> {
  /** Decodes records until the budget is spent, and returns how many of the first ones are complete. */
  decode(records: readonly Item[], budget: SliceBudget): Promise<number>;
  /** Frees their results. */
  forget(records: readonly Item[]): void;
}

interface BudgetOptions {
  readonly length?: number;
  readonly shouldStop?: () => boolean;
  readonly unknownIds?: Set<string>;
}

/** How much more a slice may decode. The result that exceeds it is still kept. By default it has no limit. */
export class SliceBudget {
  /** The schema ids whose lookup has failed, in this slice or an earlier one of the same fetch. */
  readonly unknownIds: Set<string>;
  readonly #shouldStop: () => boolean;
  #lengthLeft: number;

  constructor({ length = Infinity, shouldStop = () => false, unknownIds = new Set() }: BudgetOptions = {}) {
    this.#lengthLeft = length;
    this.#shouldStop = shouldStop;
    this.unknownIds = unknownIds;
  }

  get lengthLeft(): number {
    return this.#lengthLeft;
  }

  get isSpent(): boolean {
    return this.#lengthLeft <= 0 || this.#shouldStop();
  }

  /** Problems and notes count, because their paths repeat the schema's names. */
  charge(result: DecodeResult): void {
    this.#lengthLeft -= "problem" in result ? result.problem.length : result.value.length;
    if (result.notes !== undefined) this.#lengthLeft -= JSON.stringify(result.notes).length;
  }
}

/**
 * Yields the records in order, a slice at a time. The decoder has a slice's results until the next one is asked for.
 * Once `shouldStop` is true, it ends early, but not before the first record. Without a decoder, all are one slice.
 */
export async function* decodedSlices<Item extends RecordData>(
  decoder: SliceDecoder<NoInfer<Item>> | undefined,
  records: readonly Item[],
  shouldStop = (): boolean => false,
): AsyncGenerator<readonly Item[], void> {
  if (decoder === undefined) return yield records;
  const unknownIds = new Set<string>();
  let [start, recordsMax] = [0, SLICE_RECORDS_MAX];
  while (start < records.length && (start === 0 || !shouldStop())) {
    const tried = withinBytesMax(records.slice(start, start + recordsMax));
    const limits = tried.length === 1 ? {} : { length: SLICE_LENGTH, shouldStop };
    const count = await decoder.decode(tried, new SliceBudget({ ...limits, unknownIds }));
    try {
      if (count > 0) yield tried.slice(0, count);
    } finally {
      decoder.forget(tried);
    }
    start += count;
    // Keys and schemas are decoded in turn, so trying too many records wastes work on those beyond the slice.
    recordsMax = count < tried.length ? Math.max(1, count) : Math.min(2 * recordsMax, SLICE_RECORDS_MAX);
  }
}

/** Passes over the records that are not `isNeeded`. */
export function decodingOnly<Item>(
  decoder: SliceDecoder<Item>,
  isNeeded: (record: Item) => boolean,
): SliceDecoder<Item> {
  return {
    async decode(records, budget) {
      const needed = records.filter(isNeeded);
      const next = needed[await decoder.decode(needed, budget)];
      return next === undefined ? records.length : records.indexOf(next);
    },
    forget: (records) => decoder.forget(records),
  };
}

function withinBytesMax<Item extends RecordData>(records: readonly Item[]): readonly Item[] {
  let bytes = 0;
  for (const [index, { key, value }] of records.entries()) {
    bytes += weightOf(key) + weightOf(value);
    if (bytes >= SLICE_BYTES_MAX) return records.slice(0, index + 1);
  }
  return records;
}

function weightOf(bytes: Buffer | null): number {
  return bytes === null ? 0 : bytes.length * (startsLikeAvroContainer(bytes) ? CONTAINER_RATIO : 1);
}
