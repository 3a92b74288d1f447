import { BATCH_HEADER_BYTES, NO_LEADER_EPOCH, writeBatchHeader } from "../../kafka/records/batch.ts";
import { BatchBuilder } from "../../kafka/records/batch-builder.ts";
import { must } from "../../lib/assert.ts";

/** Records without keys that wait to be sent. They are encoded only when a request is built. */
export interface LoadBatch {
  /** Batches are numbered in the order of their creation. */
  readonly id: number;
  readonly values: Buffer[];
  /** When each record was handed to the producer, in whole milliseconds of the monotonic clock. */
  readonly sentMs: number[];
  /** The estimated uncompressed size. */
  bytes: number;
  /** The share of the producer's buffer that the batch occupies. */
  readonly reservedBytes: number;
  /** The first record's sequence number; undefined until the batch is first sent. */
  sequence: number | undefined;
  attempts: number;
}

export interface BatchIdentity {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly transactional: boolean;
}

/** How fast the estimate of the compression ratio may improve with each batch, as in Apache's producer. */
const RATIO_STEP = 0.005;

export class LoadEncoder {
  /** The estimated compressed size per uncompressed byte. */
  ratio = 1;

  readonly #codec: number;
  /** The wall clock's time minus the monotonic clock's. */
  readonly #wallOffsetMs: number;
  /** The last batch of equal records with one timestamp. Another such batch differs only in its header. */
  #last: { readonly value: Buffer; readonly count: number; readonly encoded: Buffer } | undefined;

  constructor(codec: number, wallOffsetMs: number) {
    this.#codec = codec;
    this.#wallOffsetMs = wallOffsetMs;
  }

  encode(batch: LoadBatch, identity: BatchIdentity): Buffer {
    const { values, sentMs } = batch;
    const value = must(values[0], "the first value");
    const firstMs = must(sentMs[0], "the first time");
    const uniform = firstMs === sentMs.at(-1) && values.every((other) => other === value);
    const last = this.#last;
    const encoded =
      uniform && last?.value === value && last.count === values.length
        ? this.#restamp(last.encoded, values.length, firstMs, identity)
        : this.#build(batch, identity);
    if (uniform) this.#last = { value, count: values.length, encoded };
    const observed = (encoded.length - BATCH_HEADER_BYTES) / (batch.bytes - BATCH_HEADER_BYTES);
    this.ratio = Math.min(1, Math.max(observed, this.ratio - RATIO_STEP));
    return encoded;
  }

  #build({ values, sentMs }: LoadBatch, identity: BatchIdentity): Buffer {
    const builder = new BatchBuilder(this.#codec);
    for (let index = 0; index < values.length; index++)
      builder.add(index, (sentMs[index] as number) + this.#wallOffsetMs, null, values[index] as Buffer);
    return builder.finish(identity);
  }

  #restamp(template: Buffer, count: number, sentMs: number, identity: BatchIdentity): Buffer {
    const encoded = Buffer.allocUnsafe(template.length);
    template.copy(encoded);
    writeBatchHeader(encoded, 0, encoded.length, {
      baseOffset: 0,
      leaderEpoch: NO_LEADER_EPOCH,
      codec: this.#codec,
      timestampType: "CreateTime",
      transactional: identity.transactional,
      control: false,
      lastOffsetDelta: count - 1,
      firstTimestamp: sentMs + this.#wallOffsetMs,
      maxTimestamp: sentMs + this.#wallOffsetMs,
      producerId: identity.producerId,
      producerEpoch: identity.producerEpoch,
      baseSequence: identity.baseSequence,
      recordCount: count,
    });
    return encoded;
  }
}
