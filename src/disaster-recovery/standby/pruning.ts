import { partitionDirectory, type Manifest, type TopicCopy } from "../backup/format/manifest.ts";
import type { Upkeep } from "../backup/save/store.ts";
import type { Position } from "../writer/stored-log.ts";

/** A run that prunes may begin a new file in each partition, so few runs do. */
const INTERVAL_MS_MAX = 3_600_000;
/** A run begins no further snapshot once those that it has begun read this much. */
const SNAPSHOT_BYTES_PER_RUN = 16 * 1024 * 1024;

type AppliedPart = Pick<Upkeep, "appliedCopies" | "prunesVersions">;

export const NOTHING_APPLIED: AppliedPart = { appliedCopies: new Set(), prunesVersions: false };

/**
 * What the next run may prune, once a cut of this manifest has filled the partitions up to `positions`. Deletions of
 * topics and of metadata count as applied only if the standby `hasCut`, without any failure.
 */
export function appliedPartOf(
  directory: string,
  manifest: Manifest,
  positions: ReadonlyMap<string, Position>,
  hasCut: boolean,
): AppliedPart {
  const isApplied = (copy: TopicCopy): boolean => {
    const isDeleted = copy.retiredMs !== undefined && hasCut;
    return copy.partitions.every(({ next }, index) => {
      const position = positions.get(partitionDirectory(directory, copy, index));
      return position === undefined ? isDeleted : position.offset >= next;
    });
  };
  const applied = manifest.topics.filter(isApplied);
  return { appliedCopies: new Set(applied.map(({ number }) => number)), prunesVersions: hasCut };
}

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
    return { keepMs, admitSnapshot };
  }

  /** The run that began at `startMs` has pruned. */
  pruned(startMs: number): void {
    if (this.#hasDeferred) return;
    this.#served.clear();
    this.#roundEndedMs = startMs;
  }
}
