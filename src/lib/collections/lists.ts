// A call's arguments go on the stack, which overflows at about 120,000 of them. These take a list of any length.

export function maxOf(values: Iterable<number>, atLeast = -Infinity): number {
  let max = atLeast;
  for (const value of values) max = Math.max(max, value);
  return max;
}

export function minOf(values: Iterable<number>, atMost = Infinity): number {
  let min = atMost;
  for (const value of values) min = Math.min(min, value);
  return min;
}

export function pushAll<T>(list: T[], items: Iterable<NoInfer<T>>): void {
  for (const item of items) list.push(item);
}

export function unshiftAll<T>(list: T[], items: Iterable<NoInfer<T>>): void {
  const rest = list.splice(0);
  pushAll(list, items);
  pushAll(list, rest);
}

export function sumOf<T>(items: readonly T[], amountOf: (item: T) => number): number {
  return items.reduce((sum, item) => sum + amountOf(item), 0);
}

/** In order. An item above `sizeMax` is a batch of its own. */
export function* batchesBySize<T>(items: readonly T[], sizeOf: (item: T) => number, sizeMax: number): Iterable<T[]> {
  let [batch, size]: [T[], number] = [[], 0];
  for (const item of items) {
    if (batch.length > 0 && size + sizeOf(item) > sizeMax) {
      yield batch;
      [batch, size] = [[], 0];
    }
    batch.push(item);
    size += sizeOf(item);
  }
  if (batch.length > 0) yield batch;
}

export function* batchesOf<T>(items: readonly T[], size: number): Iterable<T[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size);
}
