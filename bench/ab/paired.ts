import { quantile } from "../statistics.ts";

/** How many times the first side's value is the second's. */
export interface Ratio {
  readonly estimate: number;
  /** The 95 % confidence interval. It is unbounded for fewer than six pairs. */
  readonly low: number;
  readonly high: number;
}

const TAIL_PROBABILITY = 0.025;

/**
 * The Hodges-Lehmann estimate of the pairs' ratio, with the interval of Wilcoxon's signed-rank test. Both use ranks,
 * so a round that stalls moves them little. Throws RangeError unless there are pairs, all of positive values.
 */
export function pairedRatio(pairs: readonly (readonly [number, number])[]): Ratio {
  if (!pairs.flat().every((value) => value > 0 && value < Infinity)) throw new RangeError("values must be positive");
  const differences = pairs.map(([first, second]) => Math.log(first / second));
  const averages = differences
    .flatMap((one, index) => differences.slice(index).map((other) => (one + other) / 2))
    .toSorted((a, b) => a - b);
  const rank = criticalRank(pairs.length);
  return {
    estimate: Math.exp(quantile(averages, 0.5)),
    low: Math.exp(averages[rank] ?? -Infinity),
    high: Math.exp(averages[averages.length - 1 - rank] ?? Infinity),
  };
}

/** The greatest sum of signed ranks that is significant for so many pairs, or -1 if none is. */
export function criticalRank(pairs: number): number {
  const probabilities = new Float64Array((pairs * (pairs + 1)) / 2 + 1);
  probabilities[0] = 1;
  for (let rank = 1; rank <= pairs; rank++)
    for (let sum = (rank * (rank + 1)) / 2; sum >= 0; sum--)
      probabilities[sum] = ((probabilities[sum] ?? 0) + (probabilities[sum - rank] ?? 0)) / 2;
  let total = 0;
  return probabilities.findIndex((probability) => (total += probability) > TAIL_PROBABILITY) - 1;
}
