import type { LoadBatch } from "./load-batch.ts";
import { MIB, perSecond } from "./report.ts";

const WINDOW_MS = 5000;
const PERCENTILES = [50, 95, 99, 99.9];

class Totals {
  readonly startMs: number;
  records = 0;
  bytes = 0;
  latencySumMs = 0;
  latencyMaxMs = 0;

  constructor(startMs: number) {
    this.startMs = startMs;
  }

  text(nowMs: number, rateDigits: number, latencyDigits: number): string {
    const elapsedMs = nowMs - this.startMs;
    const averageMs = this.latencySumMs / Math.max(1, this.records);
    return (
      `${this.records} records sent, ${perSecond(this.records, elapsedMs).toFixed(rateDigits)} records/sec ` +
      `(${perSecond(this.bytes / MIB, elapsedMs).toFixed(2)} MB/sec), ` +
      `${averageMs.toFixed(latencyDigits)} ms avg latency, ${this.latencyMaxMs.toFixed(latencyDigits)} ms max latency`
    );
  }
}

/** The lines of kafka-producer-perf-test.sh. Times are whole milliseconds. The percentiles are of all records. */
export class ProduceStats {
  batchCount = 0;

  readonly #total: Totals;
  #window: Totals;
  /** The number of records by latency. */
  readonly #histogram = new Map<number, number>();

  constructor(startMs: number) {
    this.#total = new Totals(startMs);
    this.#window = new Totals(startMs);
  }

  get records(): number {
    return this.#total.records;
  }

  /** Returns a progress line when one is due. */
  acknowledged({ values, sentMs }: Pick<LoadBatch, "values" | "sentMs">, nowMs: number): string | undefined {
    let bytes = 0;
    let latencySumMs = 0;
    for (let index = 0, runAt = 0; index < values.length; index++) {
      const latencyMs = nowMs - (sentMs[index] as number);
      bytes += (values[index] as Buffer).length;
      latencySumMs += latencyMs;
      if (index + 1 < values.length && sentMs[index + 1] === sentMs[index]) continue;
      this.#histogram.set(latencyMs, (this.#histogram.get(latencyMs) ?? 0) + index + 1 - runAt);
      runAt = index + 1;
    }
    this.batchCount++;
    for (const totals of [this.#total, this.#window]) {
      totals.records += values.length;
      totals.bytes += bytes;
      totals.latencySumMs += latencySumMs;
      totals.latencyMaxMs = Math.max(totals.latencyMaxMs, nowMs - (sentMs[0] ?? nowMs));
    }
    if (nowMs - this.#window.startMs < WINDOW_MS) return undefined;
    const line = `${this.#window.text(nowMs, 1, 1)}.`;
    this.#window = new Totals(nowMs);
    return line;
  }

  summary(nowMs: number): string {
    const counts = [...this.#histogram].toSorted(([a], [b]) => a - b);
    const percentiles = PERCENTILES.map((percentile) => {
      let rank = Math.floor((percentile * this.records) / 100);
      const [latencyMs = 0] = counts.find(([, count]) => (rank -= count) < 0) ?? [];
      return `${latencyMs} ms ${percentile}th`;
    });
    return `${this.#total.text(nowMs, 6, 2)}, ${percentiles.join(", ")}.`;
  }
}
