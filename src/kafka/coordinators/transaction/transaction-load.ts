import { batchBaseOffset, batchIsControl } from "../../records/batch.ts";
import { DECOMPRESSED_BYTES_MAX, type Decompressed } from "../../records/compression.ts";
import { RecordReader } from "../../records/record-reader.ts";
import type { PartitionLoader } from "../internal-topic.ts";
import { decodeTransaction, HISTORY_HEADER } from "./transaction-records.ts";
import { retired } from "./transitions.ts";
import type { StoredTransaction, TransactionRecord } from "./types.ts";

/**
 * Replays a partition of `__transaction_state`; the last record of each transactional id wins. Unreadable records are
 * skipped. Source: TransactionStateManager.loadTransactionMetadata.
 */
export class TransactionLoad implements PartitionLoader {
  readonly transactions = new Map<string, StoredTransaction>();
  /** The number of skipped records and batches. */
  problems = 0;
  /** The offset and reason of the first skip. */
  firstProblem: string | undefined;
  /** The offset of each id's last record. */
  readonly #offsets = new Map<string, number>();
  readonly #records = new RecordReader();

  batch(bytes: Buffer, at: number, size: number, decompressed?: Decompressed): void {
    if (batchIsControl(bytes, at)) return;
    const records = this.#records;
    records.open(bytes, at, size, DECOMPRESSED_BYTES_MAX, decompressed);
    while (records.next()) {
      const key = records.key();
      const header = records.headers(isHistory)[0]?.value;
      const record = key === null ? "record has no key" : decodeTransaction(key, records.value(), header);
      if (typeof record === "string") this.#skip(records.offset, record);
      else this.#apply(record, records.offset);
    }
    if (records.problem !== undefined) this.#skip(batchBaseOffset(bytes, at), records.problem.message);
  }

  /**
   * Retires the producer ids whose last record precedes a loss, because each may have begun a transaction in the lost
   * records. Returns the transactions that this aborts.
   */
  retireBefore(doubtedEnd: number, wallMs: number): (readonly [id: string, value: StoredTransaction])[] {
    const aborted: [string, StoredTransaction][] = [];
    for (const [id, value] of this.transactions) {
      if ((this.#offsets.get(id) ?? 0) >= doubtedEnd) continue;
      if (value.state === "Ongoing") aborted.push([id, value]);
      this.transactions.set(id, retired(value, wallMs));
    }
    return aborted;
  }

  #apply({ transactionalId, value }: TransactionRecord, offset: number): void {
    if (value === null) {
      this.transactions.delete(transactionalId);
      this.#offsets.delete(transactionalId);
    } else {
      this.transactions.set(transactionalId, value);
      this.#offsets.set(transactionalId, offset);
    }
  }

  #skip(offset: number, reason: string): void {
    this.problems++;
    this.firstProblem ??= `at offset ${offset}: ${reason}`;
  }
}

function isHistory(key: string): boolean {
  return key === HISTORY_HEADER;
}
