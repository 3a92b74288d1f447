/** Estimated cost of a buffer's objects and its key. */
const OWN_WEIGHT_BYTES = 256;
/** More blocks than the index of the largest segment has. */
const BLOCKS_PER_OWNER = 2 ** 21;

interface Cached {
  readonly bytes: Buffer;
  wasUsed: boolean;
}

/**
 * Caches the index blocks of all logs. The oldest is evicted, but gets a second chance if it has been used. A block never
 * changes, so those of a deleted file just age out.
 */
export class BlockCache {
  readonly #bytesMax: number;
  /** Oldest first. */
  readonly #blocks = new Map<number, Cached>();
  #bytes = 0;
  #owners = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** An id under which nothing is cached yet. */
  newOwner(): number {
    return ++this.#owners;
  }

  get(owner: number, block: number): Buffer | undefined {
    const cached = this.#blocks.get(keyOf(owner, block));
    if (cached !== undefined) cached.wasUsed = true;
    return cached?.bytes;
  }

  add(owner: number, block: number, bytes: Buffer): void {
    const key = keyOf(owner, block);
    if (this.#blocks.has(key)) return;
    this.#blocks.set(key, { bytes, wasUsed: false });
    this.#bytes += bytes.length + OWN_WEIGHT_BYTES;
    for (const [oldest, cached] of this.#blocks) {
      if (this.#bytes <= this.#bytesMax) return;
      this.#blocks.delete(oldest);
      if (cached.wasUsed) this.#blocks.set(oldest, { bytes: cached.bytes, wasUsed: false });
      else this.#bytes -= cached.bytes.length + OWN_WEIGHT_BYTES;
    }
  }
}

function keyOf(owner: number, block: number): number {
  return owner * BLOCKS_PER_OWNER + block;
}
