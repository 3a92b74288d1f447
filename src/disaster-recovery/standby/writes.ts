import { partitionName } from "../../admin/partitions.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { StandbyRecord } from "../../kafka/znodes/standby.ts";
import { must } from "../../lib/assert.ts";
import { followedTopics, partitionsOf } from "./apply/survey.ts";
import type { Standby } from "./site.ts";

/** Measures how fast the source has used offsets, from the standby's records. An operator chooses the gap by that. */

export interface Peak {
  readonly partition: string;
  readonly offsets: number;
}

export interface Writes {
  readonly cutMs: number;
  /** The partition that took most offsets in that time before the cut. Undefined if none took any. */
  readonly lastMinute: Peak | undefined;
  readonly lastHour: Peak | undefined;
  /** Unlike the others, this does not depend on the records' timestamps or on retention. */
  readonly ever: Peak | undefined;
  /** The partitions whose leaders did not respond. */
  readonly unmeasured: readonly string[];
}

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

/** Undefined during the first copy, and once a take-over has chosen its gap. */
export async function measureWrites(standby: Standby, record: StandbyRecord): Promise<Writes | undefined> {
  const { state, cutMs } = record;
  if (state !== "following" || cutMs === undefined) return undefined;
  const partitions = (await followedTopics(standby, record)).flatMap(([name, found]) => partitionsOf(name, found));
  const offsetsAt = (at: number | "latest") => standby.admin.cluster.offsets(partitions, at, { retryTimeoutMs: 0 });
  const [ends, minuteAgo, hourAgo] = await Promise.all([
    offsetsAt("latest"),
    offsetsAt(cutMs - MINUTE_MS),
    offsetsAt(cutMs - HOUR_MS),
  ]);
  const unmeasured = [...ends, ...minuteAgo, ...hourAgo].filter(({ code }) => code !== ErrorCode.NONE);
  const peakFrom = (starts: readonly { readonly offset: number }[]): Peak | undefined => {
    let peak: Peak | undefined;
    for (const [index, end] of ends.entries()) {
      const { offset: start } = must(starts[index], "the partition's offset");
      const offsets = start < 0 ? 0 : end.offset - start;
      if (offsets > (peak?.offsets ?? 0)) peak = { partition: partitionName(end), offsets };
    }
    return peak;
  };
  return {
    cutMs,
    lastMinute: peakFrom(minuteAgo),
    lastHour: peakFrom(hourAgo),
    ever: peakFrom(ends.map(() => ({ offset: 0 }))),
    unmeasured: [...new Set(unmeasured.map(partitionName))],
  };
}
