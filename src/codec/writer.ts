import { assert } from "../lib/assert.ts";
import { OperationalError } from "../lib/error.ts";
import type { Long } from "../lib/bytes/long.ts";
import { encodeUuid } from "./uuid-text.ts";

/** Buffers of at least this size are referenced instead of copied. */
const REFERENCE_BYTES_MIN = 1024;

/** A larger chunk is closed instead of being copied to a larger buffer. */
const CHUNK_BYTES = 1024 * 1024;

/** Small messages share a buffer of this size: each begins where the one before it has ended. */
const SLAB_BYTES = 16 * 1024;
/** Shorter ASCII is copied here, which is faster than a call into Node. */
const SHORT_TEXT_BYTES = 64;

const INT16_MAX = 0x7fff;

const EMPTY = Buffer.alloc(0);
const EMPTY_VIEW = viewOf(EMPTY);

/** The unused rest of the last slab, unless a writer has taken it. */
const spare = { buffer: EMPTY as Buffer, view: EMPTY_VIEW, position: 0 };

/** Stands for bytes that the sender of a message gets from elsewhere. */
export interface Deferred {
  readonly isDeferred: true;
  readonly length: number;
}

/**
 * Writes primitives into a growing buffer. Large byte strings are referenced, not copied, so the result is a list
 * of chunks for one gathered write.
 */
export class Writer {
  /** For writing in steps: the elements that are left of this one. */
  stepLeft = 0;
  #buffer: Buffer;
  /** Of #buffer. It stores an integer with one bounds check. */
  #view: DataView;
  #position = 0;
  /** Where the open chunk begins in #buffer. */
  #chunkStart = 0;
  #chunks: (Buffer | Deferred)[] = [];
  #hasDeferred = false;
  #closedBytes = 0;

  constructor(capacity?: number) {
    this.#buffer = capacity === undefined ? spare.buffer : Buffer.allocUnsafe(capacity);
    this.#view = capacity === undefined ? spare.view : viewOf(this.#buffer);
    if (capacity !== undefined) return;
    this.#position = this.#chunkStart = spare.position;
    spare.buffer = EMPTY;
    spare.view = EMPTY_VIEW;
    spare.position = 0;
  }

  /** Bytes written so far, referenced ones included. */
  get length(): number {
    return this.#closedBytes + this.#position - this.#chunkStart;
  }

