import { combineDamage, isOpenEnded, OPEN_END, type Damage, type Hole } from "../files/damage.ts";
import type { LeaderEpochStart } from "../files/leader-epochs.ts";

/** What loading has found out about a log. */
export interface DamageEvidence {
  /** From the side file: a repair has not ended. */
  readonly stored: Damage | undefined;
  /** The last shutdown was clean. */
  readonly clean: boolean;
  /** The machine has gone down while the log was listed as active. */
  readonly mayLackEnd: boolean;
  /** False after a step of a repair, which knows the holes. */
  readonly recordsHoles: boolean;
  readonly isCompacted: boolean;
  readonly endOffset: number;
  readonly recoveryPoint: number;
  /** Everything below was flushed or committed. */
  readonly knownOffset: number;
  /** The segments with corrupt bytes, ascending. `isUnwritten`: they look like sectors that a power cut left out. */
  readonly corrupt: readonly {
    readonly baseOffset: number;
    readonly isActive: boolean;
    readonly isUnwritten: boolean;
  }[];
  /** Two segments claim the same offsets. */
  readonly hasOverlap: boolean;
  /** The gaps between segments above the recovery point. */
  readonly unflushedGaps: readonly Hole[];
  readonly lacksLastSegment: boolean;
  readonly epochs: readonly LeaderEpochStart[];
}

/** Decides, without I/O, whether a log must be repaired. Returns the damage to record, or undefined to change nothing. */
export function judgeDamage(evidence: DamageEvidence): Damage | undefined {
  const { stored, clean, mayLackEnd, corrupt, endOffset, knownOffset } = evidence;
  const holes = evidence.unflushedGaps.filter((gap) => !mayBeCompacted(gap, evidence));
  // Valid batches may follow the corrupt bytes of the last segment, or lie in a segment that overlaps it.
  const isEndKnown = !evidence.hasOverlap && !corrupt.some(({ isActive }) => isActive);
  const isShort = isEndKnown && endOffset < knownOffset;
  const lacksFlushed = isShort && endOffset < evidence.recoveryPoint;
  if (isShort || evidence.lacksLastSegment || (mayLackEnd && isEndKnown))
    holes.push({ from: endOffset, to: OPEN_END, lost: lacksFlushed ? "anything" : "unproven" });

  if (corrupt.length === 0) {
    if (!evidence.recordsHoles) return undefined;
    // Stored damage is recorded again, so that its repair starts over: a crash may have come in the middle of a step.
    if (holes.length === 0 && stored === undefined) return undefined;
  }
  const hasHolesWithoutCrash = clean && holes.length > 0;
  const powerCutExplainsHoles = !lacksFlushed && !hasHolesWithoutCrash;
  const beforeFirstHole = Math.max(0, (holes[0]?.from ?? Infinity) - 1);
  return combineDamage(stored && withoutPassedEnd(stored, endOffset), {
    isCorrupt: corrupt.length > 0 || lacksFlushed,
    isUnflushed: powerCutExplainsHoles && corrupt.every(({ isUnwritten }) => isUnwritten),
    ...(mayLackEnd && { mayLackEnd }),
    from: Math.min(corrupt[0]?.baseOffset ?? endOffset, beforeFirstHole),
    knownOffset,
    holes,
    epochs: evidence.epochs,
    hasAllEpochs: clean,
  });
}

/** Apache's cleaner does not wait for a checkpoint of the recovery point, but it stays below the high watermark. */
function mayBeCompacted({ lost, to }: Hole, { isCompacted, knownOffset }: DamageEvidence): boolean {
  const isInCleanersReach = isCompacted && to <= knownOffset;
  return isInCleanersReach && lost === "unproven";
}

/** Another engine may have gone on from a lost end. */
function withoutPassedEnd(stored: Damage, endOffset: number): Damage {
  const isPassed = (hole: Hole): boolean => isOpenEnded(hole) && endOffset > Math.max(hole.from, stored.knownOffset);
  return { ...stored, holes: stored.holes.filter((hole) => !isPassed(hole)) };
}
