import { createHash } from "node:crypto";
import { crc32c } from "../../kafka/records/crc.ts";

/** A longer key is kept as its SHA-256 hash, which is longer than this and so equals no short key. */
const KEY_BYTES_MAX = 31;
const HASHES = 2 ** 32;

/** The keys whose CRC-32C leaves this remainder. */
export interface KeyShare {
  readonly modulus: number;
  readonly remainder: number;
}

export const ALL_KEYS: KeyShare = { modulus: 1, remainder: 0 };

/** A record, with the brokers that have it and those that lack it. */
export interface Sighting {
  readonly offset: number;
  readonly having: readonly number[];
  readonly lacking: readonly number[];
}

interface KeyState {
  readonly hash: number;
  /** The brokers on which the key's latest record is not a tombstone. */
  readonly withValue: readonly number[];
  /** Set if the key's latest record is missing where that changes the key's value. */
  readonly missing: Sighting | undefined;
}

/**
 * Follows the keys of a compacted partition, to tell a record that compaction has removed from a lost one. With more
 * than `keysMax` keys it gives up half of its share, which is left in `rest` for another reading.
 */
export class LatestRecords {
  readonly rest: KeyShare[] = [];
  /** The brokers that have a value which a record so far supersedes. Their cleaners have not got this far. */
  readonly uncompacted = new Set<number>();
  readonly #only: ReadonlySet<number> | undefined;
  readonly #keys = new Map<string, KeyState>();
  readonly #keysMax: number;
  #share: KeyShare;

  /** `only` has the CRC-32C of the keys to follow. */
  constructor(share: KeyShare, keysMax: number, only?: ReadonlySet<number>) {
    this.#only = only;
    this.#share = share;
    this.#keysMax = keysMax;
  }

  get missing(): Sighting[] {
    return [...this.#keys.values()].flatMap(({ missing }) => missing ?? []);
  }

  /** Called for each committed record, in the order of offsets. */
  add(key: Buffer, isTombstone: boolean, { offset, having, lacking }: Sighting): void {
    const hash = crc32c(key);
    if (hash % this.#share.modulus !== this.#share.remainder || this.#only?.has(hash) === false) return;
    const name = nameOf(key);
    const earlier = this.#keys.get(name)?.withValue ?? [];
    for (const broker of earlier) this.uncompacted.add(broker);
    const stale = earlier.filter((broker) => !having.includes(broker));
    // Tombstones expire, but never before the values that they delete.
    const wrong = isTombstone ? lacking.filter((broker) => stale.includes(broker)) : lacking;
    const withValue = isTombstone ? stale : stale.length === 0 ? having : [...having, ...stale];
    const missing = wrong.length === 0 ? undefined : { offset, having, lacking: wrong };
    if (withValue.length === 0) this.#keys.delete(name);
    else this.#keys.set(name, { hash, withValue, missing });
    while (this.#keys.size > this.#keysMax && this.#share.modulus < HASHES) this.#halve();
  }

  /** Called for a committed record whose absence is not judged. */
  supersede(key: Buffer): void {
    this.#keys.delete(nameOf(key));
  }

  #halve(): void {
    const { modulus, remainder } = this.#share;
    this.#share = { modulus: 2 * modulus, remainder };
    this.rest.push({ modulus: 2 * modulus, remainder: remainder + modulus });
    for (const [name, { hash }] of this.#keys) if (hash % (2 * modulus) !== remainder) this.#keys.delete(name);
  }
}

function nameOf(key: Buffer): string {
  return (key.length <= KEY_BYTES_MAX ? key : createHash("sha256").update(key).digest()).toString("latin1");
}
