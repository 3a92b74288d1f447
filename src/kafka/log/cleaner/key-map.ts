import type { RecordReader } from "../../records/record-reader.ts";
import { KeyHash } from "./key-hash.ts";

/** A hash and an offset. */
const SLOT_BYTES = 24;
const SLOT_WORDS = SLOT_BYTES / 4;
const SLOT_DOUBLES = SLOT_BYTES / 8;
/** As in Kafka, whatever log.cleaner.dedupe.buffer.size says. */
const BYTES_MAX = 2 ** 31 - 1;
const CLEAR_STEP_WORDS = 64 * 1024;

/** The key is buffer[keyAt, keyAt + keyLength). */
export type Keyed = Pick<RecordReader, "buffer" | "keyAt" | "keyLength">;

export interface KeyMapLimits {
  readonly bytesMax: number;
  readonly loadFactor: number;
  /** An upper bound for the number of keys, so that a small log needs only a small table. */
  readonly keysMax: number;
}

/**
 * Maps each key, identified by its hash, to its last offset. Uses open addressing in one table that never grows during
 * a pass, because rehashing would hold the event loop and exceed the memory limit. Source: kafka.log.SkimpyOffsetMap.
 */
export class KeyMap {
  readonly #hash: KeyHash;
  /** Two views of the table. A slot ends with its offset plus one, so that a slot of zeros is empty. */
  #words = new Int32Array(0);
  #doubles = new Float64Array(0);
  #slots = 0;
  #size = 0;
  #sizeMax = 0;
  #slotsMax = 1;

  constructor(secret: Buffer) {
    this.#hash = new KeyHash(secret);
  }

  get size(): number {
    return this.#size;
  }

  /** The fraction of the allowed memory that holds keys. */
  get utilization(): number {
    return this.#size / this.#slotsMax;
  }

  /** Empties the map, in steps between which the caller may pause. Reuses the table if its size allows. */
  *reset({ bytesMax, loadFactor, keysMax }: KeyMapLimits): Generator<void> {
    const slotsMax = Math.max(1, Math.floor(Math.min(bytesMax, BYTES_MAX) / SLOT_BYTES));
    // Probing is short in a table that is at most half full.
    const slots = Math.min(slotsMax, Math.ceil((keysMax + 1) / (loadFactor > 0 ? Math.min(loadFactor, 0.5) : 0.5)));
    const allocated = this.#words.length / SLOT_WORDS;
    if (slots > allocated || allocated > slotsMax) {
      const table = new ArrayBuffer(slots * SLOT_BYTES);
      this.#words = new Int32Array(table);
      this.#doubles = new Float64Array(table);
    } else {
      for (let at = 0; at < slots * SLOT_WORDS; at += CLEAR_STEP_WORDS) {
        this.#words.fill(0, at, at + CLEAR_STEP_WORDS);
        yield;
      }
    }
    this.#slots = slots;
    this.#slotsMax = slotsMax;
    this.#size = 0;
    // One slot always stays empty, so that probing terminates.
    this.#sizeMax = Math.min(Math.floor(slots * loadFactor), slots - 1);
  }

  /** Sets or replaces the key's offset. Returns false if the key is new and the map is full. */
  put(key: Keyed, offset: number): boolean {
    const slot = this.#slotOf(key);
    if (this.#offsetIn(slot) < 0) {
      if (this.#size >= this.#sizeMax) return false;
      this.#size++;
      const { words } = this.#hash;
      for (let word = 0; word < words.length; word++) this.#words[slot * SLOT_WORDS + word] = words[word] as number;
    }
    this.#doubles[slot * SLOT_DOUBLES + 2] = offset + 1;
    return true;
  }

  /** Returns -1 if the key is absent. */
  get(key: Keyed): number {
    return this.#offsetIn(this.#slotOf(key));
  }

  #offsetIn(slot: number): number {
    return (this.#doubles[slot * SLOT_DOUBLES + 2] as number) - 1;
  }

  /** The slot that holds the key, or the empty slot where it belongs. */
  #slotOf({ buffer, keyAt, keyLength }: Keyed): number {
    this.#hash.compute(buffer, keyAt, keyAt + keyLength);
    const hash = this.#hash.words;
    const words = this.#words;
    const slots = this.#slots;
    for (let slot = ((hash[0] as number) >>> 1) % slots; ; slot = slot + 1 === slots ? 0 : slot + 1) {
      const at = slot * SLOT_WORDS;
      if (words[at] === hash[0] && words[at + 1] === hash[1] && words[at + 2] === hash[2] && words[at + 3] === hash[3])
        return slot;
      if (this.#offsetIn(slot) < 0) return slot;
    }
  }
}
