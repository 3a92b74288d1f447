import { availableParallelism } from "node:os";
import process from "node:process";
import { idleSeconds } from "../processes.ts";
import { digits } from "../report.ts";
import type { Producers } from "./producers.ts";

const INTERVAL_MS = 3000;

/** The time is in UTC, for comparison with the servers' logs. */
export function say(line: string): void {
  console.log(`${new Date().toISOString().slice(11, 19)} ${line}`);
}

export function percent(share: number): string {
  return `${digits(100 * share)} %`;
}

/** Prints a line every few seconds, until the returned function is called. */
export function showProgress(producers: Producers, state: () => string): () => void {
  const sample = (): Record<"seconds" | "batches" | "own" | "idle", number> => {
    const { user, system } = process.cpuUsage();
    return {
      seconds: performance.now() / 1000,
      batches: producers.acknowledged,
      own: (user + system) / 1e6,
      idle: idleSeconds(),
    };
  };
  let before = sample();
  const timer = setInterval(() => {
    const now = sample();
    const rate = (key: keyof typeof now): number => (now[key] - before[key]) / (now.seconds - before.seconds);
    const share = (key: "own" | "idle"): string => `${Math.round((100 * rate(key)) / availableParallelism())} %`;
    say(
      `  ${digits(rate("batches")).padStart(7)} batches/s, ${state()}; clients ${share("own")}, idle ${share("idle")}`,
    );
    before = now;
  }, INTERVAL_MS);
  return () => clearInterval(timer);
}
