import { partitionName } from "../../../admin/partitions.ts";
import { locate, type Bounds } from "../../backup/cluster-reads.ts";
import { batchesIn, readBatchesOf } from "../../backup/format/record-files.ts";
import { isSameRecord } from "../../backup/save/compare-records.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { fetchPartition, type PartitionFetchResult } from "../../../kafka/client/fetch/fetch-partition.ts";
import { AbortFilter, readFetched, type ConsumedRecord } from "../../../kafka/client/fetch/fetched-batches.ts";
import {
  addToSequence,
  batchBaseSequence,
  batchLastOffset,
  batchLastOffsetDelta,
  batchProducerId,
  wholeBatchSize,
} from "../../../kafka/records/batch.ts";
import { gapStartOf } from "../../../kafka/records/gap-marker.ts";
import { must } from "../../../lib/assert.ts";
import { OperationalError } from "../../../lib/error.ts";
import { isRestoreId } from "../../../kafka/marks/marks.ts";
import { Overlap } from "../plan/survey.ts";
import type { TargetPartition } from "../select/target-partition.ts";
import { FETCH_BYTES } from "./fetches.ts";

const SEQUENCES = 2 ** 31;
const OPEN_TRANSACTION =
  "a transaction is still open there. Wait for it, or end it as odradek transactions find-hanging says. " +
  "Then run the restore again";

/**
 * Reads a live partition to find how much of its copy it has. First come the records that survived, at the offsets that
 * they have in the copy. Behind them, in any order, are gaps, newer records and the batches of a refill. The sequence number of
 * such a batch is the position of its first record in the copy.
 */
export class Comparison extends Overlap {
  /** Also counts those behind `survivedEnd`, which a refill writes again. */
  #abortedSeen = 0;
  readonly #transfer: Transfer;
  readonly #target: TargetPartition;

  constructor(transfer: Transfer, target: TargetPartition) {
    super();
    this.#transfer = transfer;
    this.#target = target;
  }

