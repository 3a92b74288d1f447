import type { Figure, Measured } from "../case.ts";
import { workOf } from "../meter.ts";
import { digits, markdownTable } from "../report.ts";
import { quantile } from "../statistics.ts";
import { pairedRatio } from "./paired.ts";

/** Adjacent rounds of this build and of the other. */
export type Pair = readonly [Measured, Measured];

const CPU_FIGURES = { cpu: "CPU", userCpu: "CPU, user", kernelCpu: "CPU, kernel", mainCpu: "CPU, main threads" };

/** A Markdown table of the CPU times and of the case's own figures. */
export function comparison(figures: readonly Figure[], pairs: readonly Pair[]): string {
  const { unit } = workOf(pairs[0]?.[0] ?? {});
  const all = [
    ...Object.entries(CPU_FIGURES).map(([key, title]): Figure => ({ key, title, unit, better: "less" })),
    ...figures.filter(({ key }) => !(key in CPU_FIGURES)),
  ];
  const columns = ["Figure", "Unit", "This build", "Other", "Change", "95 % interval", "This build is"];
  const rows = all.flatMap(({ key, title, unit: own, better }) => {
    const values = pairs
      .map(([ours, other]) => [ours[key] ?? 0, other[key] ?? 0] as const)
      .filter((pair) => pair.every((value) => value > 0));
    if (values.length === 0) return [];
    const { estimate, low, high } = pairedRatio(values);
    const [ours = 0, other = 0] = [0, 1].map((side) =>
      quantile(
        values.map((pair) => pair[side] ?? 0),
        0.5,
      ),
    );
    const verdict = low <= 1 && high >= 1 ? "not different" : low > 1 === (better === "more") ? "better" : "worse";
    const interval = high === Infinity ? "too few pairs" : `${percent(low)} to ${percent(high)}`;
    return [[title || "Result", own, digits(ours), digits(other), percent(estimate), interval, verdict]];
  });
  return markdownTable(columns, rows).trimEnd();
}

function percent(ratio: number): string {
  return `${ratio >= 1 ? "+" : ""}${(100 * (ratio - 1)).toFixed(1)} %`;
}
