import type { Upkeep } from "../backup/save/store.ts";

/** A run that prunes may begin a new file in each partition, so few runs do. */
const INTERVAL_MS_MAX = 3_600_000;
/** A run begins no further snapshot once those that it has begun read this much. */
const SNAPSHOT_BYTES_PER_RUN = 16 * 1024 * 1024;

/** Decides which runs prune the directory. Snapshots delay the next cut, so a round of pruning spreads them over several runs. */
export class PruningSchedule {
  readonly #keepMs: number;
  /** The partitions that have had their turn in this round, by their directories. */
  readonly #served = new Set<string>();
  #hasDeferred = false;
  #roundEndedMs = -Infinity;

  constructor(keepMs: number) {
    this.#keepMs = keepMs;
  }

  /** The options for a run that begins now. */
  upkeepAt(nowMs: number): Upkeep {
    const keepMs = this.#keepMs;
    if (nowMs - this.#roundEndedMs < Math.min(INTERVAL_MS_MAX, keepMs / 4)) return {};
    this.#hasDeferred = false;
    let admittedBytes = 0;
    const admitSnapshot = (directory: string, bytes: number): boolean => {
      if (this.#served.has(directory)) return false;
      this.#hasDeferred = admittedBytes >= SNAPSHOT_BYTES_PER_RUN;
      if (this.#hasDeferred) return false;
      this.#served.add(directory);
      admittedBytes += bytes;
      return true;
    };
    return { keepMs, prunesVersions: true, admitSnapshot };
  }

  /** The run that began at `startMs` has pruned. */
  pruned(startMs: number): void {
    if (this.#hasDeferred) return;
    this.#served.clear();
    this.#roundEndedMs = startMs;
  }
}
