import { addLongs, toLong, type Long } from "../../lib/bytes/long.ts";
import {
  BATCH_HEADER_BYTES,
  addToSequence,
  batchBaseOffset,
  batchBaseSequence,
  batchFirstTimestamp,
  batchMaxTimestamp,
  batchRecordCount,
  batchTimestampType,
  NO_SEQUENCE,
} from "./batch.ts";

/**
 * Iterates over the records of v2 batches. A cursor is reusable and allocates no object per record.
 * A record: varint body length · int8 attributes · varlong timestamp delta · varint offset delta · varint key length
 * (-1 null) and key · varint value length (-1 null) and value · varint header count · headers, each a varint length
 * and key, a varint length (-1 null) and value. All varints are zigzag. Source: DefaultRecord.readFrom.
 */
export class RecordCursor {
  buffer: Buffer = EMPTY;
  timestampDelta: Long = 0;
  offsetDelta = 0;
  keyAt = 0;
  /** -1: null. */
  keyLength = 0;
  valueAt = 0;
  /** -1: null. */
  valueLength = 0;
  headerCount = 0;
  /** Position of the first header in `buffer`. */
  headersAt = 0;
  /** Position of the record's length prefix in `buffer`. */
  recordAt = 0;
  /** Why iteration failed; undefined if it has not. */
  problem: string | undefined;

  #position = 0;
  #end = 0;
  #remaining = 0;
  #baseOffset = 0;
  #baseTimestamp: Long = 0;
  #baseSequence = 0;
  #appendTime: Long | undefined;
  readonly #lastHeaderKeys: string[] = [];

  /** Positions the cursor before the first record of the uncompressed v2 batch of `size` bytes. */
  open(batch: Buffer, at: number, size: number): void {
    this.openSection(batch, at, batch, at + BATCH_HEADER_BYTES, at + size);
  }

  /** Like `open`, but reads the records from the decompressed section[start, end). */
  openSection(batch: Buffer, at: number, section: Buffer, start: number, end: number): void {
    this.buffer = section;
    this.problem = undefined;
    this.#position = start;
    this.#end = end;
    this.#remaining = batchRecordCount(batch, at);
    this.#baseOffset = batchBaseOffset(batch, at);
    this.#baseTimestamp = batchFirstTimestamp(batch, at);
    this.#baseSequence = batchBaseSequence(batch, at);
    this.#appendTime = batchTimestampType(batch, at) === "LogAppendTime" ? batchMaxTimestamp(batch, at) : undefined;
  }

