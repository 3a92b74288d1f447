import { maxLong, subtractLongs, type Long } from "../../lib/bytes/long.ts";
import {
  BATCH_HEADER_BYTES,
  Codec,
  NO_LEADER_EPOCH,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  NO_SEQUENCE,
  NO_TIMESTAMP,
  writeBatchHeader,
  type BatchHeader,
} from "./batch.ts";
import { compress } from "./compression.ts";

export interface HeaderToWrite {
  readonly key: string;
  readonly value: Buffer | null;
}

const FIRST_CAPACITY = 512;
const VARINT_BYTES_MAX = 10;
const NO_HEADERS: readonly HeaderToWrite[] = [];

/** Builds one v2 batch record by record, and compresses it at the end. Not reusable. */
export class BatchBuilder {
  count = 0;

  readonly #codec: number;
  readonly #level: number | undefined;
  #buffer: Buffer;
  /** The position after the last record. Space for the header is reserved before the first. */
  #end = BATCH_HEADER_BYTES;
  #lastOffsetDelta = -1;
  #firstTimestamp: Long = NO_TIMESTAMP;
  #maxTimestamp: Long = NO_TIMESTAMP;
  #headerKeys: Map<string, Buffer> | undefined;

  /** A caller that knows about how large the batch gets saves the copies with which it would grow. */
  constructor(codec: number, level?: number, capacity = FIRST_CAPACITY) {
    this.#buffer = Buffer.allocUnsafe(capacity);
    this.#codec = codec;
    this.#level = level;
  }

  /** Uncompressed size of the records added so far. */
  get uncompressedBytes(): number {
    return this.#end - BATCH_HEADER_BYTES;
  }