  async begin({ start, end }: Bounds, channel: string): Promise<void> {
    const stored = new StoredRecords(this.#transfer, this.#target);
    try {
      // What lies before the start was deleted, not lost.
      await stored.seek(start);
      this.position = stored.position;
      this.survivedEnd = this.end = start;
      for await (const { batch, isAborted } of this.#batches(end, channel))
        if (isAborted) await this.#visitAborted(batch, stored);
        else await this.#visit(batch, stored);
    } finally {
      await stored.close();
    }
  }

  /** Reads what has been written since the last call. */
  async catchUp(channel: string): Promise<void> {
    const [located] = await locate(this.#transfer, [this.#target]);
    const { end } = must(located, "the partition's offsets").bounds;
    for await (const { batch, isAborted } of this.#batches(end, channel))
      if (!isAborted) await this.#visit(batch, undefined);
  }

  async #visit(batch: Buffer, stored: StoredRecords | undefined): Promise<void> {
    const producerId = batchProducerId(batch, 0);
    if (producerId === this.#target.producerId) return this.#visitRefilled(batch);
    const from = gapStartOf(batch, 0, batch.length);
    if (from !== undefined) this.gap = { from, to: batchLastOffset(batch, 0) + 1 };
    for (const record of recordsOf(this.#target, batch, this.end)) {
      const original = this.hasBegun ? undefined : await stored?.seek(record.offset);
      if (original?.offset === record.offset && isSameRecord(original, record)) {
        this.position = must(stored, "the copy's records").position + 1;
        this.survivedEnd = record.offset + 1;
        this.hasSurvivors = true;
        this.abortedRecords = this.#abortedSeen;
        // Records before a survivor are older ones that the copy lacks.
        this.newerRecords = 0;
        this.hasOtherRestore = false;
        this.gap = undefined;
      } else {
        this.newerRecords++;
        this.hasOtherRestore ||= isRestoreId(producerId);
      }
    }
  }

  async #visitAborted(batch: Buffer, stored: StoredRecords): Promise<void> {
    for (const { offset } of recordsOf(this.#target, batch, this.end))
      if ((await stored.seek(offset))?.offset === offset) this.#abortedSeen++;
  }

  #visitRefilled(batch: Buffer): void {
    const nextSequence = addToSequence(batchBaseSequence(batch, 0), batchLastOffsetDelta(batch, 0) + 1);
    // Sequence numbers wrap around, so take the nearest position that has this one.
    const wraps = Math.max(0, Math.round((this.position - nextSequence) / SEQUENCES));
    const next = nextSequence + wraps * SEQUENCES;
    if (!this.hasBegun) {
      this.firstRefilled = next - batchLastOffsetDelta(batch, 0) - 1;
      // Otherwise retention may have deleted the refill's first batches.
      const isFirstBatch = this.hasSurvivors || this.survivedEnd === 0;
      if (isFirstBatch) this.skippedRecords = Math.max(0, this.firstRefilled - this.position);
    }
    this.position = next;
    this.hasBegun = true;
  }

  async *#batches(end: number, channel: string): AsyncGenerator<{ batch: Buffer; isAborted: boolean }> {
    const { client } = this.#transfer.admin;
    const { topic, partition } = this.#target;
    const isEmpty = ({ bytes }: PartitionFetchResult): boolean => bytes?.length === 0;
    while (this.end < end) {
      const query = { topic, partition, offset: this.end, bytesMax: FETCH_BYTES, readCommitted: true, channel };
      const { bytes, aborted } = await client.retry({ again: isEmpty }, () => fetchPartition(client, query));
      if (bytes === undefined || wholeBatchSize(bytes, 0, bytes.length) <= 0) {
        const reason = bytes === undefined ? "it was deleted meanwhile. Run the restore again" : OPEN_TRANSACTION;
        throw new OperationalError(
          "ERR_RESTORE",
          `failed to read offset ${this.end} of ${partitionName(query)}: ${reason}`,
        );
      }
      await this.#transfer.pace(bytes.length);
      const aborts = new AbortFilter(aborted);
      for (const batch of batchesIn(bytes)) {
        yield { batch, isAborted: aborts.isAborted(batch, 0, batch.length) };
        this.end = batchLastOffset(batch, 0) + 1;
      }
      client.host.buffers.release(bytes);
    }
  }
}

/** A cursor over a copy's records, which holds one decoded batch at a time. */
class StoredRecords {
  /** How many records lie before the cursor, including pruned ones. */
  position: number;
  readonly #target: TargetPartition;
  readonly #batches: AsyncGenerator<Buffer>;
  /** The rest of the current batch, the next record last. */
  #pending: ConsumedRecord[] = [];

  constructor(transfer: Transfer, target: TargetPartition) {
    this.#target = target;
    this.position = target.firstSequence;
    this.#batches = readBatchesOf(transfer.host, target.directory, target.files);
  }

  /** Moves forward to the first record at or behind `offset`, and returns it. */
  async seek(offset: number): Promise<ConsumedRecord | undefined> {
    for (;;) {
      const record = this.#pending.at(-1);
      if (record === undefined) {
        const batch = await this.#batches.next();
        if (batch.done === true) return undefined;
        this.#pending = recordsOf(this.#target, batch.value, 0).toReversed();
      } else if (record.offset < offset) {
        this.#pending.pop();
        this.position++;
      } else return record;
    }
  }

  async close(): Promise<void> {
    await this.#batches.return(undefined);
  }
}

function recordsOf({ topic, partition }: TargetPartition, bytes: Buffer, from: number): readonly ConsumedRecord[] {
  const { records, problem } = readFetched({ topic, partition, bytes, from, aborted: undefined });
  if (problem === undefined) return records;
  throw new OperationalError("CORRUPT_MESSAGE", `failed to compare ${topic}-${partition} with its copy: ${problem}`);
}
