import { BatchBuilder } from "../../../kafka/records/batch-builder.ts";
import {
  addToSequence,
  batchCodec,
  batchFirstTimestamp,
  batchLastOffsetDelta,
  batchMaxTimestamp,
  batchRecordCount,
  batchTimestampType,
  Codec,
  declaredBatchSize,
  NO_LEADER_EPOCH,
  writeBatchHeader,
} from "../../../kafka/records/batch.ts";
import { RecordReader } from "../../../kafka/records/record-reader.ts";
import type { RecordFile } from "../../backup/format/manifest.ts";
import { DECOMPRESSED_BYTES_MAX, readRecordFile, requireReadable } from "../../backup/format/record-files.ts";
import type { Transfer } from "../../backup/transfer.ts";
import type { TargetPartition } from "../select/target-partition.ts";

/** A request carries one batch, so below these sizes it is cheaper to merge batches than to send each. */
const WHOLE_BYTES_MIN = { uncompressed: 64 * 1024, compressed: 4 * 1024 } as const;

export interface RebatchOptions {
  readonly producerId: number;
  /** The target offset of the first record that will be pushed. */
  readonly position: number;
  /** Only the records with target offsets in [from, to) come out. */
  readonly from: number;
  readonly to: number;
  readonly mergedBytesMax: number;
}

/** The files that have the records from the sequence number `from` on, and the number of their first record. */
export function filesFrom(target: TargetPartition, from: number): { files: RecordFile[]; position: number } {
  let [index, position] = [0, target.firstSequence];
  while (position + (target.files[index]?.records ?? Infinity) <= from) position += target.files[index++]?.records ?? 0;
  return { files: target.files.slice(index), position };
}

/** A batch is valid until the next one is requested. */
export async function* batchesOf(
  { host, requestBytes }: Transfer,
  target: TargetPartition,
  from: number,
): AsyncGenerator<Buffer, undefined> {
  const { producerId, directory, records: to } = target;
  const { files, position } = filesFrom(target, from);
  const mergedBytesMax = Math.min(target.mergedBytesMax, requestBytes);
  const rebatcher = new Rebatcher({ producerId, position, from, to, mergedBytesMax });
  for (const file of files)
    for await (const chunk of rebatcher.done ? [] : readRecordFile(host, directory, file)) {
      yield* rebatcher.push(chunk);
      if (rebatcher.done) break;
    }
  yield* rebatcher.flush();
}

/**
 * Turns stored batches into batches to produce, whose sequence numbers are their records' target offsets. A batch keeps
 * its payload unless it is small, is cut, has gaps from compaction, or has the broker's time in place of its records'.
 */
export class Rebatcher {
  readonly #options: RebatchOptions;
  readonly #reader = new RecordReader();
  #position: number;
  #merged: { readonly builder: BatchBuilder; readonly codec: number; readonly offset: number } | undefined;

  constructor(options: RebatchOptions) {
    this.#options = options;
    this.#position = options.position;
  }

  get done(): boolean {
    return this.#position >= this.#options.to;
  }

  /** Overwrites the headers in `chunk`, and yields views of it as well as new batches. */
  *push(chunk: Buffer): Generator<Buffer> {
    const { from, to, producerId } = this.#options;
    for (let at = 0, size = 0; at < chunk.length && !this.done; at += size) {
      size = declaredBatchSize(chunk, at, chunk.length);
      const count = batchRecordCount(chunk, at);
      const codec = batchCodec(chunk, at);
      const position = this.#position;
      if (position + count <= from) this.#position += count;
      else if (
        size < WHOLE_BYTES_MIN[codec === Codec.none ? "uncompressed" : "compressed"] ||
        position < from ||
        position + count > to ||
        count !== batchLastOffsetDelta(chunk, at) + 1 ||
        batchTimestampType(chunk, at) === "LogAppendTime"
      )
        yield* this.#merge(chunk, at, size, codec);
      else {
        yield* this.flush();
        writeBatchHeader(chunk, at, size, {
          baseOffset: 0,
          leaderEpoch: NO_LEADER_EPOCH,
          codec,
          timestampType: "CreateTime",
          transactional: false,
          control: false,
          lastOffsetDelta: count - 1,
          firstTimestamp: batchFirstTimestamp(chunk, at),
          maxTimestamp: batchMaxTimestamp(chunk, at),
          producerId,
          producerEpoch: 0,
          baseSequence: addToSequence(0, position),
          recordCount: count,
        });
        this.#position += count;
        yield chunk.subarray(at, at + size);
      }
    }
  }

  /** Yields the batch that is being merged, if there is one. */
  *flush(): Generator<Buffer> {
    if (this.#merged === undefined) return;
    const { builder, offset } = this.#merged;
    this.#merged = undefined;
    const { producerId } = this.#options;
    yield builder.finish({ producerId, producerEpoch: 0, baseSequence: addToSequence(0, offset) });
  }

  *#merge(chunk: Buffer, at: number, size: number, codec: number): Generator<Buffer> {
    const { from, mergedBytesMax } = this.#options;
    const reader = this.#reader;
    if (codec !== Codec.none && codec !== this.#merged?.codec) yield* this.flush();
    reader.open(chunk, at, size, DECOMPRESSED_BYTES_MAX);
    for (; !this.done && reader.next(); this.#position++) {
      if (this.#position < from) continue;
      const { buffer, recordAt, recordEnd, timestamp } = reader;
      if ((this.#merged?.builder.uncompressedBytes ?? 0) + recordEnd - recordAt > mergedBytesMax) yield* this.flush();
      const { builder } = (this.#merged ??= { builder: new BatchBuilder(codec), codec, offset: this.#position });
      builder.addEncoded(builder.count, timestamp, buffer, recordAt, recordEnd);
    }
    requireReadable(reader, chunk, at);
  }
}
