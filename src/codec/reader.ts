import { int32At, readInt64 } from "../lib/bytes/int64.ts";
import type { Long } from "../lib/bytes/long.ts";
import { decodeString } from "./short-strings.ts";
import { decodeUuid } from "./uuid-text.ts";

/**
 * The default limit on the items of one frame: millions of empty array elements take few bytes but much memory and time.
 * It is twice the state of a cluster with 200,000 partitions of five replicas each.
 */
const ITEMS_MAX = 4_400_000;

/** Kafka's limit on a string, in every message version. */
export const STRING_BYTES_MAX = 0x7fff;
/** No structure of Kafka's has more than a handful. */
export const TAGGED_FIELDS_MAX = 100;
/** The longest list in a request, and the longest one that describes a single item. */
export const LIST_MAX = 250_000;
export const SHORT_LIST_MAX = 1000;
/** A string of a request counts as an item for each so many bytes. */
const ITEM_BYTES = 256;
/**
 * V8 hashes a string of more than 16,383 characters by its length alone, so a map of such strings takes quadratic time.
 * A string that may reach that length as part of a key therefore counts as at least LONG_STRING_ITEMS, and a
 * request can hold no more than LONG_STRINGS_MAX of them.
 */
const LONG_STRING_BYTES = 16_000;
const LONG_STRING_ITEMS = 1000;
const LONG_STRINGS_MAX = 250;

/**
 * Reads primitives from a buffer. Errors are sticky: an out-of-range length, an unexpected null or an unsafe integer
 * sets `bad`, after which every read returns an empty value without advancing. Decode to the end, then check `bad`
 * once. Malformed input never throws.
 */
export class Reader {
  readonly buffer: Buffer;
  position: number;
  readonly end: number;
  bad = false;
  /** The limit that made the input `bad`, if any. */
  exceeded: "items" | "string" | "list" | "short list" | "tagged fields" | undefined = undefined;
  /** The array elements and tagged fields so far, and after `restartLimited` the long strings too. */
  items = 0;
  /**
   * How many items an array element counts as. The strings of the structures around it add to that, because keys, records
   * and responses repeat them for each element. The code that reads an array restores it after each element.
   */
  weight = 1;
  /** For reading in steps: the elements that are left of this one. */
  stepLeft = 0;
  #itemsMax = ITEMS_MAX;
  #isLimited = false;

  constructor(buffer: Buffer, start = 0, end = buffer.length) {
    this.buffer = buffer;
    this.position = start;
    this.end = end;
  }

  /** Starts again at `position`, with the limits of a request from an untrusted peer. */
  restartLimited(position: number, itemsMax: number): void {
    this.position = position;
    this.bad = false;
    this.exceeded = undefined;
    this.items = 0;
    this.weight = 1;
    this.#itemsMax = itemsMax;
    this.#isLimited = true;
  }

  get remaining(): number {
    return this.end - this.position;
  }

