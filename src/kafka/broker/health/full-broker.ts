import type { Partition } from "../../replication/partition.ts";
import type { HealthReport } from "../../znodes/health.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";

const PAUSE_MS = 20_000;

export interface FullBrokerView {
  readonly brokerId: number;
  readonly partitions: readonly Partition[];
  readonly reports: readonly HealthReport[];
  readonly metadata: MetadataCache;
  handsOver(partition: Partition): boolean;
}

/**
 * Decides when a full broker registers again, which makes any controller elect other leaders and take it out of the ISRs.
 * That is for mixed clusters, where a demotion may do neither. Apache's broker has the same effect by exiting.
 */
export class FullBroker {
  readonly #waitMs: number;
  #stuckMs = 0;
  #pauseMs = 0;

  constructor(waitMs: number) {
    this.#waitMs = waitMs;
  }

  /** `view` is undefined unless a disk is full. Returns true if it is time. */
  tick(elapsedMs: number, view: FullBrokerView | undefined): boolean {
    this.#pauseMs -= elapsedMs;
    this.#stuckMs = isStuck(view) ? this.#stuckMs + elapsedMs : 0;
    if (this.#stuckMs < this.#waitMs || this.#pauseMs > 0) return false;
    this.#pauseMs = PAUSE_MS;
    return true;
  }
}

function isStuck(view: FullBrokerView | undefined): boolean {
  if (view === undefined) return false;
  return awaitsHandOver(view) || holdsUpLeader(view);
}

/** A controller without a report is Apache's, and ignores the others' reports. */
function awaitsHandOver(view: FullBrokerView): boolean {
  const { partitions, reports, metadata } = view;
  if (reports.some(({ id }) => id === metadata.controllerId)) return false;
  return partitions.some((partition) => partition.log.reserve.isFull && view.handsOver(partition));
}

/** Apache's leader would evict this follower and admit it again and again. A new epoch starts beyond its end. */
function holdsUpLeader({ brokerId, partitions, reports, metadata }: FullBrokerView): boolean {
  return partitions.some(({ topic, partition, isOutOfRoom, leaderId }) => {
    if (!isOutOfRoom) return false;
    const leaderReadsReports = reports.some(({ id }) => id === leaderId);
    const isInSync = metadata.partition(topic, partition)?.isr.some((id) => id === brokerId) === true;
    return isInSync && !leaderReadsReports;
  });
}
