import { batchBaseOffset, batchIsTransactional, batchLastOffset, batchProducerId } from "../../records/batch.ts";
import { readEndTxnMarker } from "../../records/control.ts";
import type { AbortedTxn } from "../indexes/txn-index.ts";

interface Ongoing {
  readonly txn: AbortedTxn;
  /** Whether the scan has seen a batch of this transaction. */
  seen: boolean;
}

/**
 * Tracks transactions during a cleaner scan. Records of aborted transactions are discarded, and a marker becomes
 * removable once no record of its transaction precedes it. Source: CleanedTransactionMetadata (LogCleaner).
 */
export class CleanedTransactions {
  /** Sorted by first offset. Those before `#next` have begun. */
  #aborted: readonly AbortedTxn[] = [];
  #next = 0;
  readonly #ongoingAborted = new Map<number, Ongoing>();
  /** Producers with a non-aborted batch since their last marker. */
  readonly #ongoingCommitted = new Set<number>();

  /** `aborted` lists all aborted transactions that overlap the segment that is scanned next. */
  startSegment(aborted: readonly AbortedTxn[]): void {
    this.#next = 0;
    this.#aborted = aborted.toSorted((a, b) => a.firstOffset - b.firstOffset);
  }

  #beginUpTo(offset: number): void {
    for (
      let txn = this.#aborted[this.#next];
      txn !== undefined && txn.firstOffset <= offset;
      txn = this.#aborted[++this.#next]
    ) {
      const known = this.#ongoingAborted.get(txn.producerId);
      if (known === undefined || known.txn.lastOffset < txn.firstOffset)
        this.#ongoingAborted.set(txn.producerId, { txn, seen: false });
    }
  }

  /** Called for each data batch. */
  onBatch(batch: Buffer, at: number): "discard" | "keep" {
    this.#beginUpTo(batchLastOffset(batch, at));
    if (!batchIsTransactional(batch, at)) return "keep";
    const producerId = batchProducerId(batch, at);
    const ongoing = this.#ongoingAborted.get(producerId);
    // A transaction ends at its marker's offset, even if the marker itself was removed.
    if (ongoing !== undefined && batchBaseOffset(batch, at) <= ongoing.txn.lastOffset) {
      ongoing.seen = true;
      return "discard";
    }
    this.#ongoingCommitted.add(producerId);
    return "keep";
  }

  /**
   * Called for each control batch. The marker is `retained` if the scan saw batches of its transaction. `aborted` is
   * then set if the transaction must stay in the transaction index.
   */
  onMarker(
    batch: Buffer,
    at: number,
    size: number,
  ): { readonly kind: "removable" } | { readonly kind: "retained"; readonly aborted: AbortedTxn | undefined } {
    this.#beginUpTo(batchLastOffset(batch, at));
    const marker = readEndTxnMarker(batch, at, size);
    if (marker === undefined) return { kind: "removable" };
    const producerId = batchProducerId(batch, at);
    if (marker.committed)
      return this.#ongoingCommitted.delete(producerId)
        ? { kind: "retained", aborted: undefined }
        : { kind: "removable" };
    const ongoing = this.#ongoingAborted.get(producerId);
    this.#ongoingAborted.delete(producerId);
    return ongoing?.seen === true && batchBaseOffset(batch, at) <= ongoing.txn.lastOffset
      ? { kind: "retained", aborted: ongoing.txn }
      : { kind: "removable" };
  }
}
