import type { Host } from "../../../host/host.ts";
import { SECRET_BYTES } from "../../../kafka/log/cleaner/key-hash.ts";
import { KeyMap } from "../../../kafka/log/cleaner/key-map.ts";
import { batchBaseOffset, batchLastOffset, batchRecordCount } from "../../../kafka/records/batch.ts";
import { RecordReader } from "../../../kafka/records/record-reader.ts";
import { assert } from "../../../lib/assert.ts";
import { BitSet } from "../../../lib/collections/bit-set.ts";
import type { OffsetFilter } from "../format/held-lists.ts";
import type { OffsetSpan, RecordFile } from "../format/manifest.ts";
import { DECOMPRESSED_BYTES_MAX, readBatchesOf, visitBatches } from "../format/record-files.ts";
import { recordsIn } from "../format/snapshots.ts";

/**
 * Decides which stored records a snapshot may leave out. A record that the source lacks may have been lost there, so a
 * value goes only if a later stored record has its key. A record's index is its number within the stored files.
 */

/** Holds about two million keys. More take further rounds, each of which reads the files twice. */
const KEY_MAP_BYTES = 64 * 1024 * 1024;
const LOAD_FACTOR = 0.75;
/** Shares differ a little in size, and each should fit into the map. */
const SHARE_MARGIN = 1.05;

export interface StoredRange {
  readonly directory: string;
  readonly files: readonly RecordFile[];
  /** The records before this offset were deleted, and need no proof. */
  readonly start: number;
  /** The records from this offset on prove nothing. */
  readonly end?: number | undefined;
  /** The operator has given up the missing values at these offsets. */
  readonly isReleased?: OffsetFilter | undefined;
}

/** Is asked about each batch in order, and returns which of its records stay in any case. */
export type Survivors = (first: number, last: number) => Promise<(record: RecordReader) => boolean>;

type RecordVisitor = (record: RecordReader, index: number) => void;

interface Share {
  readonly number: number;
  readonly of: number;
}

/** By the key's FNV-1a hash. An uneven spread costs only time. */
function isInShare({ buffer, keyAt, keyLength }: RecordReader, { number, of }: Share): boolean {
  if (of === 1) return true;
  let hash = 0x811c_9dc5 | 0;
  for (let at = keyAt; at < keyAt + keyLength; at++) hash = Math.imul(hash ^ (buffer[at] as number), 0x0100_0193);
  return (hash >>> 8) % of === number;
}

export function newKeyMap({ random }: Host): KeyMap {
  return new KeyMap(random.bytes(SECRET_BYTES));
}

export class Proof {
  /** The indexes of the records that may be left out. Valid after `settle`. */
  readonly dropped: BitSet;
  /** The missing values that nothing has replaced. */
  lost: OffsetSpan | undefined;
  /** How many more such values there are, which are left out because they were released. */
  givenUp = 0;
  readonly #host: Host;
  readonly #range: StoredRange;
  readonly #reader = new RecordReader();
  readonly #unsettled: BitSet;
  readonly #released: BitSet;
  readonly #lost: BitSet;
  readonly #records: number;
  #missing = 0;

  constructor(host: Host, range: StoredRange) {
    this.#host = host;
    this.#range = range;
    this.#records = recordsIn(range.files);
    this.dropped = new BitSet(this.#records);
    this.#released = new BitSet(this.#records);
    this.#lost = new BitSet(this.#records);
    this.#unsettled = new BitSet(this.#records);
  }

  get dropsAllMissing(): boolean {
    return this.dropped.size === this.#missing;
  }

  async findMissing(survivors: Survivors): Promise<void> {
    const { directory, files, start, isReleased } = this.#range;
    let firstIndex = 0;
    for await (const batch of readBatchesOf(this.#host, directory, files)) {
      const survives = await survivors(batchBaseOffset(batch, 0), batchLastOffset(batch, 0));
      firstIndex = this.#visitBatch(batch, 0, batch.length, firstIndex, (record, index) => {
        if (survives(record)) return;
        this.#missing++;
        this.dropped.add(index);
        if (record.offset < start) return;
        if (isReleased?.(record.offset) === true) this.#released.add(index);
        if (record.keyLength < 0) this.#settleLost(record, index);
        else this.#unsettled.add(index);
      });
    }
  }

