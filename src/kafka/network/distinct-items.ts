import type { Steps } from "../../lib/async/steps.ts";
import type { DistinctList, Item } from "../protocol/request-limits.ts";

const STEP_ITEMS = 256;
/** Comparing an item costs about a third of handling it. */
const STEP_COST = STEP_ITEMS / 3;

/** A power of two. */
const BITS_MAX = 4096;
const WORD_BITS = 16;

/** Where the first of equal items is kept. */
interface Place {
  readonly list: unknown[];
  readonly index: number;
}

/** A quick check for small requests, nearly all of which repeat nothing. */
export function isPlainlyDistinct(parent: Item, list: DistinctList): boolean {
  const { field, partitions, inner } = list;
  const items = parent[field] as readonly Item[] | null;
  if (items === null) return true;
  if (items.length > 1 && !addAll(new SeenKeys(), items, list))
    return partitions !== undefined && haveDistinctPartitions(items, list, partitions);
  const nested = partitions ?? inner;
  return nested === undefined || items.every((item) => isPlainlyDistinct(item, nested));
}

/** librdkafka rotates a fetch's partitions, so its first topic usually appears again at the end. */
function haveDistinctPartitions(topics: readonly Item[], { keyOf }: DistinctList, partitions: DistinctList): boolean {
  const byTopic = new Map<unknown, SeenKeys>();
  return topics.every((topic) => {
    const items = topic[partitions.field] as readonly Item[];
    const keys = byTopic.get(keyOf?.(topic)) ?? new SeenKeys();
    byTopic.set(keyOf?.(topic), keys);
    return items.length > 0 && addAll(keys, items, partitions);
  });
}

/** Returns whether each item's key was new. */
function addAll(keys: SeenKeys, items: readonly Item[], { keyOf }: DistinctList): boolean {
  for (const item of items) if (!keys.add(keyOf === undefined ? item : keyOf(item))) return false;
  return true;
}

/** Most keys are partition numbers, for which a bit costs less than an entry in a hash table. */
class SeenKeys {
  readonly #words: number[] = [];
  #others: Set<unknown> | undefined = undefined;

  /** Returns whether the key is new. */
  add(key: unknown): boolean {
    const hasBit = typeof key === "number" && (key & (BITS_MAX - 1)) === key;
    if (!hasBit) {
      const others = (this.#others ??= new Set());
      return others.size < others.add(key).size;
    }
    const words = this.#words;
    const at = Math.floor(key / WORD_BITS);
    while (words.length <= at) words.push(0);
    const before = words[at] as number;
    words[at] = before | (1 << (key % WORD_BITS));
    return words[at] !== before;
  }
}

/** Removes repeated items from a decoded request, in place. */
export class DistinctItems {
  /** The items that were kept in the place of several. Undefined if there is none. */
  repeated: Set<unknown> | undefined;
  #count = 0;

  *reduce(parent: Item, lists: readonly DistinctList[]): Steps<void> {
    for (const list of lists) {
      const items = parent[list.field] as unknown[] | null;
      if (items === null || items.length === 0) continue;
      if (list.partitions !== undefined) yield* this.#reduceTopics(items as Item[], list, list.partitions);
      else if (items.length > 1) yield* this.#reduceItems(items, list, new Map());
      if (list.inner !== undefined) for (const item of items) yield* this.reduce(item as Item, [list.inner]);
    }
  }

  /** Topics are not merged, because the order of a Fetch's partitions decides which of them get records. */
  *#reduceTopics(topics: Item[], { keyOf }: DistinctList, partitions: DistinctList): Steps<void> {
    /** A topic that has appeared once with one partition, as most do, needs no map. */
    const seen = new Map<unknown, Map<unknown, Place> | unknown[]>();
    let kept = 0;
    for (const topic of topics) {
      const key = keyOf?.(topic);
      const items = topic[partitions.field] as unknown[];
      const before = seen.get(key);
      if (before === undefined && items.length <= 1) seen.set(key, items);
      else {
        const places = before instanceof Map ? before : new Map<unknown, Place>();
        seen.set(key, places);
        if (Array.isArray(before)) yield* this.#reduceItems(before, partitions, places);
        yield* this.#reduceItems(items, partitions, places);
      }
      if (before === undefined || items.length > 0) topics[kept++] = topic;
      if (this.#endsStep(key)) yield STEP_COST;
    }
    topics.length = kept;
  }

  *#reduceItems(items: unknown[], { keyOf }: DistinctList, places: Map<unknown, Place>): Steps<void> {
    let kept = 0;
    for (const item of items) {
      const key = keyOf === undefined ? item : keyOf(item as Item);
      const first = places.get(key);
      if (first === undefined) {
        places.set(key, { list: items, index: kept });
        items[kept++] = item;
      } else {
        this.repeated?.delete(first.list[first.index]);
        first.list[first.index] = item;
        (this.repeated ??= new Set()).add(item);
      }
      if (this.#endsStep(key)) yield STEP_COST;
    }
    items.length = kept;
  }

  #endsStep(key: unknown): boolean {
    this.#count += typeof key === "string" ? 1 + (key.length >> 6) : 1;
    if (this.#count < STEP_ITEMS) return false;
    this.#count = 0;
    return true;
  }
}
