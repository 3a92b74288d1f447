import { fineBounds, Histogram } from "../../lib/metrics.ts";

/** Disk latencies in milliseconds, across all logs of a broker. */
export class LogLatencies {
  readonly #bounds = fineBounds(0.001, 65_000);
  /** Synchronous writes to the page cache, which block the event loop. */
  readonly written = new Histogram(this.#bounds);
  /** Asynchronous writes, which are coalesced and run in the thread pool. */
  readonly writtenAsync = new Histogram(this.#bounds);
  /** Flushes of a single log. */
  readonly flushed = new Histogram(this.#bounds);
}
