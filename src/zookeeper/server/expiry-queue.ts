import type { Clock } from "../../host/clock.ts";

/**
 * An item that expires unless it is touched. Items are grouped into buckets one tick wide, which makes touching cheap;
 * each expires between its timeout and one tick later. Times are monotonic clock times in ms.
 * Source: server/ExpiryQueue.java.
 */
export interface Expiring {
  /** When the item's bucket is due; undefined while it is not queued. Only the queue writes this. */
  expiresAt: number | undefined;
}

export class ExpiryQueue<T extends Expiring> {
  readonly #tickMs: number;
  readonly #buckets = new Map<number, Set<T>>();
  #size = 0;

  constructor(tickMs: number) {
    this.#tickMs = tickMs;
  }

  get size(): number {
    return this.#size;
  }

  /** Adds the item, or postpones its expiry. */
  touch(item: T, timeoutMs: number, now: number): void {
    const expiresAt = (Math.floor((now + timeoutMs) / this.#tickMs) + 1) * this.#tickMs;
    if (item.expiresAt === expiresAt) return;
    this.remove(item);
    item.expiresAt = expiresAt;
    this.#size += 1;
    const bucket = this.#buckets.get(expiresAt);
    if (bucket === undefined) this.#buckets.set(expiresAt, new Set([item]));
    else bucket.add(item);
  }

  remove(item: T): void {
    const { expiresAt } = item;
    if (expiresAt === undefined) return;
    item.expiresAt = undefined;
    this.#size -= 1;
    const bucket = this.#buckets.get(expiresAt);
    bucket?.delete(item);
    if (bucket?.size === 0) this.#buckets.delete(expiresAt);
  }

  /** Removes and returns the expired items, oldest first. */
  takeDue(now: number): T[] {
    const due = this.buckets().filter(([expiresAt]) => expiresAt <= now);
    const items = due.flatMap(([, bucket]) => [...bucket]);
    for (const item of items) this.remove(item);
    return items;
  }

  /** The buckets, sorted by expiry time. */
  buckets(): [expiresAt: number, items: ReadonlySet<T>][] {
    return [...this.#buckets].toSorted(([a], [b]) => a - b);
  }
}

/** Formats buckets for the four-letter word dump. */
export function describeBuckets<T>(
  title: string,
  clock: Clock,
  buckets: readonly (readonly [expiresAt: number, items: Iterable<T>])[],
  describe: (item: T) => string,
): string[] {
  const elapsedToWall = clock.wallMs() - clock.monotonicMs();
  const sets = buckets.map(([expiresAt, items]) => {
    const described = Array.from(items, describe);
    return {
      count: described.length,
      lines: [
        `${described.length} expire at ${javaDate(expiresAt + elapsedToWall)}:`,
        ...described.map((text) => `\t${text}`),
      ],
    };
  });
  const total = sets.reduce((sum, { count }) => sum + count, 0);
  return [`${title} Sets (${sets.length})/(${total}):`, ...sets.flatMap((set) => set.lines)];
}

/** `Sun Nov 22 10:49:07 GMT 2026`. */
function javaDate(wallMs: number): string {
  const [day, date, month, year, time] = new Date(wallMs).toUTCString().replace(",", "").split(" ");
  return `${day} ${month} ${date} ${time} GMT ${year}`;
}
