/** A set of the integers from 0 up to a limit, which may exceed 2^32. */
export class BitSet {
  readonly #bytes: Uint8Array;
  #size = 0;

  constructor(limit: number) {
    this.#bytes = new Uint8Array(Math.ceil(limit / 8));
  }

  get size(): number {
    return this.#size;
  }

  has(value: number): boolean {
    return ((this.#bytes[Math.floor(value / 8)] as number) & (1 << (value & 7))) !== 0;
  }

  add(value: number): void {
    if (this.has(value)) return;
    this.#toggle(value);
    this.#size++;
  }

  /** Returns whether the set had the value. */
  delete(value: number): boolean {
    if (!this.has(value)) return false;
    this.#toggle(value);
    this.#size--;
    return true;
  }

  #toggle(value: number): void {
    const at = Math.floor(value / 8);
    this.#bytes[at] = (this.#bytes[at] as number) ^ (1 << (value & 7));
  }
}
