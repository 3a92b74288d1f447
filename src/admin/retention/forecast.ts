import type { OffsetResult } from "../../kafka/client/partition-offsets.ts";
import { ErrorCode, errorName } from "../../kafka/protocol/error-codes.ts";
import { must } from "../../lib/assert.ts";
import type { Configs, Settings } from "./settings.ts";

/**
 * What a topic deletes once its retention is resumed. All counts are upper bounds: brokers delete only whole segments,
 * and records are counted by their offsets, which have gaps after compaction and transactions.
 */
export interface Forecast {
  readonly name: string;
  /** The topic's own configs, as they are while it is suspended. */
  readonly own: Configs;
  readonly settings: Settings;
  readonly recordsMax: number;
  /** The records that are older than retention.ms. */
  readonly expiredRecordsMax: number;
  /** The bytes beyond retention.bytes, in one replica of each partition. */
  readonly excessBytesMax: number;
}

export interface TopicProblem {
  readonly name: string;
  readonly error: string;
}

/** The offsets are undefined if the partition has no leader. */
interface PartitionExtent {
  readonly index: number;
  readonly start: OffsetResult | undefined;
  readonly end: OffsetResult | undefined;
  /** The first record that has not expired. Its offset is -1 if all have. */
  readonly firstKept: OffsetResult | undefined;
  readonly bytes: number | undefined;
}

export function isProblem(result: Forecast | TopicProblem): result is TopicProblem {
  return "error" in result;
}

/** Records before this time have expired. Undefined if none can have. */
export function cutoffMs({ retentionMs }: Settings, wallMs: number): number | undefined {
  return retentionMs >= 0 && retentionMs < wallMs ? Math.floor(wallMs - retentionMs) : undefined;
}

export function forecast(
  { name, own, settings }: Pick<Forecast, "name" | "own" | "settings">,
  partitions: readonly PartitionExtent[],
): Forecast | TopicProblem {
  const totals = { recordsMax: 0, expiredRecordsMax: 0, excessBytesMax: 0 };
  for (const { index, start, end, firstKept, bytes } of partitions) {
    for (const result of [start, end, firstKept]) {
      if (result === undefined) return { name, error: `partition ${index} has no leader` };
      if (result.code !== ErrorCode.NONE)
        return { name, error: `the offsets of partition ${index} can't be read: ${errorName(result.code)}` };
    }
    const keptFrom = offsetOf(firstKept) < 0 ? offsetOf(end) : offsetOf(firstKept);
    totals.recordsMax += offsetOf(end) - offsetOf(start);
    totals.expiredRecordsMax += Math.max(0, keptFrom - offsetOf(start));
    if (settings.retentionBytes < 0) continue;
    if (bytes === undefined)
      return { name, error: `the size of partition ${index} can't be read. That needs Describe on the cluster` };
    totals.excessBytesMax += Math.max(0, bytes - settings.retentionBytes);
  }
  return { name, own, settings, ...totals };
}

function offsetOf(result: OffsetResult | undefined): number {
  return must(result, "the partition's offset").offset;
}

export function compacts({ settings, recordsMax }: Forecast): boolean {
  return settings.cleanupPolicy.includes("compact") && recordsMax > 0;
}

function exceedsRetention({ expiredRecordsMax, excessBytesMax }: Forecast): boolean {
  return expiredRecordsMax > 0 || excessBytesMax > 0;
}

export function deletesNow(topic: Forecast): boolean {
  return exceedsRetention(topic) || compacts(topic);
}

/** Sorts the topics that exceed their retention first, and the compacted ones next. */
export function byUrgency(a: Forecast, b: Forecast): number {
  return rankOf(a) - rankOf(b) || b.expiredRecordsMax - a.expiredRecordsMax;
}

function rankOf(topic: Forecast): number {
  if (exceedsRetention(topic)) return 0;
  return compacts(topic) ? 1 : 2;
}