  /** Moves to the next record. Returns false at the end, or on an error, which sets `problem`. */
  next(): boolean {
    if (this.#remaining <= 0) {
      if (this.problem === undefined && this.#position !== this.#end)
        this.problem = "there are trailing bytes after the last record";
      return false;
    }
    this.#remaining--;
    this.recordAt = this.#position;
    return this.#nextShort() || this.#nextAny();
  }

  /** Fast path for records with short varints and no headers. For any other, returns false without advancing. */
  #nextShort(): boolean {
    const { buffer } = this;
    let at = this.#position;
    const rawLength = rawVarint(buffer, at);
    at += sizeOf(rawLength);
    const bodyEnd = at + valueOf(rawLength);
    if (bodyEnd > this.#end) return false;
    const rawTimestamp = rawVarint(buffer, at + 1);
    at += 1 + sizeOf(rawTimestamp);
    const rawOffset = rawVarint(buffer, at);
    at += sizeOf(rawOffset);
    const rawKeyLength = rawVarint(buffer, at);
    const keyLength = valueOf(rawKeyLength);
    const keyAt = (at += sizeOf(rawKeyLength));
    if (keyLength > 0) at += keyLength;
    const rawValueLength = rawVarint(buffer, at);
    const valueLength = valueOf(rawValueLength);
    const valueAt = (at += sizeOf(rawValueLength));
    if (valueLength > 0) at += valueLength;
    const hasLongVarint = (rawLength | rawTimestamp | rawOffset | rawKeyLength | rawValueLength) >= HAS_THIRD_BYTE;
    if (hasLongVarint || at !== bodyEnd - 1 || buffer[at] !== 0) return false;
    this.timestampDelta = valueOf(rawTimestamp);
    this.offsetDelta = valueOf(rawOffset);
    this.keyLength = keyLength;
    this.keyAt = keyAt;
    this.valueLength = valueLength;
    this.valueAt = valueAt;
    this.headerCount = 0;
    this.headersAt = bodyEnd;
    this.#position = bodyEnd;
    return true;
  }

  #nextAny(): boolean {
    const length = this.#varint();
    const bodyAt = this.#position;
    if (length < BODY_BYTES_MIN || length > this.#end - bodyAt) return this.#fail("a record has an invalid length");
    this.#position++;
    this.timestampDelta = this.#varlong();
    this.offsetDelta = this.#varint();
    this.keyLength = this.#varint();
    this.keyAt = this.#skip(this.keyLength);
    this.valueLength = this.#varint();
    this.valueAt = this.#skip(this.valueLength);
    this.headerCount = this.#varint();
    this.headersAt = this.#position;
    this.#skipHeaders();
    if (this.problem !== undefined) return this.#fail(this.problem);
    if (this.#position !== bodyAt + length) return this.#fail("a record's fields do not match its length");
    return true;
  }

  /** The position after the current record. */
  get recordEnd(): number {
    return this.#position;
  }

  get offset(): number {
    return this.#baseOffset + this.offsetDelta;
  }

  /** LogAppendTime batches give every record the time of the append. */
  get timestamp(): Long {
    return this.#appendTime ?? addLongs(this.#baseTimestamp, this.timestampDelta);
  }

  /** -1 where the batch has none. */
  get sequence(): number {
    return this.#baseSequence < 0 ? NO_SEQUENCE : addToSequence(this.#baseSequence, this.offsetDelta);
  }

  #skipHeaders(): void {
    if (this.headerCount < 0) this.problem = `a record has ${this.headerCount} headers`;
    for (let header = 0; header < this.headerCount && this.problem === undefined; header++) {
      const keyLength = this.#varint();
      if (keyLength < 0) this.problem = "a record's header has no key";
      this.#skip(keyLength);
      this.#skip(this.#varint());
    }
  }

  /** Null, or a view of the key's bytes. */
  key(): Buffer | null {
    return this.keyLength < 0 ? null : this.buffer.subarray(this.keyAt, this.keyAt + this.keyLength);
  }

  value(): Buffer | null {
    return this.valueLength < 0 ? null : this.buffer.subarray(this.valueAt, this.valueAt + this.valueLength);
  }

  /** The headers' keys and values, the latter as views. */
  headers(isWanted?: (key: string) => boolean): { readonly key: string; readonly value: Buffer | null }[] {
    const recordEnd = this.#position;
    this.#position = this.headersAt;
    const headers = [];
    for (let index = 0; index < this.headerCount; index++) {
      const key = this.#headerKey(index);
      if (isWanted?.(key) === false) this.#skip(this.#varint());
      else headers.push({ key, value: this.#bytes() });
    }
    this.#position = recordEnd;
    return headers;
  }

  /** Most records repeat the keys of the one before, and comparing costs much less than decoding. */
  #headerKey(index: number): string {
    const length = this.#varint();
    const at = this.#skip(length);
    const last = this.#lastHeaderKeys[index];
    if (last?.length === length && hasAsciiAt(this.buffer, at, last)) return last;
    return (this.#lastHeaderKeys[index] = this.buffer.toString("utf8", at, at + length));
  }

  /** Reads a length-prefixed field of a record that is already validated. */
  #bytes(): Buffer | null {
    const length = this.#varint();
    const at = this.#skip(length);
    return length < 0 ? null : this.buffer.subarray(at, at + length);
  }

  #fail(problem: string): false {
    this.problem = problem;
    this.#remaining = 0;
    return false;
  }

  /** Returns the position before the skip. */
  #skip(length: number): number {
    const at = this.#position;
    if (length > this.#end - at) this.problem = "a record is longer than its batch";
    else if (length > 0) this.#position = at + length;
    return at;
  }

  #byte(): number {
    if (this.#position < this.#end) return this.buffer[this.#position++] as number;
    this.problem = "a record is longer than its batch";
    return 0;
  }

  #varint(): number {
    let byte = this.#byte();
    let value = byte & 0x7f;
    for (let shift = 7; (byte & 0x80) !== 0; shift += 7) {
      if (shift > 28) {
        this.problem = "a varint is longer than five bytes";
        return 0;
      }
      byte = this.#byte();
      value |= (byte & 0x7f) << shift;
    }
    return (value >>> 1) ^ -(value & 1);
  }

  #varlong(): Long {
    const start = this.#position;
    let byte = this.#byte();
    if ((byte & 0x80) === 0) return (byte >>> 1) ^ -(byte & 1);
    const sign = byte & 1;
    let value = byte & 0x7f;
    for (let shift = 7; (byte & 0x80) !== 0; shift += 7) {
      if (shift > 63) {
        this.problem = "a varlong is longer than ten bytes";
        return 0;
      }
      byte = this.#byte();
      value += (byte & 0x7f) * 2 ** shift;
    }
    if (!Number.isSafeInteger(value)) return longVarint(this.buffer, start, this.#position);
    return sign === 0 ? value / 2 : -(value + 1) / 2;
  }
}

function hasAsciiAt(buffer: Buffer, at: number, text: string): boolean {
  for (let index = 0; index < text.length; index++) {
    const code = text.charCodeAt(index);
    if (code >= 0x80 || code !== buffer[at + index]) return false;
  }
  return true;
}

/** Decodes the varint in buffer[start, end) without rounding. */
function longVarint(buffer: Buffer, start: number, end: number): Long {
  let value = 0n;
  for (let at = end - 1; at >= start; at--) value = (value << 7n) | BigInt((buffer[at] as number) & 0x7f);
  return toLong((BigInt.asUintN(64, value) >> 1n) ^ -(value & 1n));
}

const EMPTY = Buffer.alloc(0);
/** Attributes and five varints. */
const BODY_BYTES_MIN = 6;
/** The continuation bit of a raw varint's second byte. */
const HAS_THIRD_BYTE = 0x8000;

/** The first one or two bytes of a varint, in little-endian order. The result is arbitrary beyond the end of the buffer. */
function rawVarint(buffer: Buffer, at: number): number {
  const low = buffer[at] as number;
  return low < 0x80 ? low : low | ((buffer[at + 1] as number) << 8);
}

function sizeOf(raw: number): number {
  return raw < 0x80 ? 1 : 2;
}

function valueOf(raw: number): number {
  return (((raw & 0x7f) >> 1) | ((raw >> 8) << 6)) ^ -(raw & 1);
}
