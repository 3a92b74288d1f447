export const HASH_WORDS = 4;
/** The initial state, and a mask each for a full and a padded last block. */
export const SECRET_BYTES = 48;

const BLOCK_BYTES = 16;
const ROUNDS = 12;

/**
 * A keyed 128-bit hash of record keys: Chaskey-12 (ISO/IEC 29192-6) with independent subkeys. Keys with equal hashes
 * count as one, so the hash is keyed: without the secret nobody can construct a key that erases another key's records.
 * It is not taken from node:crypto, because one call there costs as much as all other work on ten small records.
 */
export class KeyHash {
  /** The hash of the last key. */
  readonly words = new Int32Array(HASH_WORDS);
  readonly #secret: Int32Array;

  constructor(secret: Buffer) {
    this.#secret = Int32Array.from({ length: SECRET_BYTES / 4 }, (_, word) => secret.readInt32LE(4 * word));
  }

  /** Hashes bytes[start, end) into `words`. */
  compute(bytes: Buffer, start: number, end: number): void {
    const secret = this.#secret;
    const mask = end > start && (end - start) % BLOCK_BYTES === 0 ? 4 : 8;
    let a = secret[0] as number;
    let b = secret[1] as number;
    let c = secret[2] as number;
    let d = secret[3] as number;
    let at = start;
    do {
      a ^= wordAt(bytes, at, end);
      b ^= wordAt(bytes, at + 4, end);
      c ^= wordAt(bytes, at + 8, end);
      d ^= wordAt(bytes, at + 12, end);
      at += BLOCK_BYTES;
      if (at >= end) {
        a ^= secret[mask] as number;
        b ^= secret[mask + 1] as number;
        c ^= secret[mask + 2] as number;
        d ^= secret[mask + 3] as number;
      }
      for (let round = 0; round < ROUNDS; round++) {
        a = (a + b) | 0;
        b = rotate(b, 5) ^ a;
        c = (c + d) | 0;
        d = rotate(d, 8) ^ c;
        a = (rotate(a, 16) + d) | 0;
        d = rotate(d, 13) ^ a;
        c = (c + b) | 0;
        b = rotate(b, 7) ^ c;
        c = rotate(c, 16);
      }
    } while (at < end);
    const { words } = this;
    words[0] = a ^ (secret[mask] as number);
    words[1] = b ^ (secret[mask + 1] as number);
    words[2] = c ^ (secret[mask + 2] as number);
    words[3] = d ^ (secret[mask + 3] as number);
  }
}

function rotate(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}

/** Little-endian. The key is padded with a byte of 1 at `end`, and then zeros. */
function wordAt(bytes: Buffer, at: number, end: number): number {
  if (at + 4 <= end) {
    return (
      (bytes[at] as number) |
      ((bytes[at + 1] as number) << 8) |
      ((bytes[at + 2] as number) << 16) |
      ((bytes[at + 3] as number) << 24)
    );
  }
  if (at > end) return 0;
  let word = 1;
  for (let byte = end - 1; byte >= at; byte--) word = (word << 8) | (bytes[byte] as number);
  return word;
}
