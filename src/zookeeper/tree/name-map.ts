import { getChildrenResponse } from "../protocol/records.ts";

/** From here on a directory is split: a Map that grows past it would stall for tens of milliseconds at once. */
const SPLIT_SIZE = 1 << 15;
const SHARDS = 256;
/** From here on the encoded names are kept. */
const KEPT_SIZE_MIN = 1000;

/**
 * The children of a znode by name, in no promised order. A huge directory is kept in many small maps, because a
 * single one copies all it holds whenever it doubles: 120 to 500 ms at a million names.
 */
export class NameMap<Child extends { readonly name: string }> {
  #maps: Map<string, Child>[] = [new Map()];
  #size = 0;
  #encoded: Buffer | undefined;

  get size(): number {
    return this.#size;
  }

  get(name: string): Child | undefined {
    return this.#mapOf(name).get(name);
  }

  /** Adds a name that is not there yet. */
  add(name: string, node: Child): void {
    this.#mapOf(name).set(name, node);
    this.#size += 1;
    this.#encoded = undefined;
    if (this.#size === SPLIT_SIZE && this.#maps.length === 1) this.#split();
  }

  delete(name: string): void {
    if (!this.#mapOf(name).delete(name)) return;
    this.#size -= 1;
    this.#encoded = undefined;
  }

  /** May be left and taken up again while names come and go. */
  *values(): IterableIterator<Child> {
    for (const map of this.#maps) yield* map.values();
  }

  names(): string[] {
    const names: string[] = [];
    for (const map of this.#maps) for (const name of map.keys()) names.push(name);
    return names;
  }

  /**
   * As a GetChildrenResponse. A large directory's is kept until a name comes or goes: all who watch it ask at once, and
   * 100,000 names take 15 ms each time.
   */
  encodedNames(): Buffer {
    if (this.#encoded !== undefined) return this.#encoded;
    const encoded = getChildrenResponse.encode({ children: this.names() });
    if (this.#size >= KEPT_SIZE_MIN) this.#encoded = encoded;
    return encoded;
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
