import { batchBaseOffset, batchIsControl } from "../../records/batch.ts";
import { DECOMPRESSED_BYTES_MAX, type Decompressed } from "../../records/compression.ts";
import { RecordReader } from "../../records/record-reader.ts";
import type { PartitionLoader } from "../internal-topic.ts";
import { decodeTransaction } from "./transaction-records.ts";
import type { StoredTransaction } from "./types.ts";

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
  readonly #records = new RecordReader();

  batch(bytes: Buffer, at: number, size: number, decompressed?: Decompressed): void {
    if (batchIsControl(bytes, at)) return;
    const records = this.#records;
    records.open(bytes, at, size, DECOMPRESSED_BYTES_MAX, decompressed);
    while (records.next()) {
      const key = records.key();
      const record = key === null ? "record has no key" : decodeTransaction(key, records.value());
      if (typeof record === "string") this.#skip(records.offset, record);
      else if (record.value === null) this.transactions.delete(record.transactionalId);
      else this.transactions.set(record.transactionalId, record.value);
    }
    if (records.problem !== undefined) this.#skip(batchBaseOffset(bytes, at), records.problem.message);
  }

  #skip(offset: number, reason: string): void {
    this.problems++;
    this.firstProblem ??= `at offset ${offset}: ${reason}`;
  }
}
