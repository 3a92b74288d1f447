import { must } from "../../src/lib/assert.ts";
import { digits, markdownTable } from "../report.ts";
import { quantile } from "../statistics.ts";
import { HEADINGS, INTERVAL_SECONDS_DEFAULT } from "./copiers.ts";
import type { Figures, Latencies, Plan } from "./measure.ts";

export type Result = Figures & Pick<Plan, "copier" | "intervalSeconds" | "partitions">;

type Row = readonly [title: string, read: (figures: Figures) => number | string | undefined];

const ROWS: readonly Row[] = [
  ["Records lost with the site, median, s", ({ lostSeconds }) => quantile(lostSeconds, 0.5).toFixed(1)],
  ["Records lost with the site, worst, s", ({ lostSeconds }) => quantile(lostSeconds, 1).toFixed(1)],
  ["CPU, % of a core", ({ loaded }) => loaded.cpuPercent],
  ["CPU while idle, % of a core", ({ idle }) => idle.cpuPercent],
  ["Writes to the disk, KB/s", ({ loaded }) => loaded.diskKilobytesPerSecond],
  ["Writes to the disk while idle, KB/s", ({ idle }) => idle.diskKilobytesPerSecond],
  ["Take-over, s", ({ takeOverSeconds }) => takeOverSeconds],
  ["Throughput, MB/s", ({ megabytesPerSecond }) => megabytesPerSecond],
  ["Peak memory, MB", ({ peakMegabytes }) => peakMegabytes],
  latencyRow("Write at the source, p50, ms", "plain", "ackP50Ms"),
  latencyRow("Write at the source, p99, ms", "plain", "ackP99Ms"),
  latencyRow("Transaction at the source, p50, ms", "transactional", "p50Ms"),
  latencyRow("Transaction at the source, p99, ms", "transactional", "p99Ms"),
];

function latencyRow(title: string, producer: keyof Latencies, figure: string): Row {
  const text = (latencies: Latencies): string => digits(must(latencies[producer][figure], figure));
  return [title, ({ producers }) => producers && `${text(producers.copied)} (${text(producers.alone)})`];
}

export function table(results: readonly Result[]): string {
  const headings = results.map(({ copier, intervalSeconds, partitions }) => {
    const interval = intervalSeconds === INTERVAL_SECONDS_DEFAULT ? "" : ` with \`--interval ${intervalSeconds}s\``;
    return `${HEADINGS[copier]}${interval}, ${partitions.toLocaleString("en")} partitions`;
  });
  const rows = ROWS.map(([title, read]) => [title, ...results.map((result) => read(result) ?? "–")]);
  return markdownTable(["Figure", ...headings], rows);
}
