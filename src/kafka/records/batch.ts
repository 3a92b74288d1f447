import { readInt64, writeInt64 } from "../../lib/bytes/int64.ts";
import { readLong, writeLong, type Long } from "../../lib/bytes/long.ts";
import { crc32, crc32c } from "./crc.ts";

/**
 * Accessors for the batch at position `at` in a buffer, for all three formats: a v2 record batch, or a v0/v1
 * message (which may wrap compressed messages). They allocate no object per batch.
 *
 * v2, 61 bytes then the records: int64 base offset · int32 length of what follows · int32 partition leader epoch ·
 * int8 magic · uint32 CRC-32C of everything after it · int16 attributes · int32 last offset delta · int64 first
 * timestamp · int64 max timestamp · int64 producer id · int16 producer epoch · int32 base sequence · int32 count.
 * v0/v1: int64 offset · int32 length · uint32 CRC-32 of what follows · int8 magic · int8 attributes · [v1: int64
 * timestamp] · key · value.
 * Source: DefaultRecordBatch, AbstractLegacyRecordBatch, LegacyRecord and FileLogInputStream of Apache Kafka 2.7.1.
 */
export const BATCH_HEADER_BYTES = 61;
/** The offset and length fields that precede every batch and message. */
const LOG_OVERHEAD_BYTES = 12;
/** The bytes needed to determine a batch's size and format. */
export const BATCH_PREFIX_BYTES = 17;
/** Minimum value of the length field for v0 messages, v1 messages and v2 batches. */
const LENGTH_MIN = [14, 22, BATCH_HEADER_BYTES - LOG_OVERHEAD_BYTES] as const;

const LENGTH_AT = 8;
const LEADER_EPOCH_AT = 12;
const LEGACY_CRC_AT = 12;
const MAGIC_AT = 16;
const CRC_AT = 17;
const LEGACY_ATTRIBUTES_AT = 17;
const LEGACY_TIMESTAMP_AT = 18;
const ATTRIBUTES_AT = 21;
const LAST_OFFSET_DELTA_AT = 23;
const FIRST_TIMESTAMP_AT = 27;
const MAX_TIMESTAMP_AT = 35;
const PRODUCER_ID_AT = 43;
const PRODUCER_EPOCH_AT = 51;
const BASE_SEQUENCE_AT = 53;
const COUNT_AT = 57;

const CODEC_MASK = 0x07;
const LOG_APPEND_TIME_BIT = 0x08;
const TRANSACTIONAL_BIT = 0x10;
const CONTROL_BIT = 0x20;
/** Since Kafka 3.1 (KIP-534). The first timestamp is then the horizon, and still the base of the records' timestamps. */
const DELETE_HORIZON_BIT = 0x40;

export const NO_TIMESTAMP = -1;
export const NO_PRODUCER_ID = -1;
export const NO_PRODUCER_EPOCH = -1;
export const NO_SEQUENCE = -1;
export const NO_LEADER_EPOCH = -1;

/** Codecs by their number in the attributes. */
export const Codec = { none: 0, gzip: 1, snappy: 2, lz4: 3, zstd: 4 } as const;
export type TimestampType = "CreateTime" | "LogAppendTime";

/**
 * Size of the batch at `at`, including its offset and length fields. Returns 0 if fewer than BATCH_PREFIX_BYTES remain
 * before `end`, and -1 if the length or magic byte is invalid. The batch itself may extend beyond `end`.
 */
export function declaredBatchSize(buffer: Buffer, at: number, end: number): number {
  if (end - at < BATCH_PREFIX_BYTES) return 0;
  const length = buffer.readInt32BE(at + LENGTH_AT);
  const lengthMin = LENGTH_MIN[batchMagic(buffer, at)];
  return lengthMin === undefined || length < lengthMin ? -1 : length + LOG_OVERHEAD_BYTES;
}

/** Like declaredBatchSize, but returns 0 if the batch extends beyond `end`. */
export function wholeBatchSize(buffer: Buffer, at: number, end: number): number {
  const size = declaredBatchSize(buffer, at, end);
  return size > end - at ? 0 : size;
}

export function batchMagic(buffer: Buffer, at: number): number {
  return buffer.readInt8(at + MAGIC_AT);
}

/** Verifies the checksum of the complete batch of `size` bytes. */
export function isBatchChecksumValid(buffer: Buffer, at: number, size: number): boolean {
  return batchMagic(buffer, at) < 2
    ? buffer.readUInt32BE(at + LEGACY_CRC_AT) === crc32(buffer, at + MAGIC_AT, at + size)
    : buffer.readUInt32BE(at + CRC_AT) === crc32c(buffer, at + ATTRIBUTES_AT, at + size);
}

/** v2: the first offset. v0/v1: the offset of the message, which for a wrapper is its last. */
export function batchBaseOffset(buffer: Buffer, at: number): number {
  return readInt64(buffer, at);
}

