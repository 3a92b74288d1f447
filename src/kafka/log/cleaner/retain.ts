import { maxLong, type Long } from "../../../lib/bytes/long.ts";
import {
  BATCH_HEADER_BYTES,
  Codec,
  NO_TIMESTAMP,
  batchBaseOffset,
  batchBaseSequence,
  batchCodec,
  batchDeleteHorizon,
  batchFirstTimestamp,
  batchIsControl,
  batchIsTransactional,
  batchLastOffsetDelta,
  batchLeaderEpoch,
  batchMagic,
  batchMaxTimestamp,
  batchProducerEpoch,
  batchProducerId,
  batchTimestampType,
  writeBatchHeader,
  type BatchHeader,
} from "../../records/batch.ts";
import { DECOMPRESSED_BYTES_MAX, compress } from "../../records/compression.ts";
import { legacyMessage } from "../../records/legacy.ts";
import type { RecordReader } from "../../records/record-reader.ts";

export interface RecordFilter {
  /** Whether to keep the reader's current record. */
  keep(record: RecordReader): boolean;
}

export interface Retained {
  /** The filtered batch: a view of the original if every record is kept, undefined if nothing is left. */
  readonly bytes: Buffer | undefined;
  /** Why the batch can't be read. */
  readonly problem: string | undefined;
}

/** Fits the largest batch of a producer with default settings. */
const SCRATCH_BYTES = 1280 * 1024;
let scratch: Buffer | undefined;

const NOTHING: Retained = { bytes: undefined, problem: undefined };

/**
 * Filters the complete batch of `size` bytes at `at`, in any format and codec. Records are copied unchanged: they are
 * relative to the batch's base offset and first timestamp, which are preserved. So is the last offset delta, which
 * determines the producer's last sequence number. Source: MemoryRecords.filterTo, buildRetainedRecordsInto.
 */
export function retainRecords(
  reader: RecordReader,
  batch: Buffer,
  at: number,
  size: number,
  retention: RecordFilter,
  decompressedBytesMax = DECOMPRESSED_BYTES_MAX,
): Retained {
  let keptBytes = 0;
  let count = 0;
  let all = true;
  let lastOffset = 0;
  let maxTimestamp: Long = NO_TIMESTAMP;
  reader.open(batch, at, size, decompressedBytesMax);
  const isStored = reader.buffer === batch;
  const start = isStored ? at : 0;
  const room = copyOf(isStored ? batch.subarray(at, at + size) : reader.buffer);
  while (reader.next()) {
    if (!retention.keep(reader)) {
      all = false;
      continue;
    }
    // For a small record, this is several times cheaper than a copy between buffers.
    room.copyWithin(keptBytes, reader.recordAt - start, reader.recordEnd - start);
    keptBytes += reader.recordEnd - reader.recordAt;
    count++;
    lastOffset = reader.offset;
    maxTimestamp = maxLong(maxTimestamp, reader.timestamp);
  }
  if (reader.problem !== undefined) return { bytes: undefined, problem: reader.problem.message };
  if (count === 0) return NOTHING;
  if (all) return { bytes: batch.subarray(at, at + size), problem: undefined };
  const kept = room.subarray(0, keptBytes);
  const bytes =
    batchMagic(batch, at) < 2
      ? wrapperOf(batch, at, kept, lastOffset, maxTimestamp)
      : batchOf(batch, at, kept, count, maxTimestamp);
  return { bytes, problem: undefined };
}

/** Valid until the next call. A new buffer for every batch would cause frequent full garbage collections. */
function copyOf(bytes: Buffer): Buffer {
  if (bytes.length > SCRATCH_BYTES) return Buffer.from(bytes);
  scratch ??= Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  return scratch.subarray(0, bytes.copy(scratch));
}

function headerOf(batch: Buffer, at: number): BatchHeader {
  return {
    baseOffset: batchBaseOffset(batch, at),
    leaderEpoch: batchLeaderEpoch(batch, at),
    codec: batchCodec(batch, at),
    timestampType: batchTimestampType(batch, at),
    transactional: batchIsTransactional(batch, at),
    control: batchIsControl(batch, at),
    lastOffsetDelta: batchLastOffsetDelta(batch, at),
    firstTimestamp: batchFirstTimestamp(batch, at),
    maxTimestamp: batchMaxTimestamp(batch, at),
    producerId: batchProducerId(batch, at),
    producerEpoch: batchProducerEpoch(batch, at),
    baseSequence: batchBaseSequence(batch, at),
    recordCount: 0,
  };
}

function batchOf(batch: Buffer, at: number, kept: Buffer, recordCount: number, maxTimestamp: Long): Buffer {
  const bytes = Buffer.concat([Buffer.allocUnsafe(BATCH_HEADER_BYTES), compress(batchCodec(batch, at), kept, 2)]);
  const isCreateTime = batchTimestampType(batch, at) === "CreateTime";
  writeBatchHeader(bytes, 0, bytes.length, {
    ...headerOf(batch, at),
    recordCount,
    hasDeleteHorizon: batchDeleteHorizon(batch, at) !== undefined,
    maxTimestamp: isCreateTime ? maxTimestamp : batchMaxTimestamp(batch, at),
  });
  return bytes;
}

/** A v2 batch's header alone, as DefaultRecordBatch.writeEmptyHeader writes it: no codec, no first timestamp. */
export function emptyBatch(batch: Buffer, at: number): Buffer {
  const bytes = Buffer.allocUnsafe(BATCH_HEADER_BYTES);
  writeBatchHeader(bytes, 0, bytes.length, { ...headerOf(batch, at), codec: Codec.none, firstTimestamp: NO_TIMESTAMP });
  return bytes;
}

/** In format 1 the inner offsets are relative to the last one, which maps to the wrapper's, so they need no rewrite. */
function wrapperOf(batch: Buffer, at: number, kept: Buffer, lastOffset: number, maxTimestamp: Long): Buffer {
  const magic = batchMagic(batch, at) === 0 ? 0 : 1;
  const codec = batchCodec(batch, at);
  const appendTime = batchTimestampType(batch, at) === "LogAppendTime";
  return legacyMessage({
    magic,
    offset: lastOffset,
    codec,
    timestamp: appendTime ? batchMaxTimestamp(batch, at) : maxTimestamp,
    appendTime,
    key: null,
    value: compress(codec, kept, magic),
  });
}
