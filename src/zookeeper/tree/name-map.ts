/** A directory is sharded at this size: growing a larger Map would stall for tens of milliseconds. */
const SPLIT_SIZE = 1 << 15;
const SHARDS = 256;

/** A part of a directory's names. */
export type Shard = ReadonlyMap<string, unknown>;

/**
 * A znode's children by name, in no guaranteed order. A huge directory is sharded over many small maps, because a
 * single Map copies all its entries whenever it doubles: 120 to 500 ms at a million names.
 */
export class NameMap<Child extends { readonly name: string }> {
  #maps: Map<string, Child>[] = [new Map()];
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(name: string): Child | undefined {
    return this.#mapOf(name).get(name);
  }

  /** The name must not exist yet. */
  add(name: string, node: Child): void {
    this.#mapOf(name).set(name, node);
    this.#size += 1;
    if (this.#size === SPLIT_SIZE && this.#maps.length === 1) this.#split();
  }

  delete(name: string): void {
    if (this.#mapOf(name).delete(name)) this.#size -= 1;
  }

  /** Iteration may be suspended and resumed while names are added and removed. */
  *values(): IterableIterator<Child> {
    for (const map of this.#maps) yield* map.values();
  }

  /** Several times faster than `values`. */
  forEach(visit: (child: Child) => void): void {
    for (const map of this.#maps) for (const child of map.values()) visit(child);
  }

  names(): string[] {
    const names: string[] = [];
    for (const map of this.#maps) for (const name of map.keys()) names.push(name);
    return names;
  }

  get shards(): readonly Shard[] {
    return this.#maps;
  }

  /** The shard that holds the name, or would hold it. */
  shardOf(name: string): Shard {
    return this.#mapOf(name);
  }

  #mapOf(name: string): Map<string, Child> {
    return this.#maps[this.#maps.length === 1 ? 0 : hash(name) & (SHARDS - 1)] as Map<string, Child>;
  }

  #split(): void {
    const whole = [...this.values()];
    this.#maps = Array.from({ length: SHARDS }, () => new Map<string, Child>());
    for (const node of whole) this.#mapOf(node.name).set(node.name, node);
  }
}

function hash(name: string): number {
  let value = 0;
  for (let at = 0; at < name.length; at++) value = (Math.imul(value, 31) + name.charCodeAt(at)) | 0;
  return value ^ (value >>> 15);
}
