/**
 * Java's `String.hashCode`: a signed 32-bit hash of the UTF-16 units. Kafka uses it to spread names over fetchers and
 * over the partitions of internal topics.
 */
export function javaHash(text: string): number {
  let hash = 0;
  for (let at = 0; at < text.length; at++) hash = (Math.imul(31, hash) + text.charCodeAt(at)) | 0;
  return hash;
}

/** Kafka's absolute value of a 32-bit integer, which maps Integer.MIN_VALUE to 0. Source: Utils.abs. */
export function javaAbs(value: number): number {
  return value === -0x8000_0000 ? 0 : Math.abs(value);
}

/**
 * The iteration order of a java.util.HashMap into which `keys` were inserted in order; `capacity` is its constructor
 * argument. Valid only while no bucket reaches the 8 entries at which Java turns it into a tree ordered by hash.
 */
export function javaHashMapOrder(keys: readonly string[], capacity = 16): string[] {
  let buckets = 1;
  while (buckets < capacity) buckets *= 2;
  while (keys.length > 0.75 * buckets) buckets *= 2;
  const bucketOf = (key: string): number => {
    const hash = javaHash(key);
    return (hash ^ (hash >>> 16)) & (buckets - 1);
  };
  return keys.toSorted((a, b) => bucketOf(a) - bucketOf(b));
}

/** The iteration order of Scala 2.13's mutable HashMap and HashSet, to which `items` were added one at a time. */
export function scalaHashOrder<T>(items: readonly T[], hashOf: (item: T) => number): T[] {
  let buckets = 16;
  while (items.length >= 0.75 * buckets) buckets *= 2;
  const spread = (item: T): number => hashOf(item) ^ (hashOf(item) >>> 16);
  return items.toSorted((a, b) => (spread(a) & (buckets - 1)) - (spread(b) & (buckets - 1)) || spread(a) - spread(b));
}
