import type { Clock } from "../../host/clock.ts";

/** More than any panel of the dashboard shows, and few enough to keep a scrape below 1 MB. */
export const COMPACT_SERIES_MAX = 500;

/** What a compact scrape keeps of a metric's series: those with the highest values, and none with 0. */
export function largest<T>(items: Iterable<T>, valueOf: (item: T) => number): T[] {
  const ranked: { readonly item: T; readonly value: number }[] = [];
  for (const item of items) {
    const value = valueOf(item);
    if (value > 0) ranked.push({ item, value });
  }
  return ranked
    .toSorted((a, b) => b.value - a.value)
    .slice(0, COMPACT_SERIES_MAX)
    .map(({ item }) => item);
}

/** Growth is measured over at least this long, however often the broker is scraped. */
const GROWTH_MS_MIN = 60_000;
/** Less than any growth. An idle counter is kept while there is room, because a rate needs an earlier sample. */
const IDLE_RANK = 0.5;

/** Like `largest`, for a counter. The dashboard shows its rate, so an old and idle series must not displace a busy one. */
export class GrowthRanking<T> {
  readonly #clock: Clock;
  readonly #keyOf: (item: T) => string;
  #older = new Map<string, number>();
  #newer = new Map<string, number>();
  #newerAtMs = -Infinity;

  constructor(clock: Clock, keyOf: (item: T) => string) {
    this.#clock = clock;
    this.#keyOf = keyOf;
  }

  fastest(items: readonly T[], valueOf: (item: T) => number): T[] {
    const counted = items.filter((item) => valueOf(item) > 0);
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#newerAtMs >= GROWTH_MS_MIN) {
      this.#older = this.#newer;
      this.#newer = new Map(counted.map((item) => [this.#keyOf(item), valueOf(item)]));
      this.#newerAtMs = nowMs;
    }
    return largest(counted, (item) => Math.max(IDLE_RANK, valueOf(item) - (this.#older.get(this.#keyOf(item)) ?? 0)));
  }
}
