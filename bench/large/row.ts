import type { Settings } from "../settings.ts";
import type { LargeCluster } from "./cluster.ts";

/** By title. */
export type Figures = Readonly<Record<string, number>>;

/** One measurement, on a cluster of its own. */
export interface Row {
  /** At full scale. */
  readonly title: string;
  readonly topology: "one-apart" | "apart";
  /** Apache Kafka lacks the feature. */
  readonly isOursOnly?: boolean;
  readonly settings?: Settings;
  readonly diskBytesPerSecond?: number;
  /** `scaled` reduces a count for a trial run, to no less than 1. */
  measure(cluster: LargeCluster, scaled: (count: number) => number): Promise<Figures>;
}

export async function secondsOf(task: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await task();
  return (performance.now() - beganMs) / 1000;
}
