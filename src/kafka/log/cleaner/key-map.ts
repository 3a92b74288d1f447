import type { RecordReader } from "../../records/record-reader.ts";
import { HASH_WORDS, KeyHash } from "./key-hash.ts";

/** A hash and an offset. */
const SLOT_BYTES = 24;
const SLOT_WORDS = SLOT_BYTES / 4;
const SLOT_DOUBLES = SLOT_BYTES / 8;
/** As in Kafka, whatever log.cleaner.dedupe.buffer.size says. */
const BYTES_MAX = 2 ** 31 - 1;
const CLEAR_STEP_WORDS = 64 * 1024;
/** Probing gets long above this load, so a table is larger than the load factor requires if memory allows. */
const PREFERRED_LOAD = 0.75;
/** One byte in this many goes to the bit set, in whole pages. */
const BITS_SHARE = 64;
const BITS_PAGE_BYTES = 1024;
/** Up to this load, a fuller table makes up for the bit set's memory, so that a pass takes as many keys as Kafka's. */
const MADE_UP_LOAD_MAX = 0.95;

/** Keys are inserted in groups of this size, so that the processor fetches their slots from memory in parallel. */
const GROUP_KEYS = 32;

/** The key is buffer[keyAt, keyAt + keyLength). */
export type Keyed = Pick<RecordReader, "buffer" | "keyAt" | "keyLength">;

export interface KeyMapLimits {
  readonly bytesMax: number;
  readonly loadFactor: number;
  /** The offsets that may be put. A short range needs only a small table. */
  readonly firstOffset: number;
  readonly endOffset: number;
}

/**
 * Maps each key, identified by its hash, to its last offset. Uses open addressing in one table that never grows during
 * a pass, because rehashing would hold the event loop and exceed the memory limit. A bit set marks the offsets that
 * are in the table, so that a batch can be filtered without decompressing it and hashing its keys again.
 * Source: kafka.log.SkimpyOffsetMap.
 */
export class KeyMap {
  readonly #hash: KeyHash;
  /** Two views of the table. A slot ends with its offset plus one, so that a slot of zeros is empty. */
  #words = new Int32Array(0);
  #doubles = new Float64Array(0);
  #bits = new Uint8Array(0);
  /** The keys that were put but are not in the table yet. There is room for all of them. */
  readonly #groupHashes = new Int32Array(GROUP_KEYS * HASH_WORDS);
  readonly #groupOffsets = new Float64Array(GROUP_KEYS);
  /** Never read: storing the loaded words keeps the compiler from removing the loads. */
  readonly #prefetched = new Int32Array(GROUP_KEYS);
  #groupSize = 0;
  #firstOffset = 0;
  #slots = 0;
  #size = 0;
  #sizeMax = 0;
  #slotsMax = 1;

  constructor(secret: Buffer) {
    this.#hash = new KeyHash(secret);
  }

  get size(): number {
    this.#insertGroup();
    return this.#size;
  }

  /** The fraction of the allowed memory that holds keys. */
  get utilization(): number {
    return this.size / this.#slotsMax;
  }

