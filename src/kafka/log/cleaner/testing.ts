import { AssertionFailure } from "../../../lib/assert.ts";
import type { Long } from "../../../lib/bytes/long.ts";
import {
  BATCH_HEADER_BYTES,
  Codec,
  batchBaseOffset,
  batchBaseSequence,
  batchFirstTimestamp,
  batchIsControl,
  batchIsTransactional,
  batchLastOffset,
  batchLastOffsetDelta,
  batchLeaderEpoch,
  batchMaxTimestamp,
  batchProducerEpoch,
  batchProducerId,
  batchRecordCount,
  batchTimestampType,
  wholeBatchSize,
  writeBatchHeader,
} from "../../records/batch.ts";
import { buildBatch, type BatchOptions } from "../../records/build.ts";
import { DECOMPRESSED_BYTES_MAX, compress } from "../../records/compression.ts";
import { RecordReader } from "../../records/record-reader.ts";
import type { LogConfig } from "../log-config.ts";
import type { PartitionLog } from "../log.ts";
import { LogFixture, type TestLimits } from "../testing.ts";
import { LogCleaner, type CleanerConfig } from "./cleaner.ts";

export const compactedConfig: Partial<LogConfig> = {
  cleanupPolicy: ["compact"],
  segmentBytes: 600,
  indexIntervalBytes: 100,
  minCleanableDirtyRatio: 0,
  fileDeleteDelayMs: 1000,
};

/** A compacted log and its cleaner on a simulated machine. By default all reads go to the files. */
export class CleanerFixture extends LogFixture {
  readonly cleanerConfig: CleanerConfig;
  /** Stands in for the cleaner checkpoint. */
  firstDirty: number | undefined;
  cleaner: LogCleaner;

  constructor(
    config: Partial<LogConfig> = {},
    options: TestLimits & { readonly seed?: number; readonly cleanerConfig?: Partial<CleanerConfig> } = {},
  ) {
    super({ ...compactedConfig, ...config }, { tailBytesMax: 0, ...options });
    this.cleanerConfig = {
      backoffMs: 1000,
      dedupeBufferBytes: 1024 * 1024,
      ioBufferLoadFactor: 0.9,
      ioBufferBytes: 4096,
      ...options.cleanerConfig,
    };
    this.cleaner = this.newCleaner();
  }

  /** A cleaner is valid only until the simulated node restarts. */
  newCleaner(): LogCleaner {
    return new LogCleaner({
      host: this.node.host,
      logs: () => [this.log],
      firstDirty: () => this.firstDirty,
      setFirstDirty: (_log, offset) => {
        this.firstDirty = offset;
      },
      cleanerConfig: this.cleanerConfig,
    });
  }

  /** Appends one batch. Each text is `key=value`, or `key` alone for a tombstone. Returns the first offset. */
  put(texts: readonly string[], options: BatchOptions = {}): number {
    const records = texts.map((text, index) => {
      const [key = "", value] = text.split("=");
      return { key: Buffer.from(key), value: value === undefined ? null : Buffer.from(value), timestamp: 1000 + index };
    });
    return this.appendBytes(buildBatch(records, options), 0, "coordinator");
  }

  /** Rolls a new segment, so that all earlier ones can be cleaned. */
  async roll(): Promise<void> {
    const count = this.log.segments.length;
    while (this.log.segments.length === count) this.put([`roll-${this.log.endOffset}=${"r".repeat(200)}`]);
    await this.ready();
  }

  /** Flushes the log and moves the high watermark to its end. */
  async ready(): Promise<void> {
    await this.settle(this.log.flush());
    this.log.setHighWatermark(this.log.endOffset);
  }

  clean(): Promise<boolean> {
    return this.settle(this.cleaner.cleanOnce());
  }

  async stored(): Promise<Stored[]> {
    return this.settle(storedRecords(await this.bytes(), this.log));
  }

  async bytes(): Promise<Buffer> {
    const chunks: Buffer[] = [];
    for (let offset = this.log.startOffset; offset < this.log.endOffset;) {
      const read = await this.settle(
        this.log.read({ offset, maxBytes: 1e6, maxOffset: this.log.endOffset, minOneMessage: true }),
      );
      if (read.kind === "refused") throw new AssertionFailure(read.message);
      if (read.bytes === 0) break;
      chunks.push(...read.chunks);
      offset = read.nextOffset;
    }
    return Buffer.concat(chunks);
  }

  /** The last value of each key, as a read_committed consumer sees it. */
  async lastValues(): Promise<Map<string, string>> {
    return lastValuesOf(await this.stored());
  }
}

export interface Stored {
  readonly offset: number;
  readonly timestamp: Long;
  readonly key: string | null;
  readonly value: string | null;
}

/** The records that a read_committed consumer sees. */
export async function storedRecords(bytes: Buffer, log: PartitionLog): Promise<Stored[]> {
  const aborted = await log.readAbortedTransactions(0, log.endOffset);
  if (!Array.isArray(aborted)) throw new AssertionFailure(aborted.message);
  const reader = new RecordReader();
  const found: Stored[] = [];
  for (let at = 0; at < bytes.length;) {
    const size = wholeBatchSize(bytes, at, bytes.length);
    if (size <= 0) throw new AssertionFailure(`no batch at ${at}`);
    const [base, last, producerId] = [
      batchBaseOffset(bytes, at),
      batchLastOffset(bytes, at),
      batchProducerId(bytes, at),
    ];
    const isAborted =
      batchIsTransactional(bytes, at) &&
      aborted.some((txn) => txn.producerId === producerId && txn.firstOffset <= base && last <= txn.lastOffset);
    if (!batchIsControl(bytes, at) && !isAborted) {
      reader.open(bytes, at, size, DECOMPRESSED_BYTES_MAX);
      while (reader.next())
        found.push({
          offset: reader.offset,
          timestamp: reader.timestamp,
          key: reader.key()?.toString() ?? null,
          value: reader.value()?.toString() ?? null,
        });
      if (reader.problem !== undefined) throw new AssertionFailure(reader.problem.message);
    }
    at += size;
  }
  return found;
}

export function lastValuesOf(records: readonly Stored[]): Map<string, string> {
  const fold = new Map<string, string>();
  for (const { key, value } of records) {
    if (key === null) continue;
    if (value === null) fold.delete(key);
    else fold.set(key, value);
  }
  return new Map([...fold].toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

/** A copy of the v2 batch with its records compressed. */
export function packed(batch: Buffer, codec: number): Buffer {
  if (codec === Codec.none) return batch;
  const bytes = Buffer.concat([
    batch.subarray(0, BATCH_HEADER_BYTES),
    compress(codec, batch.subarray(BATCH_HEADER_BYTES), 2),
  ]);
  writeBatchHeader(bytes, 0, bytes.length, {
    baseOffset: batchBaseOffset(batch, 0),
    leaderEpoch: batchLeaderEpoch(batch, 0),
    codec,
    timestampType: batchTimestampType(batch, 0),
    transactional: batchIsTransactional(batch, 0),
    control: batchIsControl(batch, 0),
    lastOffsetDelta: batchLastOffsetDelta(batch, 0),
    firstTimestamp: batchFirstTimestamp(batch, 0),
    maxTimestamp: batchMaxTimestamp(batch, 0),
    producerId: batchProducerId(batch, 0),
    producerEpoch: batchProducerEpoch(batch, 0),
    baseSequence: batchBaseSequence(batch, 0),
    recordCount: batchRecordCount(batch, 0),
  });
  return bytes;
}