  /** Advances by `length` and returns the start position. Sets `bad` and returns -1 if too few bytes remain. */
  #take(length: number): number {
    const at = this.position;
    if (this.bad || length < 0 || length > this.end - at) {
      this.bad = true;
      return -1;
    }
    this.position = at + length;
    return at;
  }

  skip(length: number): void {
    this.#take(length);
  }

  /** Marks the input as malformed, for values that the caller rejects. */
  fail(): void {
    this.bad = true;
  }

  bool(): boolean {
    return this.int8() !== 0;
  }

  int8(): number {
    const at = this.#take(1);
    return at < 0 ? 0 : ((this.buffer[at] as number) << 24) >> 24;
  }

  int16(): number {
    return (this.uint16() << 16) >> 16;
  }

  uint16(): number {
    const at = this.#take(2);
    return at < 0 ? 0 : ((this.buffer[at] as number) << 8) | (this.buffer[at + 1] as number);
  }

  int32(): number {
    const at = this.#take(4);
    return at < 0 ? 0 : int32At(this.buffer, at);
  }

  uint32(): number {
    return this.int32() >>> 0;
  }

  /** Sets `bad` unless the value is a safe integer. */
  int64(): number {
    const value = this.timestamp();
    if (Number.isSafeInteger(value)) return value;
    this.bad = true;
    return 0;
  }

  timestamp(): number {
    const at = this.#take(8);
    return at < 0 ? 0 : readInt64(this.buffer, at);
  }

  long(): Long {
    const rounded = this.timestamp();
    return Number.isSafeInteger(rounded) ? rounded : this.buffer.readBigInt64BE(this.position - 8);
  }

  int64Exact(): bigint {
    const at = this.#take(8);
    return at < 0 ? 0n : this.buffer.readBigInt64BE(at);
  }

  float64(): number {
    const at = this.#take(8);
    return at < 0 ? 0 : this.buffer.readDoubleBE(at);
  }

  uuid(): string {
    const at = this.#take(16);
    return at < 0 ? "" : decodeUuid(this.buffer, at);
  }

  /** Unsigned LEB128 of at most 32 bits. */
  uvarint(): number {
    const first = this.int8();
    if (first >= 0) return first;
    let value = first & 0x7f;
    for (let shift = 7; shift < 35; shift += 7) {
      const byte = this.int8();
      value += (byte & 0x7f) * (1 << shift);
      if ((byte & 0x80) === 0) {
        if (value <= 0xffff_ffff) return value;
        break;
      }
    }
    this.bad = true;
    return 0;
  }

  string(length: number): string {
    const at = this.#take(length);
    if (at < 0) return "";
    return length >= ITEM_BYTES && this.#isLimited
      ? this.#longString(at, length)
      : decodeString(this.buffer, at, at + length);
  }

  #longString(at: number, length: number): string {
    const text = length > STRING_BYTES_MAX ? undefined : this.buffer.toString("utf8", at, at + length);
    // An invalid byte becomes a replacement character, which takes three when the string is stored or sent back.
    if (text === undefined || Buffer.byteLength(text) > STRING_BYTES_MAX) {
      this.#exceed("string");
      return "";
    }
    const items =
      length < LONG_STRING_BYTES
        ? Math.floor(length / ITEM_BYTES)
        : Math.max(LONG_STRING_ITEMS, this.#itemsMax / LONG_STRINGS_MAX);
    this.weight += items;
    this.stepLeft -= items;
    if ((this.items += items) > this.#itemsMax) this.#exceed("items");
    return text;
  }

  /** A view of the next `length` bytes: no copy, and it keeps the whole buffer alive. */
  bytes(length: number): Buffer {
    const at = this.#take(length);
    return at < 0 ? EMPTY : this.buffer.subarray(at, at + length);
  }

  /**
   * Validates an element count before the elements are allocated. Sets `bad` if the count exceeds the remaining bytes
   * (every element takes at least one), or if the total exceeds the limit.
   */
  count(count: number): number {
    if (this.bad || count < 0 || count > this.end - this.position) this.bad = true;
    else if ((this.items += count * this.weight) > this.#itemsMax) this.#exceed("items");
    else if (count > LIST_MAX && this.#isLimited) this.#exceed("list");
    return this.bad ? 0 : count;
  }

  shortCount(count: number): number {
    if (count > SHORT_LIST_MAX && count <= this.remaining && this.#isLimited) this.#exceed("short list");
    return this.count(count);
  }

  /** Reads the number of a structure's tagged fields. */
  taggedCount(): number {
    const count = this.uvarint();
    if (count > TAGGED_FIELDS_MAX && count <= this.remaining && this.#isLimited) this.#exceed("tagged fields");
    if (count > 0) this.stepLeft -= Math.min(count, TAGGED_FIELDS_MAX);
    return this.count(count);
  }

  #exceed(limit: Reader["exceeded"]): void {
    this.bad = true;
    this.exceeded = limit;
  }
}

const EMPTY = Buffer.alloc(0);