  /** Empties the map, in steps between which the caller may pause. Reuses the table if its size allows. */
  *reset({ bytesMax, loadFactor, firstOffset, endOffset }: KeyMapLimits): Generator<void> {
    const bytes = Math.min(bytesMax, BYTES_MAX);
    const bitsBytesMax = Math.max(0, Math.floor(bytes / BITS_SHARE / BITS_PAGE_BYTES)) * BITS_PAGE_BYTES;
    const slotsMax = Math.max(1, Math.floor((bytes - bitsBytesMax) / SLOT_BYTES));
    const load = loadFactor > 0 ? Math.min(loadFactor, PREFERRED_LOAD) : PREFERRED_LOAD;
    const slots = Math.min(slotsMax, Math.ceil((endOffset - firstOffset + 1) / load));
    this.#bits = new Uint8Array(Math.min(bitsBytesMax, Math.ceil((endOffset - firstOffset) / 8)));
    this.#firstOffset = firstOffset;
    const allocated = this.#words.length / SLOT_WORDS;
    if (slots > allocated || allocated > slotsMax) {
      const table = new ArrayBuffer(slots * SLOT_BYTES);
      this.#words = new Int32Array(table);
      this.#doubles = new Float64Array(table);
    }
    // A new table is filled too: a page that is first read and then written takes two page faults.
    for (let at = 0; at < slots * SLOT_WORDS; at += CLEAR_STEP_WORDS) {
      this.#words.fill(0, at, at + CLEAR_STEP_WORDS);
      yield;
    }
    this.#groupSize = 0;
    this.#slots = slots;
    this.#slotsMax = Math.max(1, Math.floor(bytes / SLOT_BYTES));
    this.#size = 0;
    const madeUpSize = Math.min(this.#slotsMax * loadFactor, slots * MADE_UP_LOAD_MAX);
    // One slot always stays empty, so that probing terminates.
    this.#sizeMax = Math.min(Math.floor(Math.max(slots * loadFactor, madeUpSize)), slots - 1);
  }

  /** Sets or replaces the key's offset. Returns false if the key is new and the map is full. */
  put({ buffer, keyAt, keyLength }: Keyed, offset: number): boolean {
    this.#hash.compute(buffer, keyAt, keyAt + keyLength);
    const { words } = this.#hash;
    if (this.#groupSize === GROUP_KEYS) this.#insertGroup();
    if (this.#size + this.#groupSize >= this.#sizeMax) {
      this.#insertGroup();
      return this.#insert(words, 0, offset);
    }
    const at = this.#groupSize * HASH_WORDS;
    for (let word = 0; word < HASH_WORDS; word++) this.#groupHashes[at + word] = words[word] as number;
    this.#groupOffsets[this.#groupSize++] = offset;
    return true;
  }

  #insertGroup(): void {
    const hashes = this.#groupHashes;
    const count = this.#groupSize;
    for (let key = 0; key < count; key++)
      this.#prefetched[key] = this.#words[this.#homeOf(hashes, key * HASH_WORDS) * SLOT_WORDS + HASH_WORDS] as number;
    for (let key = 0; key < count; key++) this.#insert(hashes, key * HASH_WORDS, this.#groupOffsets[key] as number);
    this.#groupSize = 0;
  }

  #insert(hashes: Int32Array, at: number, offset: number): boolean {
    const slot = this.#slotOf(hashes, at);
    const previous = this.#offsetIn(slot);
    if (previous >= 0) this.#toggle(previous);
    else {
      if (this.#size >= this.#sizeMax) return false;
      this.#size++;
      for (let word = 0; word < HASH_WORDS; word++) this.#words[slot * SLOT_WORDS + word] = hashes[at + word] as number;
    }
    this.#doubles[slot * SLOT_DOUBLES + 2] = offset + 1;
    this.#toggle(offset);
    return true;
  }

  #toggle(offset: number): void {
    const bit = offset - this.#firstOffset;
    if (bit < 8 * this.#bits.length) this.#bits[bit >>> 3] = (this.#bits[bit >>> 3] as number) ^ (1 << (bit & 7));
  }

  /**
   * Sets flags[i] to 1 if `from + i` is the last offset of a key and to 0 if not, and returns the number of ones.
   * Returns undefined if the bit set does not cover these offsets. Valid only if no offset was put twice.
   */
  flagLastOffsets(from: number, flags: Uint8Array): number | undefined {
    this.#insertGroup();
    const first = from - this.#firstOffset;
    if (first < 0 || first + flags.length > 8 * this.#bits.length) return undefined;
    let ones = 0;
    for (let index = 0, bit = first; index < flags.length; index++, bit++)
      ones += flags[index] = ((this.#bits[bit >>> 3] as number) >> (bit & 7)) & 1;
    return ones;
  }

  /** Returns -1 if the key is absent. */
  get({ buffer, keyAt, keyLength }: Keyed): number {
    this.#insertGroup();
    this.#hash.compute(buffer, keyAt, keyAt + keyLength);
    return this.#offsetIn(this.#slotOf(this.#hash.words, 0));
  }

  #offsetIn(slot: number): number {
    return (this.#doubles[slot * SLOT_DOUBLES + 2] as number) - 1;
  }

  #homeOf(hashes: Int32Array, at: number): number {
    return ((hashes[at] as number) >>> 1) % this.#slots;
  }

  /** The slot that holds the hash in hashes[at…], or the empty slot where it belongs. */
  #slotOf(hashes: Int32Array, at: number): number {
    const words = this.#words;
    for (let slot = this.#homeOf(hashes, at); ; slot = slot + 1 === this.#slots ? 0 : slot + 1) {
      const place = slot * SLOT_WORDS;
      const matches =
        words[place] === hashes[at] &&
        words[place + 1] === hashes[at + 1] &&
        words[place + 2] === hashes[at + 2] &&
        words[place + 3] === hashes[at + 3];
      if (matches || this.#offsetIn(slot) < 0) return slot;
    }
  }
}
