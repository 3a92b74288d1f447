import { GROUP_METADATA_TOPIC } from "../protocol/internal-topics.ts";
import { hasLostRecords, type Loss, type LossCause, type LossRecord } from "./loss.ts";

/** The value of RECENT_LOSSES_CONFIG: what the partitions that a broker leads have lost lately. */

export const RECENT_LOSS_MS = 7 * 86_400_000;
/** A string of the protocol holds 32,767 bytes. */
const TEXT_LENGTH_MAX = 30_000;

export interface PartitionLoss extends Loss {
  readonly topic: string;
  readonly partition: number;
}

export interface RecentLosses {
  /** Includes those for which the list has no room. */
  readonly count: number;
  /** Newest first. */
  readonly losses: readonly PartitionLoss[];
}

interface Replica extends Pick<PartitionLoss, "topic" | "partition"> {
  readonly isLeader: boolean;
  readonly losses: LossRecord;
}

/** Idle consumers repeat their commits, so that topic is active in every power cut. A lost commit only makes them read again. */
export function raisesAlarm(topic: string, cause: LossCause): boolean {
  return topic !== GROUP_METADATA_TOPIC || cause !== "power-cut";
}

/** Undefined if there is none. */
export function formatRecentLosses(replicas: readonly Replica[], nowMs: number): string | undefined {
  const all: PartitionLoss[] = [];
  for (const {
    topic,
    partition,
    isLeader,
    losses: { last },
  } of replicas) {
    const isRecent = last !== undefined && nowMs - last.timeMs < RECENT_LOSS_MS;
    if (isLeader && isRecent && hasLostRecords(last) && raisesAlarm(topic, last.cause))
      all.push({ topic, partition, ...last });
  }
  if (all.length === 0) return undefined;
  const losses: PartitionLoss[] = [];
  let length = 0;
  for (const loss of all.toSorted((a, b) => b.timeMs - a.timeMs)) {
    length += JSON.stringify(loss).length + 1;
    if (length > TEXT_LENGTH_MAX) break;
    losses.push(loss);
  }
  return JSON.stringify({ count: all.length, losses } satisfies RecentLosses);
}

export function parseRecentLosses(text: string): RecentLosses {
  return JSON.parse(text) as RecentLosses;
}
