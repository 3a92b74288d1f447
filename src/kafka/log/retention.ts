import { isFollowed } from "./append/followed.ts";
import type { LogConfig } from "./log-config.ts";
import type { SegmentList } from "./segments/segment-list.ts";
import type { Segment } from "./segments/segment.ts";

export interface RetentionView {
  readonly segments: SegmentList;
  readonly startOffset: number;
  readonly highWatermark: number;
  readonly endOffset: number;
}

export interface RetentionRule {
  readonly why: string;
  /** Called for each segment, oldest first, until it returns false. */
  unwanted(segment: Segment): boolean;
}

/**
 * The segments that the rule allows deleting, oldest first. Only segments entirely below the high watermark qualify,
 * and an empty active segment never does. Source: Log.deletableSegments.
 */
export function deletableSegments(view: RetentionView, rule: RetentionRule, countMax = Infinity): readonly Segment[] {
  const all = view.segments.all.slice(0, countMax);
  const kept = all.findIndex((segment) => {
    const next = view.segments.after(segment);
    return (
      (next?.baseOffset ?? view.endOffset) > view.highWatermark ||
      (next === undefined && segment.sizeBytes === 0) ||
      // On a follower, the high watermark can be ahead of the files.
      segment.writtenBytes < segment.sizeBytes ||
      next?.stage === "pending" ||
      !rule.unwanted(segment)
    );
  });
  return kept < 0 ? all : all.slice(0, kept);
}

/** The topic's rules for time, size and log start offset. Reads the timestamps of the candidate segments. */
export async function retentionRules(config: LogConfig, view: RetentionView, wallMs: number): Promise<RetentionRule[]> {
  const rules: RetentionRule[] = [];
  // A followed log starts where its source does, whose retention may have been raised meanwhile.
  const deletes = config.cleanupPolicy.includes("delete") && !isFollowed(config);
  if (deletes && config.retentionMs >= 0) {
    const oldest = wallMs - config.retentionMs;
    const old = new Set<Segment>();
    for (const segment of view.segments.all) {
      if ((await segment.largestTimestamp()) >= oldest) break;
      old.add(segment);
    }
    rules.push({ why: "older than retention.ms", unwanted: (segment) => old.has(segment) });
  }
  if (deletes && config.retentionBytes >= 0) {
    let bytes: number | undefined;
    rules.push({
      why: "exceeds retention.bytes",
      unwanted: (segment) => (bytes = (bytes ?? view.segments.sizeBytes) - segment.sizeBytes) >= config.retentionBytes,
    });
  }
  return [...rules, belowOffset(view.segments, view.startOffset)];
}

export function belowOffset(segments: SegmentList, startOffset: number): RetentionRule {
  return {
    why: "below the log start offset",
    unwanted: (segment) => (segments.after(segment)?.baseOffset ?? Infinity) <= startOffset,
  };
}

/**
 * The offsets of the snapshots that may be removed. One inside a segment only shortens a truncation, which rarely goes
 * far below the high watermark, so two are kept there.
 */
export function unneededSnapshots(
  { segments, highWatermark }: RetentionView,
  offsets: readonly number[],
  recoveryPoint: number,
): Set<number> {
  const oldestAtBase = oldestSnapshotNeeded(segments, recoveryPoint);
  const oldestInside = offsets.filter((offset) => offset <= highWatermark).at(-2) ?? 0;
  const isInside = (offset: number): boolean => segments.floor(offset)?.baseOffset !== offset;
  return new Set(offsets.filter((offset) => offset < oldestAtBase || (offset < oldestInside && isInside(offset))));
}

/**
 * Snapshots below this offset are not needed: recovery never starts that far back, and truncation rarely does.
 * Source: Log.minSnapshotsOffsetToRetain.
 */
function oldestSnapshotNeeded(segments: SegmentList, recoveryPoint: number): number {
  const before = (offset: number): number =>
    segments.all.findLast((segment) => segment.baseOffset < offset)?.baseOffset ?? offset;
  return Math.min(before(recoveryPoint), before(segments.active.baseOffset));
}
