/** Summarizes one side's values over all rounds. */
export interface Spread {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

export type Better = "more" | "less";

export function spread(values: readonly number[]): Spread {
  return { median: quantile(values, 0.5), min: Math.min(...values), max: Math.max(...values) };
}

/** Linear between the two nearest ranks, as R's and NumPy's default. Throws RangeError for no values. */
export function quantile(values: readonly number[], share: number): number {
  if (values.length === 0) throw new RangeError("no values");
  const sorted = values.toSorted((a, b) => a - b);
  const at = (sorted.length - 1) * share;
  const below = sorted[Math.floor(at)] ?? Number.NaN;
  const above = sorted[Math.ceil(at)] ?? Number.NaN;
  return below + (above - below) * (at - Math.floor(at));
}

export function reaches(value: number, goal: number, better: Better): boolean {
  return better === "more" ? value >= goal : value <= goal;
}

/** By what share the median of the last third of a series exceeds that of its middle third. Needs three values. */
export function lateGrowth(series: readonly number[]): number {
  const third = Math.floor(series.length / 3);
  if (third === 0) throw new RangeError("fewer than three values");
  return quantile(series.slice(-third), 0.5) / quantile(series.slice(-2 * third, -third), 0.5) - 1;
}
