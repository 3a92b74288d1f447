import type { ConditionReport } from "../../host/condition.ts";
import type { PartitionLog } from "./log.ts";

/** Producers' clocks may be this far ahead without a report. */
const AHEAD_MS_MAX = 3_600_000;
const REPORTED_LOGS_MAX = 1000;

export interface HeldLog {
  readonly partition: string;
  readonly timestamp: string;
  /** Where the segment with that timestamp ends. Undefined if it is the active one. */
  readonly beforeOffset: number | undefined;
}

/** Retention by time stops at the first segment that is not old enough, so only the oldest segment matters. */
export async function heldByFutureTimestamp(log: PartitionLog, wallMs: number): Promise<HeldLog | undefined> {
  const [oldest, next] = log.segments;
  if (oldest === undefined || log.config.retentionMs < 0 || !log.config.cleanupPolicy.includes("delete"))
    return undefined;
  const timestamp = await log.guarded(() => oldest.loadMaxTimestamp());
  if (timestamp === undefined || timestamp <= wallMs + AHEAD_MS_MAX) return undefined;
  return { partition: log.name, timestamp: String(timestamp), beforeOffset: next?.baseOffset };
}

export function heldLogsReport(held: readonly HeldLog[]): ConditionReport {
  return {
    message: "Retention is blocked by a timestamp in the future",
    reason:
      "retention.ms counts from a segment's largest timestamp, and later segments wait for the oldest. " +
      "A producer has a wrong clock, or its timestamps are not in milliseconds",
    action:
      "Delete the records before beforeOffset with kafka-delete-records.sh (if none is shown, first lower the topic's " +
      "segment.bytes so that a new segment starts), or set retention.bytes. " +
      "To reject such records, set the topic's message.timestamp.difference.max.ms",
    fields: { count: held.length, logs: held.slice(0, REPORTED_LOGS_MAX) },
  };
}
