import type { BufferPool } from "../../lib/bytes/buffer-pool.ts";
import type { AbortedTxn } from "../log/indexes/txn-index.ts";
import type { RecordWork } from "../log/work/record-work.ts";
import {
  batchBaseOffset,
  batchCodec,
  batchIsControl,
  batchIsTransactional,
  batchLastOffset,
  batchMagic,
  batchProducerId,
  Codec,
  wholeBatchSize,
} from "../records/batch.ts";
import { assert } from "../../lib/assert.ts";
import type { Fetched } from "../replication/fetch.ts";
import { firstRecordOffset } from "./first-record.ts";
import type { LogPiece } from "./selection.ts";
import type { AcquiredRecords } from "./share-window.ts";

interface Bytes {
  readonly chunk: Buffer;
  readonly start: number;
  end: number;
}

/** The batches that were read for one delivery. It holds their buffers until `release`. */
export class ReadBatches {
  readonly pieces: (LogPiece & Bytes)[] = [];
  bytes = 0;
  /** The offsets that the batches cover. */
  offsetCount = 0;
  batchBytesMax = 0;
  readonly #buffers: BufferPool;
  readonly #chunks: Buffer[] = [];

  constructor(buffers: BufferPool) {
    this.#buffers = buffers;
  }

  /** Adds a read that began at `fetchOffset`, after all earlier ones. Returns the offset at which it ended. */
  add(fetchOffset: number, { chunks, bytes, abortedTransactions }: Fetched): number {
    const aborted = new AbortedBatches(abortedTransactions ?? []);
    let offset = fetchOffset;
    this.bytes += bytes;
    for (const chunk of chunks) {
      this.#chunks.push(chunk);
      for (let start = 0; start < chunk.length;) {
        const end = start + wholeBatchSize(chunk, start, chunk.length);
        assert(end > start, "a read of the log must consist of whole batches");
        const baseOffset = knownBaseOffset(chunk, start) ?? offset;
        const to = batchLastOffset(chunk, start) + 1;
        if (baseOffset > offset)
          this.pieces.push({ from: offset, to: baseOffset, hasRecords: false, chunk, start, end: start });
        this.pieces.push({
          from: Math.max(offset, baseOffset),
          to,
          // librdkafka never acknowledges a marker that comes alone.
          hasRecords: !batchIsControl(chunk, start) && !aborted.has(chunk, start),
          chunk,
          start,
          end,
        });
        this.offsetCount += to - baseOffset;
        this.batchBytesMax = Math.max(this.batchBytesMax, end - start);
        offset = Math.max(offset, to);
        start = end;
      }
    }
    return offset;
  }

  /** Marks the compacted offsets before the first record, so that every delivery has a record. */
  async skipToFirstRecord(work: RecordWork): Promise<void> {
    for (const [index, piece] of this.pieces.entries()) {
      if (!piece.hasRecords) continue;
      const first = await firstRecordOffset(work, piece.chunk.subarray(piece.start, piece.end), piece);
      if (first === piece.from) return;
      this.pieces[index] = { ...piece, to: first, hasRecords: false };
      if (first === piece.to) continue;
      this.pieces.splice(index + 1, 0, { ...piece, from: first });
      return;
    }
  }

  /** The batches that contain these offsets. The caller gets a reference to each buffer. */
  chunksOf(acquired: readonly AcquiredRecords[]): Buffer[] {
    const runs: Bytes[] = [];
    let next = 0;
    for (const { from, to, chunk, start, end } of this.pieces) {
      while ((acquired[next]?.lastOffset ?? Infinity) < from) next++;
      if ((acquired[next]?.firstOffset ?? Infinity) >= to) continue;
      const last = runs.at(-1);
      if (last?.chunk === chunk && last.end === start) last.end = end;
      else runs.push({ chunk, start, end });
    }
    for (const { chunk } of runs) this.#buffers.retain(chunk);
    return runs.map(({ chunk, start, end }) => chunk.subarray(start, end));
  }

  release(): void {
    for (const chunk of this.#chunks.splice(0)) this.#buffers.release(chunk);
  }
}

/** A compressed message of the old formats shows only its last offset. */
function knownBaseOffset(chunk: Buffer, at: number): number | undefined {
  const isOldWrapper = batchMagic(chunk, at) < 2 && batchCodec(chunk, at) !== Codec.none;
  return isOldWrapper ? undefined : batchBaseOffset(chunk, at);
}

/** Tells which batches belong to aborted transactions, if it is asked in the order of the log. */
class AbortedBatches {
  /** The next one to begin is last. */
  readonly #upcoming: AbortedTxn[];
  /** The offset of each producer's abort marker, for the last of its transactions that has begun. */
  readonly #markerOffsets = new Map<number, number>();

  constructor(transactions: readonly AbortedTxn[]) {
    this.#upcoming = transactions.toSorted((one, other) => other.firstOffset - one.firstOffset);
  }

  has(chunk: Buffer, at: number): boolean {
    if (!batchIsTransactional(chunk, at)) return false;
    const offset = batchLastOffset(chunk, at);
    for (
      let next = this.#upcoming.at(-1);
      next !== undefined && next.firstOffset <= offset;
      next = this.#upcoming.at(-1)
    ) {
      this.#markerOffsets.set(next.producerId, next.lastOffset);
      this.#upcoming.pop();
    }
    return offset <= (this.#markerOffsets.get(batchProducerId(chunk, at)) ?? -1);
  }
}
