import type { Partition } from "../../replication/partition.ts";
import type { HealthReport } from "../../znodes/health.ts";

const PAUSE_MS = 60_000;

export interface FullLeaderView {
  readonly brokerId: number;
  readonly partitions: readonly Partition[];
  readonly reports: readonly HealthReport[];
  readonly liveBrokers: number;
}

/**
 * Decides when a full broker registers again, which makes any controller elect other leaders. That is for mixed
 * clusters, where no demotion may move them. Apache's broker has the same effect by exiting.
 */
export class FullLeader {
  readonly #waitMs: number;
  #stuckMs = 0;
  #pauseMs = 0;

  constructor(waitMs: number) {
    this.#waitMs = waitMs;
  }

  /** `view` is undefined unless a disk is full. Returns true if it is time. */
  tick(elapsedMs: number, view: FullLeaderView | undefined): boolean {
    this.#pauseMs -= elapsedMs;
    this.#stuckMs = view !== undefined && hasSuccessor(view) ? this.#stuckMs + elapsedMs : 0;
    if (this.#stuckMs < this.#waitMs || this.#pauseMs > 0) return false;
    this.#pauseMs = PAUSE_MS;
    return true;
  }
}

/** A broker without a report keeps no reserve, so it has room for as long as it is in sync. */
function hasSuccessor({ brokerId, partitions, reports, liveBrokers }: FullLeaderView): boolean {
  const troubled = new Set([brokerId, ...reports.filter(({ disk }) => disk !== "ok").map(({ id }) => id)]);
  return (
    reports.length < liveBrokers &&
    2 * troubled.size <= liveBrokers &&
    partitions.some(({ log, inSync }) => log.reserve.isFull && inSync.some((id) => !troubled.has(id)))
  );
}
