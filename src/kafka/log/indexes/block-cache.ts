/** Estimated cost of a buffer's objects and its key. */
const OWN_WEIGHT_BYTES = 256;

/** An LRU cache of the index blocks of all logs. A block never changes, so those of a deleted file just age out. */
export class BlockCache {
  readonly #bytesMax: number;
  /** Least recently used first. */
  readonly #blocks = new Map<string, Buffer>();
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
    const key = `${owner}:${block}`;
    const bytes = this.#blocks.get(key);
    if (bytes === undefined) return undefined;
    this.#blocks.delete(key);
    this.#blocks.set(key, bytes);
    return bytes;
  }

  add(owner: number, block: number, bytes: Buffer): void {
    const key = `${owner}:${block}`;
    if (this.#blocks.has(key)) return;
    this.#blocks.set(key, bytes);
    this.#bytes += bytes.length + OWN_WEIGHT_BYTES;
    for (const [oldest, { length }] of this.#blocks) {
      if (this.#bytes <= this.#bytesMax) return;
      this.#blocks.delete(oldest);
      this.#bytes -= length + OWN_WEIGHT_BYTES;
    }
  }
}
