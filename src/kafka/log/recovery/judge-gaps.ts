import {
  isOpenEnded,
  type Hole,
  type OffsetRange,
  type Suspect,
  type UndecidedGap,
  type UndecidedTransaction,
} from "../files/damage.ts";
import type { RecoveredSegment } from "./recover-segment.ts";

/** Decides, without I/O, what the gaps between a log's segments mean. */

export interface CrashEvidence {
  /** Ascending, as recovery has left them. */
  readonly segments: readonly {
    readonly baseOffset: number;
    readonly hasRecords: boolean;
    /** It is as the manifest lists it, and has the same successor. */
    readonly isUnchanged: boolean;
    /** Undefined if it needed no recovery. */
    readonly recovered: Pick<RecoveredSegment, "kind" | "endOffset"> | undefined;
  }[];
  readonly startOffset: number;
  readonly recoveryPoint: number;
  /** Everything below was flushed or committed. */
  readonly knownOffset: number;
  readonly isCompacted: boolean;
  readonly cleanerOffset: number;
}

export interface UnflushedGaps {
  /** The gaps that have records after them. */
  readonly holes: readonly Hole[];
  /** The segments from this base offset on follow a gap and are empty. They must go, so that the log ends at the gap. */
  readonly emptyTailFrom: number | undefined;
}

export const NO_GAPS: UnflushedGaps = { holes: [], emptyTailFrom: undefined };

/** Without an fsync, a power cut can lose the end of one segment and keep the next. */
export function judgeUnflushedGaps(evidence: CrashEvidence): UnflushedGaps {
  const { segments, recoveryPoint, startOffset } = evidence;
  const lastWithRecords = segments.findLastIndex(({ hasRecords }) => hasRecords);
  const holes: Hole[] = [];
  for (const [index, { recovered, isUnchanged }] of segments.entries()) {
    const to = segments[index + 1]?.baseOffset;
    if (to === undefined || recovered === undefined) continue;
    const { kind, endOffset: from } = recovered;
    // Where a corrupt segment ends is unknown until the repair has surveyed it.
    if (kind === "corrupt") continue;
    const isUnflushedGap = to > Math.max(from, recoveryPoint, startOffset);
    if (!isUnflushedGap) continue;
    const isExplained = isUnchanged || mayCleanerHaveReached(to, evidence);
    if (kind === "intact" && isExplained) continue;
    const hasRecordsAfter = index < lastWithRecords;
    if (!hasRecordsAfter) return { holes, emptyTailFrom: to };
    holes.push({ from, to, lost: kind === "torn" ? "anything" : "unproven" });
  }
  return { holes, emptyTailFrom: undefined };
}

function mayCleanerHaveReached(offset: number, { isCompacted, cleanerOffset, knownOffset }: CrashEvidence): boolean {
  if (!isCompacted) return false;
  // Without checkpoints, nothing shows how far the cleaner has come.
  return offset <= cleanerOffset || knownOffset === 0;
}

/**
 * Finds the transactions that may have ended in a gap that a repair has left. The records before the gap now end at
 * `from`, where the `open` transactions have no marker yet. Returns undefined if nothing is left to decide.
 */
export function judgeUndecided(
  gap: UndecidedGap,
  from: number,
  open: readonly UndecidedTransaction[],
): UndecidedGap | undefined {
  const isFilled = from >= gap.to;
  const transactions = open
    .filter(({ producerId }) => !gap.continued.includes(producerId))
    .toSorted((a, b) => a.firstOffset - b.firstOffset);
  if (isFilled || transactions.length === 0) return undefined;
  // At the end of the log, each transaction keeps an offset for its marker.
  const to = isOpenEnded(gap) ? from + transactions.length : gap.to;
  return { ...gap, from, to, transactions };
}

/** Of suspects that end at the same offset, keeps the last. Drops those at a hole, which the repair asks about anyway. */
export function mergeSuspects(suspects: readonly Suspect[], holes: readonly OffsetRange[]): Suspect[] {
  const byEnd = new Map(suspects.map((suspect) => [suspect.to, suspect]));
  const overlapsHole = ({ from, to }: Suspect): boolean => holes.some((hole) => hole.from < to && from < hole.to);
  return [...byEnd.values()].filter((suspect) => !overlapsHole(suspect));
}
