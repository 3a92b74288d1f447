import { AbortFilter, type FetchedBytes } from "../../kafka/client/fetch/fetched-batches.ts";
import {
  batchBaseOffset,
  batchIsControl,
  batchIsTransactional,
  batchLastOffset,
  batchLeaderEpoch,
  batchProducerId,
  isBatchChecksumValid,
  wholeBatchSize,
} from "../../kafka/records/batch.ts";
import { DECOMPRESSED_BYTES_MAX } from "../../kafka/records/compression.ts";
import { RecordReader } from "../../kafka/records/record-reader.ts";
import type { Long } from "../../lib/bytes/long.ts";

/** What a replica makes of a batch. Records outside transactions count as committed. */
export type Standing = "committed" | "aborted" | "undecided" | "marker";

export interface StoredRecord {
  readonly offset: number;
  readonly timestamp: Long;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers: ReturnType<RecordReader["headers"]>;
  readonly batch: StoredBatch;
}

export interface Copy {
  readonly broker: number;
  readonly record: StoredRecord;
}

/** A batch with a valid checksum, as one replica has it. */
export class StoredBatch {
  readonly bytes: Buffer;
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly standing: Standing;
  #records: StoredRecord[] | undefined;

  constructor(bytes: Buffer, standing: Standing) {
    this.bytes = bytes;
    this.baseOffset = batchBaseOffset(bytes, 0);
    this.lastOffset = batchLastOffset(bytes, 0);
    this.standing = standing;
  }

  /** Ends at a record that cannot be decoded. */
  get records(): readonly StoredRecord[] {
    if (this.#records !== undefined) return this.#records;
    const reader = new RecordReader();
    reader.open(this.bytes, 0, this.bytes.length, DECOMPRESSED_BYTES_MAX);
    this.#records = [];
    while (reader.next()) {
      const { offset, timestamp } = reader;
      const [key, value, headers] = [reader.key(), reader.value(), reader.headers()];
      this.#records.push({ offset, timestamp, key, value, headers, batch: this });
    }
    return this.#records;
  }
}

/** Compares fields, because compaction re-encodes the records that it keeps. */
export function isSameRecord(a: StoredRecord, b: StoredRecord): boolean {
  return (
    a.timestamp === b.timestamp &&
    isSame(a.key, b.key) &&
    isSame(a.value, b.value) &&
    a.headers.length === b.headers.length &&
    a.headers.every(({ key, value }, at) => key === b.headers[at]?.key && isSame(value, b.headers[at].value)) &&
    batchLeaderEpoch(a.batch.bytes, 0) === batchLeaderEpoch(b.batch.bytes, 0) &&
    batchProducerId(a.batch.bytes, 0) === batchProducerId(b.batch.bytes, 0)
  );
}

function isSame(a: Buffer | null, b: Buffer | null): boolean {
  return a === null || b === null ? a === b : a.equals(b);
}

/**
 * Splits the records of a Fetch response, up to the first corrupt batch. Without `aborted`, they are above the last
 * stable offset.
 */
export function splitBatches({ bytes, from, aborted }: Pick<FetchedBytes, "bytes" | "from" | "aborted">): {
  readonly batches: readonly StoredBatch[];
  readonly isCorrupt: boolean;
} {
  const batches: StoredBatch[] = [];
  const aborts = new AbortFilter(aborted);
  const endOf = (back: number): number => (batches.at(-back)?.lastOffset ?? from - 1) + 1;
  for (let at = 0; at < bytes.length;) {
    const size = wholeBatchSize(bytes, at, bytes.length);
    // A response may end in a part of a batch, but the first one is always whole.
    if (size === 0 && at > 0) break;
    if (size <= 0 || !isBatchChecksumValid(bytes, at, size)) return { batches, isCorrupt: true };
    if (batchLastOffset(bytes, at) < endOf(1) || (at > 0 && batchBaseOffset(bytes, at) < endOf(1))) {
      // Base offsets have no checksum. If the batch before this one follows a gap, the wrong one may be that.
      if ((batches.at(-1)?.baseOffset ?? 0) > endOf(2)) batches.pop();
      return { batches, isCorrupt: true };
    }
    const isAborted = aborts.isAborted(bytes, at, size);
    const isUndecided = aborted === undefined && batchIsTransactional(bytes, at);
    const outcome = isAborted ? "aborted" : isUndecided ? "undecided" : "committed";
    batches.push(new StoredBatch(bytes.subarray(at, at + size), batchIsControl(bytes, at) ? "marker" : outcome));
    at += size;
  }
  return { batches, isCorrupt: false };
}
