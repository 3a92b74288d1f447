import type { Long } from "../../../lib/bytes/long.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import {
  isBatchChecksumValid,
  batchIsControl,
  batchIsTransactional,
  batchLastOffset,
  batchLeaderEpoch,
  batchProducerId,
  batchTimestampType,
  wholeBatchSize,
  type TimestampType,
} from "../../records/batch.ts";
import { readEndTxnMarker } from "../../records/control.ts";
import { RecordReader } from "../../records/record-reader.ts";

export type TransactionMark = "aborted" | "undecided";

export interface ConsumedRecord extends TopicPartition {
  readonly offset: number;
  /** The leader epoch in which the record was written; -1 if unknown. */
  readonly leaderEpoch: number;
  /** Milliseconds since the epoch; -1 if absent. */
  readonly timestamp: Long;
  readonly timestampType: TimestampType;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[];
  /** Only a share group counts deliveries. */
  readonly deliveryCount?: number;
  /** Only with `marksTransactions`. An undecided one is open, or follows an open one in its partition. */
  readonly transaction?: TransactionMark;
}

export interface FetchedBytes extends TopicPartition {
  readonly bytes: Buffer;
  /** The fetch offset; earlier records are skipped. */
  readonly from: number;
  /** The aborted transactions to skip under read_committed; undefined under read_uncommitted. */
  readonly aborted: readonly { readonly producerId: number; readonly firstOffset: number }[] | undefined;
  /** Marks aborted records instead of skipping them. Without `aborted`, all transactions count as undecided. */
  readonly marksTransactions?: boolean | undefined;
}

export interface FetchedRecords {
  readonly records: readonly ConsumedRecord[];
  /** The next fetch offset. */
  readonly next: number;
  /** The leader epoch of the last batch; undefined if there was no batch. */
  readonly leaderEpoch: number | undefined;
  /** Why the bytes at `next` cannot be decoded; undefined if there was no error. */
  readonly problem: string | undefined;
}

export interface FetchedPart extends FetchedRecords {
  readonly decompressedBytes: number;
  /** The batches that the budget left undecoded, if any. */
  readonly rest: FetchedBytes | undefined;
}

/** The limit on a batch's decompressed size; more than any broker accepts, even at a high compression ratio. */
const DECOMPRESSED_BYTES_MAX = 0x4000_0000;

/**
 * Decodes the records of a Fetch response that a consumer should see. Skips control batches and, under read_committed,
 * aborted transactions. A partial batch at the end is left for the next fetch. It starts no further batch once it has
 * decompressed `budgetBytes`.
 * Source: clients/…/consumer/internals/Fetcher.java, CompletedFetch.
 */
export function readFetched(
  { topic, partition, bytes, from, aborted, marksTransactions = false }: FetchedBytes,
  budgetBytes: number = Infinity,
  isHeaderWanted?: (key: string) => boolean,
): FetchedPart {
  const records: ConsumedRecord[] = [];
  const reader = new RecordReader();
  const aborts = new AbortFilter(aborted);
  let next = from;
  let leaderEpoch: number | undefined;
  let decompressedBytes = 0;
  const result = (problem?: string): FetchedPart => ({
    records,
    next,
    leaderEpoch,
    problem,
    decompressedBytes,
    rest: undefined,
  });
  for (
    let at = 0, size = wholeBatchSize(bytes, at, bytes.length);
    size !== 0;
    at += size, size = wholeBatchSize(bytes, at, bytes.length)
  ) {
    if (decompressedBytes >= budgetBytes)
      return {
        ...result(),
        rest: {
          topic,
          partition,
          bytes: bytes.subarray(at),
          from: next,
          aborted: aborted && aborts.remaining,
          marksTransactions,
        },
      };
    if (size < 0) return result(`invalid batch header at offset ${next}`);
    if (!isBatchChecksumValid(bytes, at, size)) return result(`the batch at offset ${next} is corrupt`);
    const last = batchLastOffset(bytes, at);
    const epoch = batchLeaderEpoch(bytes, at);
    const isAborted = aborts.isAborted(bytes, at, size);
    if ((marksTransactions || !isAborted) && !batchIsControl(bytes, at)) {
      const isUndecided = marksTransactions && aborted === undefined && batchIsTransactional(bytes, at);
      const transaction = isAborted ? "aborted" : isUndecided ? "undecided" : undefined;
      const timestampType = batchTimestampType(bytes, at);
      reader.open(bytes, at, size, DECOMPRESSED_BYTES_MAX);
      decompressedBytes += reader.decompressedBytes;
      while (reader.next()) {
        const { offset, timestamp } = reader;
        if (offset < next) continue;
        const record = {
          topic,
          partition,
          offset,
          leaderEpoch: epoch,
          timestamp,
          timestampType,
          key: reader.key(),
          value: reader.value(),
          headers: reader.headers(isHeaderWanted),
        };
        records.push(transaction === undefined ? record : { ...record, transaction });
      }
      if (reader.problem !== undefined)
        return { ...result(reader.problem.message), next: Math.max(next, (records.at(-1)?.offset ?? -1) + 1) };
    }
    next = Math.max(next, last + 1);
    leaderEpoch = epoch;
  }
  return result();
}

/** Recognizes the batches of aborted transactions in one Fetch response. */
export class AbortFilter {
  /** The transactions that have not begun, the next one last. */
  readonly #pending: NonNullable<FetchedBytes["aborted"]>[number][];
  readonly #aborting = new Set<number>();

  constructor(aborted: FetchedBytes["aborted"]) {
    this.#pending = aborted?.toSorted((a, b) => b.firstOffset - a.firstOffset) ?? [];
  }

  /** The aborted transactions that have not ended, for a filter that goes on at the next batch. */
  get remaining(): FetchedBytes["aborted"] {
    return [...this.#pending, ...[...this.#aborting].map((producerId) => ({ producerId, firstOffset: 0 }))];
  }

  /** Must be called for every batch in order. False for a control batch. */
  isAborted(bytes: Buffer, at: number, size: number): boolean {
    const last = batchLastOffset(bytes, at);
    for (let next = this.#pending.at(-1); next !== undefined && next.firstOffset <= last; next = this.#pending.at(-1)) {
      this.#aborting.add(next.producerId);
      this.#pending.pop();
    }
    const producerId = batchProducerId(bytes, at);
    if (!batchIsControl(bytes, at)) return batchIsTransactional(bytes, at) && this.#aborting.has(producerId);
    if (readEndTxnMarker(bytes, at, size)?.committed === false) this.#aborting.delete(producerId);
    return false;
  }
}
