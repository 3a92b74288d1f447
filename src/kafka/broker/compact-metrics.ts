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
