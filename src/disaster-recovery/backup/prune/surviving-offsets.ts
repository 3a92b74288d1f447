import { fetchPartition } from "../../../kafka/client/fetch/fetch-partition.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { batchLastOffset, isBatchChecksumValid, wholeBatchSize } from "../../../kafka/records/batch.ts";
import { RecordReader } from "../../../kafka/records/record-reader.ts";
import { OperationalError } from "../../../lib/error.ts";
import { batchesIn, DECOMPRESSED_BYTES_MAX } from "../format/record-files.ts";
import { committedBatches } from "../save/committed-batches.ts";
import type { Transfer } from "../transfer.ts";

export function changedMeanwhile(): OperationalError {
  return new OperationalError("ERR_BACKUP", "its leader or its records changed meanwhile");
}

function noBatchAt(offset: number): OperationalError {
  return new OperationalError("ERR_BACKUP", `the broker returns no valid batch at offset ${offset}`);
}

/** A cursor over the offsets at which a live partition has records. It holds those of one response at a time. */
export class SurvivingOffsets {
  readonly #transfer: Transfer;
  readonly #query: TopicPartition & { readonly channel: string };
  readonly #reader = new RecordReader();
  #next: number;
  #leaderEpoch: number | undefined;
  /** The next offset is last. */
  #pending: number[] = [];

  constructor(transfer: Transfer, { topic, partition }: TopicPartition, start: number, channel: string) {
    this.#transfer = transfer;
    this.#query = { topic, partition, channel };
    this.#next = start;
  }

  /** Moves behind `last`, and returns the offsets from `first` on. Rejects unless one leader delivers them all. */
  async between(first: number, last: number): Promise<Set<number>> {
    const found = new Set<number>();
    for (;;) {
      const offset = this.#pending.at(-1);
      if ((offset ?? this.#next) > last) return found;
      if (offset === undefined) await this.#fetch();
      else {
        this.#pending.pop();
        if (offset >= first) found.add(offset);
      }
    }
  }

  /** The committed batches from an offset up to the present end. A batch is valid until the next one is requested. */
  async *committedFrom(start: number): AsyncGenerator<Buffer> {
    const { admin, host, requestBytes: bytesMax } = this.#transfer;
    for (let from = start, end = Infinity; from < end;) {
      const query = { ...this.#query, offset: from, bytesMax, readCommitted: true };
      const { bytes, aborted, lastStableOffset } = await fetchPartition(admin.client, query);
      if (bytes === undefined) throw changedMeanwhile();
      if (bytes.length === 0) return;
      end = Math.min(end, lastStableOffset);
      const { chunks, next } = committedBatches(bytes, aborted, { from, end });
      for (const chunk of chunks) yield* batchesIn(chunk);
      host.buffers.release(bytes);
      if (next <= from) throw noBatchAt(from);
      from = next;
      await this.#transfer.pace(bytes.length);
    }
  }

  async #fetch(): Promise<void> {
    const { admin, host, requestBytes: bytesMax } = this.#transfer;
    const from = this.#next;
    const query = { ...this.#query, offset: from, bytesMax, readCommitted: false };
    const { bytes, leaderEpoch } = await fetchPartition(admin.client, query);
    // Another replica may have removed the tombstone of a value that this one still had.
    this.#leaderEpoch ??= leaderEpoch;
    if (bytes === undefined || leaderEpoch !== this.#leaderEpoch) throw changedMeanwhile();
    const reader = this.#reader;
    const offsets: number[] = [];
    for (let at = 0, size = 0; (size = wholeBatchSize(bytes, at, bytes.length)) > 0; at += size) {
      if (!isBatchChecksumValid(bytes, at, size)) break;
      reader.open(bytes, at, size, DECOMPRESSED_BYTES_MAX);
      while (reader.next()) offsets.push(reader.offset);
      if (reader.problem !== undefined) break;
      this.#next = batchLastOffset(bytes, at) + 1;
    }
    this.#pending = offsets.toReversed();
    host.buffers.release(bytes);
    if (this.#next <= from) throw noBatchAt(from);
    await this.#transfer.pace(bytes.length);
  }
}
