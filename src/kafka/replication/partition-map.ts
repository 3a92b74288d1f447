/** Values by topic and partition. Unlike a key that joins the two, a lookup builds and hashes no string. */
export class PartitionMap<V> {
  readonly #topics = new Map<string, Map<number, V>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(topic: string, partition: number): V | undefined {
    return this.#topics.get(topic)?.get(partition);
  }

  partitionsOf(topic: string): ReadonlyMap<number, V> | undefined {
    return this.#topics.get(topic);
  }

  set(topic: string, partition: number, value: V): void {
    const partitions = this.#topics.get(topic) ?? new Map<number, V>();
    if (!partitions.has(partition)) this.#size++;
    this.#topics.set(topic, partitions.set(partition, value));
  }

  delete(topic: string, partition: number): void {
    const partitions = this.#topics.get(topic);
    if (partitions?.delete(partition) === true) this.#size--;
    if (partitions?.size === 0) this.#topics.delete(topic);
  }

  *values(): Generator<V> {
    for (const partitions of this.#topics.values()) yield* partitions.values();
  }
}