  /** Offset deltas must increase. `timestamp` is in milliseconds since the epoch, or -1 for none. */
  add(
    offsetDelta: number,
    timestamp: Long,
    key: Buffer | null,
    value: Buffer | null,
    headers: readonly HeaderToWrite[] = NO_HEADERS,
  ): void {
    let length = fieldLength(key) + fieldLength(value) + varintLength(headers.length);
    for (const header of headers) length += fieldLength(this.#encodedKey(header.key)) + fieldLength(header.value);
    let at = this.#begin(offsetDelta, timestamp, length);
    const into = this.#buffer;
    at = writeField(into, at, key);
    at = writeField(into, at, value);
    at = writeVarint(into, at, headers.length);
    for (const header of headers) {
      at = writeField(into, at, this.#encodedKey(header.key));
      at = writeField(into, at, header.value);
    }
    this.#end = at;
  }

  /** Adds the key, value and headers of the valid v2 record in from[start, end), byte for byte. */
  addEncoded(offsetDelta: number, timestamp: Long, from: Buffer, start: number, end: number): void {
    // The length, the attributes, the timestamp delta and the offset delta precede the key.
    const keyAt = skipVarint(from, skipVarint(from, skipVarint(from, start) + 1));
    const at = this.#begin(offsetDelta, timestamp, end - keyAt);
    this.#end = at + from.copy(this.#buffer, at, keyAt, end);
  }

  /** Fields missing from `header` are derived from the records or get their defaults. */
  finish(header: Partial<Omit<BatchHeader, "codec">> = {}): Buffer {
    let batch = Buffer.from(this.#buffer.subarray(0, this.#end));
    if (this.#codec !== Codec.none)
      batch = Buffer.concat([
        batch.subarray(0, BATCH_HEADER_BYTES),
        compress(this.#codec, batch.subarray(BATCH_HEADER_BYTES), 2, this.#level),
      ]);
    writeBatchHeader(batch, 0, batch.length, {
      baseOffset: 0,
      leaderEpoch: NO_LEADER_EPOCH,
      timestampType: "CreateTime",
      transactional: false,
      control: false,
      lastOffsetDelta: this.#lastOffsetDelta,
      firstTimestamp: this.#firstTimestamp,
      maxTimestamp: this.#maxTimestamp,
      producerId: NO_PRODUCER_ID,
      producerEpoch: NO_PRODUCER_EPOCH,
      baseSequence: NO_SEQUENCE,
      recordCount: this.count,
      ...header,
      codec: this.#codec,
    });
    return batch;
  }

  /** A batch's records mostly have the same header keys. */
  #encodedKey(key: string): Buffer {
    this.#headerKeys ??= new Map();
    let bytes = this.#headerKeys.get(key);
    if (bytes === undefined) this.#headerKeys.set(key, (bytes = Buffer.from(key)));
    return bytes;
  }

  /** Writes a record up to its key, and returns the position of the `restBytes` that follow. */
  #begin(offsetDelta: number, timestamp: Long, restBytes: number): number {
    if (this.count === 0) this.#firstTimestamp = timestamp;
    this.count++;
    this.#lastOffsetDelta = offsetDelta;
    this.#maxTimestamp = maxLong(this.#maxTimestamp, timestamp);
    const timestampDelta = subtractLongs(timestamp, this.#firstTimestamp);
    const length = 1 + varlongLength(timestampDelta) + varintLength(offsetDelta) + restBytes;
    this.#reserve(length + VARINT_BYTES_MAX);
    const into = this.#buffer;
    let at = writeVarint(into, this.#end, length);
    into[at++] = 0;
    return writeVarint(into, writeVarlong(into, at, timestampDelta), offsetDelta);
  }

  #reserve(bytes: number): void {
    if (this.#buffer.length - this.#end >= bytes) return;
    const larger = Buffer.allocUnsafe(Math.max(2 * this.#buffer.length, this.#end + bytes));
    this.#buffer.copy(larger, 0, 0, this.#end);
    this.#buffer = larger;
  }
}

export function skipVarint(buffer: Buffer, start: number): number {
  let at = start;
  while ((buffer[at] as number) >= 0x80) at++;
  return at + 1;
}

function fieldLength(bytes: Buffer | null): number {
  return bytes === null ? 1 : varintLength(bytes.length) + bytes.length;
}

function writeField(into: Buffer, at: number, bytes: Buffer | null): number {
  if (bytes === null) return writeVarint(into, at, -1);
  const start = writeVarint(into, at, bytes.length);
  into.set(bytes, start);
  return start + bytes.length;
}

/** Zigzag encoding with arithmetic instead of bit operations, because timestamp deltas can exceed 32 bits. */
function zigzag(value: number): number {
  return value < 0 ? -2 * value - 1 : 2 * value;
}

function varintLength(value: number): number {
  if (value >= -64 && value < 64) return 1;
  let length = 1;
  for (let rest = zigzag(value); rest >= 0x80; rest = Math.floor(rest / 0x80)) length++;
  return length;
}

function writeVarint(into: Buffer, start: number, value: number): number {
  let at = start;
  let rest = zigzag(value);
  // Most values are small enough for shifts. Division handles those that exceed 32 bits.
  for (; rest < 0x8000_0000 && rest >= 0x80; rest >>>= 7) into[at++] = (rest & 0x7f) | 0x80;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) into[at++] = (rest % 0x80) | 0x80;
  into[at++] = rest;
  return at;
}

/** Whether the zigzag encoding, which doubles a value, is still exact as a number. */
function isShort(value: Long): value is number {
  return typeof value === "number" && Math.abs(value) < 2 ** 52;
}

function zigzagLong(value: Long): bigint {
  return value < 0 ? -2n * BigInt(value) - 1n : 2n * BigInt(value);
}

function varlongLength(value: Long): number {
  return isShort(value) ? varintLength(value) : Math.ceil(zigzagLong(value).toString(2).length / 7);
}

function writeVarlong(into: Buffer, start: number, value: Long): number {
  if (isShort(value)) return writeVarint(into, start, value);
  let at = start;
  let rest = zigzagLong(value);
  for (; rest >= 0x80n; rest >>= 7n) into[at++] = Number(rest & 0x7fn) | 0x80;
  into[at++] = Number(rest);
  return at;
}
