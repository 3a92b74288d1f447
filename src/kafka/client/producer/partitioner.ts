/**
 * The 32-bit hash by which Kafka's producers choose partitions (MurmurHash2 with its own seed), signed as Java's int.
 * Source: clients/…/common/utils/Utils.java, murmur2.
 */
export function murmur2(bytes: Buffer): number {
  const { length } = bytes;
  let hash = SEED ^ length;
  const whole = length - (length % 4);
  for (let at = 0; at < whole; at += 4) hash = Math.imul(hash, MIX) ^ mixed(bytes.readInt32LE(at));
  if (whole < length) {
    for (let at = length - 1; at >= whole; at--) hash ^= (bytes[at] as number) << (8 * (at - whole));
    hash = Math.imul(hash, MIX);
  }
  hash = Math.imul(hash ^ (hash >>> 13), MIX);
  return hash ^ (hash >>> 15);
}

/** The partition for a keyed record; matches every client that hashes like Apache's. */
export function partitionFor(key: Buffer, count: number): number {
  return (murmur2(key) & 0x7fff_ffff) % count;
}

const SEED = 0x9747b28c | 0;
const MIX = 0x5bd1e995;

function mixed(word: number): number {
  const product = Math.imul(word, MIX);
  return Math.imul(product ^ (product >>> 24), MIX);
}

/**
 * The sticky partitioner for records without a key: it uses one partition until its batch is full and then switches, so
 * that batches fill up (KIP-480). Source: clients/…/producer/internals/StickyPartitionCache.java.
 */
export class StickyPartition {
  readonly #random: { below(bound: number): number };
  /** -1 before the first choice. */
  current = -1;

  constructor(random: { below(bound: number): number }) {
    this.#random = random;
  }

  /** Switches to a different partition if possible, preferring those that have a leader. */
  next(all: readonly number[], available: readonly number[]): number {
    const eligible = available.length > 0 ? available : all;
    const others = eligible.filter((partition) => partition !== this.current);
    const choice = others.length > 0 ? others : eligible;
    this.current = choice[choice.length === 1 ? 0 : this.#random.below(choice.length)] ?? 0;
    return this.current;
  }
}
