import type { BlockCache } from "./block-cache.ts";

const BLOCK_SLOTS = 128;
/** A slot has a position and a base offset. */
const SLOT_NUMBERS = 2;
const BLOCK_NUMBERS = BLOCK_SLOTS * SLOT_NUMBERS;
const NUMBER_BYTES = 4;

/**
 * The relative base offsets of the batches that this process has indexed, which no file has. Each saves a fetch the read
 * of a batch header. The newest are always in memory, and older ones for as long as the cache keeps them.
 */
export class BatchBases {
  readonly #cache: BlockCache | undefined;
  #owner: number;
  /** Those of the slots just before `#count`. */
  readonly #newest: number[] = [];
  #count: number;

  constructor(count: number, cache: BlockCache | undefined) {
    this.#count = count;
    this.#cache = cache;
    this.#owner = cache?.newOwner() ?? 0;
  }

  get memoryBytes(): number {
    return this.#newest.length * Float64Array.BYTES_PER_ELEMENT;
  }

  /** Call for each new entry of the index. */
  append(position: number, base: number | undefined): void {
    const newest = this.#newest;
    if (newest.length === 2 * BLOCK_NUMBERS) newest.splice(0, BLOCK_NUMBERS);
    if (base === undefined) newest.length = 0;
    else newest.push(position, base);
    this.#count++;
    const hasFilledBlock = this.#count % BLOCK_SLOTS === 0 && newest.length >= BLOCK_NUMBERS;
    if (!hasFilledBlock) return;
    const block = Buffer.alloc(BLOCK_NUMBERS * NUMBER_BYTES);
    for (const [at, one] of newest.slice(-BLOCK_NUMBERS).entries()) block.writeInt32BE(one, at * NUMBER_BYTES);
    this.#cache?.add(this.#owner, this.#count / BLOCK_SLOTS - 1, block);
  }

  /** Undefined if it is unknown, or if the batch is not at `position`, which may come from a damaged file. */
  at(slot: number, position: number): number | undefined {
    const index = this.#newest.length - (this.#count - slot) * SLOT_NUMBERS;
    if (index >= 0) return this.#newest[index] === position ? this.#newest[index + 1] : undefined;
    const block = this.#cache?.get(this.#owner, Math.floor(slot / BLOCK_SLOTS));
    const at = (slot % BLOCK_SLOTS) * SLOT_NUMBERS * NUMBER_BYTES;
    return block?.readInt32BE(at) === position ? block.readInt32BE(at + NUMBER_BYTES) : undefined;
  }

  truncate(count: number): void {
    this.#newest.length = Math.max(0, this.#newest.length - (this.#count - count) * SLOT_NUMBERS);
    this.#count = count;
    this.#owner = this.#cache?.newOwner() ?? 0;
  }
}
