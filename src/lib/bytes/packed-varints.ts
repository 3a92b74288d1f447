/** Unsigned varints in a Latin-1 string, for state that stays in memory. A small Buffer would keep a whole slab alive. */

const VARINT_BASE = 0x80;

export class VarintReader {
  readonly #packed: string;
  #position = 0;

  constructor(packed: string) {
    this.#packed = packed;
  }

  get hasMore(): boolean {
    return this.#position < this.#packed.length;
  }

  read(): number {
    let value = 0;
    for (let scale = 1; this.hasMore; scale *= VARINT_BASE) {
      const byte = this.#packed.charCodeAt(this.#position++);
      value += (byte % VARINT_BASE) * scale;
      if (byte < VARINT_BASE) break;
    }
    return value;
  }
}

/** The codec's varints have 32 bits, and a gap in a compacted log can be wider. */
export function pushVarint(bytes: number[], value: number): void {
  let rest = value;
  for (; rest >= VARINT_BASE; rest = Math.floor(rest / VARINT_BASE)) bytes.push(VARINT_BASE + (rest % VARINT_BASE));
  bytes.push(rest);
}

export function packBytes(bytes: readonly number[]): string {
  return bytes.length === 0 ? "" : Buffer.from(bytes).toString("latin1");
}
