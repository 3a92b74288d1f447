import { AbortFilter, type FetchedBytes } from "../../kafka/client/fetch/fetched-batches.ts";
import { intactBatches } from "../../kafka/client/fetch/intact-batches.ts";
import {
  batchBaseOffset,
  batchIsControl,
  batchIsTransactional,
  batchLastOffset,
  batchLeaderEpoch,
  batchProducerId,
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
  const intact = intactBatches(bytes, from);
  const aborts = new AbortFilter(aborted);
  const batches = intact.batches.map((batch) => {
    const isAborted = aborts.isAborted(batch, 0, batch.length);
    const isUndecided = aborted === undefined && batchIsTransactional(batch, 0);
    const outcome = isAborted ? "aborted" : isUndecided ? "undecided" : "committed";
    return new StoredBatch(batch, batchIsControl(batch, 0) ? "marker" : outcome);
  });
  return { batches, isCorrupt: intact.corruptFrom !== undefined };
}
