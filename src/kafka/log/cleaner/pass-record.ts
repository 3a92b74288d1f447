import type { PartitionLog } from "../log.ts";
import type { Segment } from "../segments/segment.ts";

/** Each write lists all segments, so a pass with more merges announces several at a time. */
const WRITES_MAX = 32;

export interface PassPlan {
  /** The first dirty offset. */
  readonly from: number;
  /** The pass changes no segment from this offset on. */
  readonly below: number;
  /** The log's truncation count when the pass began. After another truncation it swaps nothing in. */
  readonly truncations: number;
  /** Each becomes one segment, with the base offset of its first. */
  readonly groups: readonly (readonly Segment[])[];
}

/** Keeps the log's list of cleaned segments true throughout a pass, so that a lost one is not taken for a merged one. */
export class PassRecord {
  readonly #log: PartitionLog;
  readonly #plan: PassPlan;
  /** The groups of several segments whose merge the list does not allow yet, in order. */
  readonly #unannounced: (readonly Segment[])[];
  readonly #mergesPerWrite: number;

  constructor(log: PartitionLog, plan: PassPlan) {
    this.#log = log;
    this.#plan = plan;
    this.#unannounced = plan.groups.filter((group) => group.length > 1);
    this.#mergesPerWrite = Math.ceil(this.#unannounced.length / WRITES_MAX);
  }

  begin(): Promise<void> {
    return this.#listAllBut([]);
  }

  async beforeSwap(group: readonly Segment[]): Promise<void> {
    if (group !== this.#unannounced[0]) return;
    await this.#listAllBut(this.#unannounced.splice(0, this.#mergesPerWrite).flatMap((each) => each.slice(1)));
  }

  end(cleanerOffset: number): Promise<void> {
    return this.#log.recordCompaction((gaps) => gaps.endCompaction(this.#log.segments, cleanerOffset));
  }

  #listAllBut(merged: readonly Segment[]): Promise<void> {
    const { from, below, truncations } = this.#plan;
    const gone = new Set(merged);
    return this.#log.recordCompaction(async (gaps) => {
      const remaining = this.#log.segments.filter((segment) => !gone.has(segment));
      if (this.#log.truncations === truncations) await gaps.beginCompaction(from, below, remaining);
    });
  }
}
