/** A read counts as at least this many bytes, so that the budget also limits the number of seeks. */
const READ_COST_MIN = 64 * 1024;

export function readCost(bytes: number): number {
  return bytes === 0 ? 0 : Math.max(bytes, READ_COST_MIN);
}

/** Where a pass goes on: at the batch of this partition's log that contains the offset. */
export interface Cursor {
  readonly partition: string;
  readonly offset: number;
}

export interface PassedLog {
  readonly name: string;
  readonly endOffset: number;
  readonly segments: readonly { readonly baseOffset: number; readonly sizeBytes: number }[];
}

interface Planned {
  readonly partition: string;
  readonly endOffset: number;
  offset: number;
  cost: number;
}

/**
 * The schedule of one pass over the bytes that the logs have at its start, in the order of their names. It gives each
 * segment a share of the remaining time in proportion to its size. It does no I/O and reads no clock.
 */
export class Pass {
  readonly startMs: number;
  readonly endMs: number;
  /** Of all logs, also those that a resumed pass has behind it. */
  readonly totalCost: number = 0;
  remainingCost = 0;
  /** When the next segment is due. */
  dueMs = -Infinity;
  /** The next one last. */
  readonly #logs: Planned[] = [];

  /** Without `from`, nothing is left to do. */
  constructor(logs: Iterable<PassedLog>, startMs: number, durationMs: number, from: Cursor | undefined) {
    this.startMs = startMs;
    this.endMs = startMs + durationMs;
    for (const { name: partition, endOffset, segments } of logs) {
      const offset = partition === from?.partition ? from.offset : 0;
      let cost = 0;
      for (const [index, { sizeBytes }] of segments.entries()) {
        this.totalCost += readCost(sizeBytes);
        if ((segments[index + 1]?.baseOffset ?? endOffset) > offset) cost += readCost(sizeBytes);
      }
      if (from === undefined || partition < from.partition || cost === 0) continue;
      this.#logs.push({ partition, endOffset, offset, cost });
      this.remainingCost += cost;
    }
    this.#logs.sort((a, b) => (a.partition < b.partition ? 1 : -1));
  }

  /** Undefined once the pass is complete. */
  get cursor(): Cursor | undefined {
    const log = this.#logs.at(-1);
    return log && { partition: log.partition, offset: log.offset };
  }

  /** Moves past a segment whose reading began at `beganMs`. `nextOffset` is Infinity at the end of a log. */
  advance(segment: { readonly nextOffset: number; readonly bytes: number; readonly beganMs: number }): void {
    const { nextOffset, bytes, beganMs } = segment;
    const log = this.#logs.at(-1);
    if (log === undefined) return;
    const isLast = nextOffset >= log.endOffset;
    const cost = Math.min(readCost(bytes), log.cost);
    const done = isLast ? log.cost : cost;
    log.cost -= done;
    log.offset = nextOffset;
    this.remainingCost -= done;
    if (isLast) this.#logs.pop();
    // One more share is kept free, so that the last segment begins in time even if it has grown.
    this.dueMs = beganMs + (Math.max(0, this.endMs - beganMs) * cost) / (cost + this.remainingCost + READ_COST_MIN);
  }
}

export const FIRST_SEGMENT: Cursor = { partition: "", offset: 0 };