  /** The chunks in order. The writer must not be used afterwards. */
  finish(): Buffer[] {
    assert(!this.#hasDeferred, "a message with deferred bytes has no buffers for them");
    return this.finishDeferred() as Buffer[];
  }

  /** Like `finish`, for a message that may have deferred bytes. A buffer precedes each of those. */
  finishDeferred(): (Buffer | Deferred)[] {
    this.#closeChunk();
    if (this.#buffer.length === SLAB_BYTES) {
      spare.buffer = this.#buffer;
      spare.view = this.#view;
      spare.position = this.#position;
    }
    this.#buffer = EMPTY;
    this.#view = EMPTY_VIEW;
    return this.#chunks;
  }

  /** Like `finish`, but returns a single buffer. */
  finishBuffer(): Buffer {
    const chunks = this.finish();
    return chunks.length === 1 && chunks[0] !== undefined ? chunks[0] : Buffer.concat(chunks);
  }

  /** Advances by `length` and returns the start position. */
  #reserve(length: number): number {
    const at = this.#position;
    if (at + length > this.#buffer.length) return this.#grow(length);
    this.#position = at + length;
    return at;
  }

  /** Moves the open chunk to a larger buffer. Closed chunks stay where they are. */
  #grow(length: number): number {
    if (this.#position - this.#chunkStart >= CHUNK_BYTES) this.#closeChunk();
    const open = this.#position - this.#chunkStart;
    const grown = Buffer.allocUnsafeSlow(Math.max(SLAB_BYTES, 2 * (open + length)));
    this.#buffer.copy(grown, 0, this.#chunkStart, this.#position);
    this.#buffer = grown;
    this.#view = viewOf(grown);
    this.#chunkStart = 0;
    this.#position = open + length;
    return open;
  }

  #closeChunk(): void {
    if (this.#position === this.#chunkStart) return;
    this.#chunks.push(this.#buffer.subarray(this.#chunkStart, this.#position));
    this.#closedBytes += this.#position - this.#chunkStart;
    this.#chunkStart = this.#position;
  }

  bool(value: boolean): void {
    this.int8(value ? 1 : 0);
  }

  int8(value: number): void {
    const at = this.#reserve(1);
    this.#buffer[at] = value;
  }

  int16(value: number): void {
    const at = this.#reserve(2);
    this.#view.setInt16(at, value);
  }

  /**
   * Throws ERR_TEXT_TOO_LONG if the length does not fit an int16. That can happen when a string received in a newer
   * message version is sent in an older one.
   */
  stringLength(length: number): void {
    if (length > INT16_MAX)
      throw new OperationalError(
        "ERR_TEXT_TOO_LONG",
        `string of ${length} bytes exceeds the limit of ${INT16_MAX} for this message version`,
      );
    this.int16(length);
  }

  uint16(value: number): void {
    this.int16(value);
  }

  int32(value: number): void {
    const at = this.#reserve(4);
    this.#view.setInt32(at, value);
  }

  uint32(value: number): void {
    this.int32(value);
  }

  int64(value: number): void {
    if (!Number.isSafeInteger(value)) assert(false, `${value} is not a safe integer`);
    this.timestamp(value);
  }

  /** Java's Long.MAX_VALUE decodes to 2^63 as a number, so 2^63 is written back as Long.MAX_VALUE. */
  timestamp(value: number): void {
    const at = this.#reserve(8);
    const view = this.#view;
    if ((value | 0) === value) {
      view.setInt32(at, value >> 31);
      view.setInt32(at + 4, value);
      return;
    }
    const isMax = value >= 2 ** 63;
    view.setInt32(at, isMax ? 0x7fff_ffff : Math.floor(value / 0x1_0000_0000));
    view.setInt32(at + 4, isMax ? -1 : Math.floor(value));
  }

  long(value: Long): void {
    if (typeof value === "bigint") this.int64Exact(value);
    else this.timestamp(value);
  }

  int64Exact(value: bigint): void {
    const at = this.#reserve(8);
    this.#buffer.writeBigInt64BE(BigInt.asIntN(64, value), at);
  }

  float64(value: number): void {
    const at = this.#reserve(8);
    this.#buffer.writeDoubleBE(value, at);
  }

  uuid(value: string): void {
    const at = this.#reserve(16);
    encodeUuid(value, this.#buffer, at);
  }

  uvarint(value: number): void {
    let rest = value;
    while (rest > 0x7f) {
      this.int8((rest & 0x7f) | 0x80);
      rest = Math.floor(rest / 128);
    }
    this.int8(rest);
  }

  /** Writes UTF-8 bytes without a length prefix. `byteLength` must be `Buffer.byteLength(value)`. */
  utf8(value: string, byteLength: number): void {
    const at = this.#reserve(byteLength);
    this.stepLeft -= byteLength >> 8;
    const buffer = this.#buffer;
    if (byteLength !== value.length || byteLength > SHORT_TEXT_BYTES) buffer.write(value, at, byteLength, "utf8");
    else for (let index = 0; index < byteLength; index++) buffer[at + index] = value.charCodeAt(index);
  }

  bytes(value: Buffer): void {
    if (value.length >= REFERENCE_BYTES_MIN) {
      this.#closeChunk();
      this.#chunks.push(value);
      this.#closedBytes += value.length;
      return;
    }
    const at = this.#reserve(value.length);
    this.#buffer.set(value, at);
  }

  records(value: Buffer | Deferred): void {
    if (Buffer.isBuffer(value)) return this.bytes(value);
    this.#closeChunk();
    this.#chunks.push(value);
    this.#closedBytes += value.length;
    this.#hasDeferred = true;
  }

  /** Overwrites four bytes of the first chunk. Used for a frame's length, which is known only at the end. */
  static patchInt32(chunks: readonly (Buffer | Deferred)[], at: number, value: number): void {
    const first = chunks[0];
    assert(Buffer.isBuffer(first) && first.length >= at + 4, "the patched field must be in the first chunk");
    first.writeInt32BE(value, at);
  }
}

function viewOf(buffer: Buffer): DataView {
  return new DataView(buffer.buffer, buffer.byteOffset, buffer.length);
}
