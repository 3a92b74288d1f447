import type { Partition } from "../../replication/partition.ts";
import type { HealthReport } from "../../znodes/health.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";

const PAUSE_MS = 20_000;

export interface FullBrokerView {
  readonly brokerId: number;
  readonly partitions: readonly Partition[];
  readonly reports: readonly HealthReport[];
  readonly metadata: MetadataCache;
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
    this.#stuckMs = view !== undefined && (hasSuccessor(view) || holdsUpLeader(view)) ? this.#stuckMs + elapsedMs : 0;
    if (this.#stuckMs < this.#waitMs || this.#pauseMs > 0) return false;
    this.#pauseMs = PAUSE_MS;
    return true;
  }
}

/** A broker without a report keeps no reserve, so it has room for as long as it is in sync. */
function hasSuccessor({ brokerId, partitions, reports, metadata }: FullBrokerView): boolean {
  const liveBrokers = metadata.brokers.length;
  const troubled = new Set([brokerId, ...reports.filter(({ disk }) => disk !== "ok").map(({ id }) => id)]);
  return (
    reports.length < liveBrokers &&
    2 * troubled.size <= liveBrokers &&
    partitions.some(({ log, inSync }) => log.reserve.isFull && inSync.some((id) => !troubled.has(id)))
  );
}

/** Apache's leader would evict this follower and admit it again and again. A new epoch starts beyond its end. */
function holdsUpLeader({ brokerId, partitions, reports, metadata }: FullBrokerView): boolean {
  return partitions.some(
    ({ topic, partition, isOutOfRoom, leaderId }) =>
      isOutOfRoom &&
      !reports.some(({ id }) => id === leaderId) &&
      metadata.partition(topic, partition)?.isr.some((id) => id === brokerId) === true,
  );
}