  /** `uncopied` yields the source's committed batches behind the files. A value that they replace stays, but is not lost. */
  async settle(keys: KeyMap, uncopied?: () => AsyncIterable<Buffer>, bytesMax = KEY_MAP_BYTES): Promise<void> {
    const unsettled = this.#unsettled;
    const round = async (share: Share): Promise<void> => {
      Array.from(keys.reset({ bytesMax, loadFactor: LOAD_FACTOR, firstOffset: 0, endOffset: unsettled.size }));
      // A full map refuses new keys, so each key in it ends up with the index of its last record.
      await this.#visitKeyed(share, (record, index) => {
        if (unsettled.has(index) || keys.get(record) >= 0) keys.put(record, index);
      });
      for await (const batch of uncopied?.() ?? [])
        this.#visitBatch(batch, 0, batch.length, 0, (record) => this.#markReplaced(keys, record));
      await this.#visitKeyed(share, (record, index) => this.#settleRecord(record, index, keys.get(record)));
    };
    while (unsettled.size > 0) {
      const before = unsettled.size;
      await round({ number: 0, of: 1 });
      assert(unsettled.size < before, "a round over all keys settles one");
      // A look-up misses the processor's cache, so each further round looks up only its share of the keys.
      const shares = Math.ceil((SHARE_MARGIN * unsettled.size) / (before - unsettled.size));
      for (let number = 0; number < shares && unsettled.size > 0; number++) await round({ number, of: shares });
    }
  }

  /** Valid after `settle`. */
  isLost(index: number): boolean {
    return this.#lost.has(index);
  }

  /** Visits the offsets that `lost` counts, in order. Valid after `settle`. */
  visitLost(visit: (offset: number) => void): Promise<void> {
    return this.#visitAll(({ offset }, index) => {
      if (this.#lost.has(index)) visit(offset);
    });
  }

  /** The mark is the number of records, added to the key's last index. */
  #markReplaced(keys: KeyMap, record: RecordReader): void {
    const entry = record.keyLength < 0 ? -1 : keys.get(record);
    if (entry >= 0 && entry < this.#records) keys.put(record, entry + this.#records);
  }

  #settleRecord(record: RecordReader, index: number, entry: number): void {
    if (entry < 0) return;
    const isReplacedInSource = entry >= this.#records;
    const lastIndex = entry % this.#records;
    const isMissing = this.#unsettled.delete(index);
    if (record.valueLength < 0) return;
    if (index < lastIndex) {
      // Without the key's last record, which may be a tombstone, this older value would count again.
      if (!this.dropped.has(index)) this.dropped.delete(lastIndex);
    } else if (isReplacedInSource && !this.#released.has(index)) this.dropped.delete(index);
    else if (isMissing) this.#settleLost(record, index);
  }

  #settleLost({ offset }: RecordReader, index: number): void {
    if (this.#released.has(index)) {
      this.givenUp++;
      return this.dropped.add(index);
    }
    this.dropped.delete(index);
    this.#lost.add(index);
    const lost = (this.lost ??= { offsets: 0, first: offset, last: offset });
    lost.offsets++;
    lost.first = Math.min(lost.first, offset);
    lost.last = Math.max(lost.last, offset);
  }

  #visitKeyed(share: Share, visit: RecordVisitor): Promise<void> {
    const { end = Infinity } = this.#range;
    return this.#visitAll((record, index) => {
      if (record.keyLength >= 0 && record.offset < end && isInShare(record, share)) visit(record, index);
    });
  }

  async #visitAll(visit: RecordVisitor): Promise<void> {
    const { directory, files } = this.#range;
    let firstIndex = 0;
    await visitBatches(this.#host, directory, files, (buffer, at, size) => {
      firstIndex = this.#visitBatch(buffer, at, size, firstIndex, visit);
    });
  }

  /** Returns the index behind the batch. Records that cannot be decoded are not visited, and so they stay. */
  #visitBatch(buffer: Buffer, at: number, size: number, firstIndex: number, visit: RecordVisitor): number {
    const reader = this.#reader;
    reader.open(buffer, at, size, DECOMPRESSED_BYTES_MAX);
    for (let index = firstIndex; reader.next(); index++) visit(reader, index);
    return firstIndex + batchRecordCount(buffer, at);
  }
}