export function batchLastOffset(buffer: Buffer, at: number): number {
  const base = readInt64(buffer, at);
  return batchMagic(buffer, at) < 2 ? base : base + buffer.readInt32BE(at + LAST_OFFSET_DELTA_AT);
}

/** -1 in v0. */
export function batchMaxTimestamp(buffer: Buffer, at: number): Long {
  switch (batchMagic(buffer, at)) {
    case 0:
      return NO_TIMESTAMP;
    case 1:
      return readLong(buffer, at + LEGACY_TIMESTAMP_AT);
    default:
      return readLong(buffer, at + MAX_TIMESTAMP_AT);
  }
}

function attributes(buffer: Buffer, at: number): number {
  return batchMagic(buffer, at) < 2
    ? buffer.readUInt8(at + LEGACY_ATTRIBUTES_AT)
    : buffer.readUInt16BE(at + ATTRIBUTES_AT);
}

/** A `Codec` value, or an unknown codec id. */
export function batchCodec(buffer: Buffer, at: number): number {
  return attributes(buffer, at) & CODEC_MASK;
}

export function batchTimestampType(buffer: Buffer, at: number): TimestampType {
  return (attributes(buffer, at) & LOG_APPEND_TIME_BIT) === 0 ? "CreateTime" : "LogAppendTime";
}

export function batchLeaderEpoch(buffer: Buffer, at: number): number {
  return batchMagic(buffer, at) < 2 ? NO_LEADER_EPOCH : buffer.readInt32BE(at + LEADER_EPOCH_AT);
}

export function batchIsTransactional(buffer: Buffer, at: number): boolean {
  return batchMagic(buffer, at) >= 2 && (attributes(buffer, at) & TRANSACTIONAL_BIT) !== 0;
}

export function batchIsControl(buffer: Buffer, at: number): boolean {
  return batchMagic(buffer, at) >= 2 && (attributes(buffer, at) & CONTROL_BIT) !== 0;
}

export function batchProducerId(buffer: Buffer, at: number): number {
  return batchMagic(buffer, at) < 2 ? NO_PRODUCER_ID : readInt64(buffer, at + PRODUCER_ID_AT);
}

/** The time before which no cleaner may remove the batch's tombstones or its marker. Undefined unless a cleaner has set one. */
export function batchDeleteHorizon(buffer: Buffer, at: number): Long | undefined {
  const isSet = batchMagic(buffer, at) >= 2 && (attributes(buffer, at) & DELETE_HORIZON_BIT) !== 0;
  return isSet ? batchFirstTimestamp(buffer, at) : undefined;
}

/** The accessors below are for v2 only. */
export function batchLastOffsetDelta(buffer: Buffer, at: number): number {
  return buffer.readInt32BE(at + LAST_OFFSET_DELTA_AT);
}

export function batchFirstTimestamp(buffer: Buffer, at: number): Long {
  return readLong(buffer, at + FIRST_TIMESTAMP_AT);
}

export function batchProducerEpoch(buffer: Buffer, at: number): number {
  return buffer.readInt16BE(at + PRODUCER_EPOCH_AT);
}

export function batchBaseSequence(buffer: Buffer, at: number): number {
  return buffer.readInt32BE(at + BASE_SEQUENCE_AT);
}

/** Derived from the last offset delta, not from the record count, which compaction may reduce. */
export function batchLastSequence(buffer: Buffer, at: number): number {
  const base = batchBaseSequence(buffer, at);
  return base === NO_SEQUENCE ? NO_SEQUENCE : addToSequence(base, batchLastOffsetDelta(buffer, at));
}

export function batchRecordCount(buffer: Buffer, at: number): number {
  return buffer.readInt32BE(at + COUNT_AT);
}

/** Sequence numbers wrap from 2^31-1 to 0, and back. */
export function addToSequence(sequence: number, delta: number): number {
  return (((sequence + delta) % 0x8000_0000) + 0x8000_0000) % 0x8000_0000;
}

/** The checksum covers neither field. */
export function setBatchOffsetAndEpoch(buffer: Buffer, at: number, baseOffset: number, leaderEpoch: number): void {
  writeInt64(buffer, baseOffset, at);
  buffer.writeInt32BE(leaderEpoch, at + LEADER_EPOCH_AT);
}

/** Sets a v2 batch's timestamp type and max timestamp. Recomputes the checksum only if one of them changes. */
export function setBatchTimestamp(
  buffer: Buffer,
  at: number,
  size: number,
  type: TimestampType,
  maxTimestamp: Long,
): void {
  if (batchTimestampType(buffer, at) === type && batchMaxTimestamp(buffer, at) === maxTimestamp) return;
  const others = attributes(buffer, at) & (CODEC_MASK | TRANSACTIONAL_BIT | CONTROL_BIT);
  buffer.writeInt16BE(type === "LogAppendTime" ? others | LOG_APPEND_TIME_BIT : others, at + ATTRIBUTES_AT);
  writeLong(buffer, maxTimestamp, at + MAX_TIMESTAMP_AT);
  buffer.writeUInt32BE(crc32c(buffer, at + ATTRIBUTES_AT, at + size), at + CRC_AT);
}

