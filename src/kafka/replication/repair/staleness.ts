import type { Long } from "../../../lib/bytes/long.ts";
import { intactBatches } from "../../client/fetch/intact-batches.ts";
import { batchLastOffset, wholeBatchSize } from "../../records/batch.ts";
import { skipsOffsets } from "./copy.ts";

/**
 * Decides, without I/O, whether a follower of a compacted log is stale: its leader may have removed a tombstone or a marker
 * that it never got, so that it would keep the records which those cancel.
 */

/** A throttled fill may pause for long, and must not start over for that, however short delete.retention.ms is. */
const FILL_PAUSE_MS = 3_600_000;

/** A log that is being filled from nothing got its records only now, however old they are. */
export interface Filling {
  /** Where and when the fill has last left the log. */
  readonly endOffset: number;
  readonly wallMs: number;
}

export interface Follower {
  readonly startOffset: number;
  readonly endOffset: number;
  /** The greatest in its last segment, or -1. All that it lacks was written later. */
  readonly lastTimestamp: Long;
  readonly deleteRetentionMs: number;
  readonly filling: Filling | undefined;
}

export type CatchUp =
  | { readonly kind: "stale" }
  /** `filling` is the log's state after the append. */
  | { readonly kind: "append"; readonly filling?: Filling };

export function judgeCatchUp(
  follower: Follower,
  { records, highWatermark }: { readonly records: Buffer; readonly highWatermark: number },
  wallMs: number,
): CatchUp {
  if (isBeingFilled(follower, wallMs)) {
    const endOffset = endOffsetOf(records, follower.endOffset);
    return endOffset < highWatermark ? { kind: "append", filling: { endOffset, wallMs } } : { kind: "append" };
  }
  // A timestamp far in the future says as little as none.
  const isRecent = Math.abs(wallMs - Number(follower.lastTimestamp)) < follower.deleteRetentionMs;
  return isRecent || !hasGap(records, follower.endOffset) ? { kind: "append" } : { kind: "stale" };
}

function isBeingFilled({ startOffset, endOffset, filling, deleteRetentionMs }: Follower, wallMs: number): boolean {
  if (startOffset === endOffset) return true;
  return filling?.endOffset === endOffset && wallMs - filling.wallMs < Math.max(deleteRetentionMs, FILL_PAUSE_MS);
}

function endOffsetOf(records: Buffer, from: number): number {
  let endOffset = from;
  for (let at = 0, size; (size = wholeBatchSize(records, at, records.length)) > 0; at += size)
    endOffset = batchLastOffset(records, at) + 1;
  return endOffset;
}

function hasGap(records: Buffer, from: number): boolean {
  let next = from;
  for (const batch of intactBatches(records, from).batches) {
    if (skipsOffsets(batch, next)) return true;
    next = batchLastOffset(batch, 0) + 1;
  }
  return false;
}
