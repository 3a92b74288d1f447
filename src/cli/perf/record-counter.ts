import {
  readFetched,
  type ConsumedRecord,
  type FetchedBytes,
  type FetchedRecords,
} from "../../kafka/client/fetch/fetched-batches.ts";
import {
  batchCodec,
  batchIsControl,
  batchLastOffset,
  batchLeaderEpoch,
  batchMagic,
  Codec,
  wholeBatchSize,
} from "../../kafka/records/batch.ts";
import { RecordCursor } from "../../kafka/records/record-cursor.ts";
import { RecordReader } from "../../kafka/records/record-reader.ts";

const DECOMPRESSED_BYTES_MAX = 0x4000_0000;

/**
 * Counts fetched records and the bytes of their keys and values, up to a limit. It parses every record but creates no
 * object for it, and like Apache's tool it verifies no checksums.
 */
export class RecordCounter {
  records = 0;
  bytes = 0;

  readonly #recordsMax: number;
  readonly #cursor = new RecordCursor();
  readonly #reader = new RecordReader();

  constructor(recordsMax: number) {
    this.#recordsMax = recordsMax;
  }

  get done(): boolean {
    return this.records >= this.#recordsMax;
  }

  /** A consumer's `read`. Returns only the position of the last record counted, which is all that a commit needs. */
  read(fetched: FetchedBytes): FetchedRecords {
    if (fetched.aborted !== undefined && fetched.aborted.length > 0) return this.#readCommitted(fetched);
    const { topic, partition, bytes, from } = fetched;
    let next = from;
    let leaderEpoch: number | undefined;
    let problem: string | undefined;
    const before = this.records;
    for (let at = 0, size; !this.done && (size = wholeBatchSize(bytes, at, bytes.length)) !== 0; at += size) {
      const end = size < 0 ? "invalid batch header" : this.#countBatch(bytes, at, size, next);
      if (typeof end === "string") {
        problem = `${end} at offset ${next}`;
        break;
      }
      next = Math.max(next, end);
      leaderEpoch = batchLeaderEpoch(bytes, at);
    }
    if (problem !== undefined || this.records === before) return { records: [], next, leaderEpoch, problem };
    const last: ConsumedRecord = {
      topic,
      partition,
      offset: next - 1,
      leaderEpoch: leaderEpoch ?? -1,
      timestamp: -1,
      timestampType: "CreateTime",
      key: null,
      value: null,
      headers: [],
    };
    return { records: [last], next, leaderEpoch, problem };
  }

  /** Counts the records from offset `from` on. Returns the offset to continue at, or what is wrong with the batch. */
  #countBatch(bytes: Buffer, at: number, size: number, from: number): number | string {
    const end = batchLastOffset(bytes, at) + 1;
    if (batchIsControl(bytes, at)) return end;
    if (batchMagic(bytes, at) >= 2 && batchCodec(bytes, at) === Codec.none) {
      const cursor = this.#cursor;
      for (cursor.open(bytes, at, size); cursor.next();)
        if (cursor.offset >= from && this.#count(cursor.keyLength, cursor.valueLength)) return cursor.offset + 1;
      return cursor.problem ?? end;
    }
    const reader = this.#reader;
    for (reader.open(bytes, at, size, DECOMPRESSED_BYTES_MAX); reader.next();)
      if (reader.offset >= from && this.#count(reader.key()?.length ?? 0, reader.value()?.length ?? 0))
        return reader.offset + 1;
    return reader.problem?.message ?? end;
  }

  #readCommitted(fetched: FetchedBytes): FetchedRecords {
    const read = readFetched(fetched);
    const records = read.records.slice(0, this.#recordsMax - this.records);
    for (const { key, value } of records) this.#count(key?.length ?? 0, value?.length ?? 0);
    return { ...read, records: records.slice(-1) };
  }

  /** Returns whether this record was the last. A null field has the length -1. */
  #count(keyLength: number, valueLength: number): boolean {
    this.bytes += Math.max(0, keyLength) + Math.max(0, valueLength);
    return ++this.records >= this.#recordsMax;
  }
}