/**
 * Sets the delete horizon of a transaction marker. A marker's time is a broker's, so it becomes LogAppendTime. Its record
 * then keeps its timestamp without a longer delta, and the batch keeps its size.
 */
export function setMarkerDeleteHorizon(buffer: Buffer, at: number, size: number, horizonMs: number): void {
  buffer.writeUInt16BE(attributes(buffer, at) | DELETE_HORIZON_BIT | LOG_APPEND_TIME_BIT, at + ATTRIBUTES_AT);
  writeInt64(buffer, horizonMs, at + FIRST_TIMESTAMP_AT);
  buffer.writeUInt32BE(crc32c(buffer, at + ATTRIBUTES_AT, at + size), at + CRC_AT);
}

/** Makes a v2 batch that of no producer and no transaction. Recomputes the checksum only if it had a producer. */
export function clearBatchProducer(buffer: Buffer, at: number, size: number): void {
  if (batchProducerId(buffer, at) === NO_PRODUCER_ID && !batchIsTransactional(buffer, at)) return;
  buffer.writeUInt16BE(attributes(buffer, at) & ~TRANSACTIONAL_BIT, at + ATTRIBUTES_AT);
  writeInt64(buffer, NO_PRODUCER_ID, at + PRODUCER_ID_AT);
  buffer.writeInt16BE(NO_PRODUCER_EPOCH, at + PRODUCER_EPOCH_AT);
  buffer.writeInt32BE(NO_SEQUENCE, at + BASE_SEQUENCE_AT);
  buffer.writeUInt32BE(crc32c(buffer, at + ATTRIBUTES_AT, at + size), at + CRC_AT);
}

/** A copy of the v2 batch at the start of `batch`, with `payload`, compressed with `codec`, in place of its own. */
export function batchWithPayload(batch: Buffer, codec: number, payload: Buffer): Buffer {
  const bytes = Buffer.concat([batch.subarray(0, BATCH_HEADER_BYTES), payload]);
  bytes.writeInt32BE(bytes.length - LOG_OVERHEAD_BYTES, LENGTH_AT);
  bytes.writeUInt16BE((attributes(batch, 0) & ~CODEC_MASK) | codec, ATTRIBUTES_AT);
  bytes.writeUInt32BE(crc32c(bytes, ATTRIBUTES_AT), CRC_AT);
  return bytes;
}

export interface BatchHeader {
  readonly baseOffset: number;
  readonly leaderEpoch: number;
  readonly codec: number;
  readonly timestampType: TimestampType;
  readonly transactional: boolean;
  readonly control: boolean;
  /** Whether `firstTimestamp` is a delete horizon. */
  readonly hasDeleteHorizon?: boolean;
  readonly lastOffsetDelta: number;
  readonly firstTimestamp: Long;
  readonly maxTimestamp: Long;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly recordCount: number;
}

/** Writes the header of a v2 batch of `size` bytes at `at`. The records must already be in place after it. */
export function writeBatchHeader(buffer: Buffer, at: number, size: number, header: BatchHeader): void {
  writeInt64(buffer, header.baseOffset, at);
  buffer.writeInt32BE(size - LOG_OVERHEAD_BYTES, at + LENGTH_AT);
  buffer.writeInt32BE(header.leaderEpoch, at + LEADER_EPOCH_AT);
  buffer.writeInt8(2, at + MAGIC_AT);
  buffer.writeInt16BE(
    header.codec |
      (header.timestampType === "LogAppendTime" ? LOG_APPEND_TIME_BIT : 0) |
      (header.transactional ? TRANSACTIONAL_BIT : 0) |
      (header.control ? CONTROL_BIT : 0) |
      (header.hasDeleteHorizon === true ? DELETE_HORIZON_BIT : 0),
    at + ATTRIBUTES_AT,
  );
  buffer.writeInt32BE(header.lastOffsetDelta, at + LAST_OFFSET_DELTA_AT);
  writeLong(buffer, header.firstTimestamp, at + FIRST_TIMESTAMP_AT);
  writeLong(buffer, header.maxTimestamp, at + MAX_TIMESTAMP_AT);
  writeInt64(buffer, header.producerId, at + PRODUCER_ID_AT);
  buffer.writeInt16BE(header.producerEpoch, at + PRODUCER_EPOCH_AT);
  buffer.writeInt32BE(header.baseSequence, at + BASE_SEQUENCE_AT);
  buffer.writeInt32BE(header.recordCount, at + COUNT_AT);
  buffer.writeUInt32BE(crc32c(buffer, at + ATTRIBUTES_AT, at + size), at + CRC_AT);
}
