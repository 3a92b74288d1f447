import { maxOf } from "../../lib/collections/lists.ts";
import { printable } from "../../lib/text/printable.ts";
import type { ToolIo } from "../io/tool-io.ts";
import { settled } from "../../lib/error.ts";

/** Apache's tools call this many bytes a MB. */
export const MIB = 1024 * 1024;

/** Times are measured in whole milliseconds, so a shorter one counts as one. */
export function perSecond(amount: number, elapsedMs: number): number {
  return (1000 * amount) / Math.max(1, elapsedMs);
}

/** The table of --print-metrics. */
export function metricsTable(group: string, clientId: string, metrics: Readonly<Record<string, number>>): string[] {
  const rows = Object.entries(metrics).map(
    ([name, value]) => [`${group}:${name}:{client-id=${clientId}}`, value] as const,
  );
  const width = maxOf(rows.map(([name]) => name.length));
  return [
    "",
    `${"Metric Name".padEnd(width)}   Value`,
    ...rows.map(([name, value]) => `${name.padEnd(width)} : ${value.toFixed(3)}`).toSorted(),
  ];
}

/** Prints lines in order without making the measurement wait. */
export class Report {
  readonly #io: ToolIo;
  #written: Promise<unknown> = Promise.resolve();

  constructor(io: ToolIo) {
    this.#io = io;
  }

  print(...lines: readonly string[]): void {
    const bytes = Buffer.from(lines.map((line) => `${printable(line)}\n`).join(""));
    this.#written = this.#written.then(() => this.#io.output.write(bytes));
    // `flush` reports a failure.
    void settled(this.#written);
  }

  async flush(): Promise<void> {
    await this.#written;
  }
}
