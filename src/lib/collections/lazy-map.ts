const EMPTY: ReadonlyMap<never, never> = new Map<never, never>();

/**
 * A map for fields that are empty in most of their many owners: an empty Map takes about 200 bytes, and this takes 32.
 * An iterator does not see what is added after the map was empty.
 */
export class LazyMap<K, V> {
  #map: Map<K, V> | undefined;

  get size(): number {
    return this.#map?.size ?? 0;
  }

  has(key: K): boolean {
    return this.#map?.has(key) ?? false;
  }

  get(key: K): V | undefined {
    return this.#map?.get(key);
  }

  set(key: K, value: V): void {
    (this.#map ??= new Map()).set(key, value);
  }

  delete(key: K): boolean {
    const wasThere = this.#map?.delete(key) ?? false;
    if (this.size === 0) this.#map = undefined;
    return wasThere;
  }

  clear(): void {
    this.#map?.clear();
    this.#map = undefined;
  }

  keys(): MapIterator<K> {
    return (this.#map ?? EMPTY).keys();
  }

  values(): MapIterator<V> {
    return (this.#map ?? EMPTY).values();
  }

  [Symbol.iterator](): MapIterator<[K, V]> {
    return (this.#map ?? EMPTY).entries();
  }
}
