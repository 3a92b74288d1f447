import { fineBounds, Histogram } from "../../lib/metrics.ts";

/** Request latency from arrival to response, in whole milliseconds. */
export class Latency {
  #min = Number.MAX_SAFE_INTEGER;
  #total = 0;
  max = 0;
  count = 0;

  add(elapsedMs: number): void {
    this.#total += elapsedMs;
    this.count += 1;
    if (elapsedMs < this.#min) this.#min = elapsedMs;
    if (elapsedMs > this.max) this.max = elapsedMs;
  }

  get min(): number {
    return this.count === 0 ? 0 : this.#min;
  }

  get average(): number {
    return this.count === 0 ? 0 : Math.floor(this.#total / this.count);
  }

  reset(): void {
    this.#min = Number.MAX_SAFE_INTEGER;
    this.#total = 0;
    this.max = 0;
    this.count = 0;
  }
}

/** Sizes in bytes, or -1 before the first. Source: BufferStats. */
class Sizes {
  last = -1;
  min = -1;
  max = -1;

  add(bytes: number): void {
    this.last = bytes;
    if (this.min < 0 || bytes < this.min) this.min = bytes;
    if (bytes > this.max) this.max = bytes;
  }
}

const LATENCY_BOUNDS_MS = { least: 0.01, most: 65_000 };

/**
 * The counters reported by srvr and mntr, which srst resets, and the cumulative metrics, which it does not.
 * Sources: ServerStats, and ServerMetrics (3.6) for the cumulative metrics.
 */
export class ServerStats {
  readonly latency = new Latency();
  packetsReceived = 0;
  packetsSent = 0;
  responseSizes = new Sizes();
  connectionsAccepted = 0;
  connectionsRejected = 0;
  commits = 0;
  proposals = 0;
  /** The number of elections started. */
  elections = 0;
  /** In milliseconds, like the two histograms below. */
  readonly electionTimes = new Histogram(fineBounds(1, 65_000));
  readonly readLatency = new Histogram(fineBounds(LATENCY_BOUNDS_MS.least, LATENCY_BOUNDS_MS.most));
  readonly updateLatency = new Histogram(fineBounds(LATENCY_BOUNDS_MS.least, LATENCY_BOUNDS_MS.most));

  reset(): void {
    this.latency.reset();
    this.packetsReceived = 0;
    this.packetsSent = 0;
    this.responseSizes = new Sizes();
  }
}

/** Per-connection statistics reported by cons. Source: ServerCnxn. */
export class ConnectionStats {
  readonly latency = new Latency();
  packetsReceived = 0;
  packetsSent = 0;
  lastOperation = "NA";
  lastCxid = -1;
  lastZxid = -1;
  /** Monotonic clock time in ms. */
  lastResponseAt = 0;
  lastLatency = 0;

  recordResponse(operation: string, cxid: number, zxid: number, now: number, elapsedMs: number): void {
    if (cxid >= 0) this.lastCxid = cxid;
    this.lastZxid = zxid;
    this.lastOperation = operation;
    this.lastResponseAt = Math.floor(now);
    this.lastLatency = elapsedMs;
    this.latency.add(elapsedMs);
  }

  reset(): void {
    this.latency.reset();
    this.packetsReceived = 0;
    this.packetsSent = 0;
    this.lastOperation = "NA";
    this.lastCxid = -1;
    this.lastZxid = -1;
    this.lastResponseAt = 0;
    this.lastLatency = 0;
  }
}
