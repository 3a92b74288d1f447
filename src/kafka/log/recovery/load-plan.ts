import { assertNever } from "../../../lib/assert.ts";
import type { Damage, OffsetRange } from "../files/damage.ts";

/** What is known about a log before any of its segments is read. */
export interface LoadFacts {
  /** The last shutdown was clean. */
  readonly clean: boolean;
  /** Set if a step of a repair has just changed the files. It `ends` if that step was the last one. */
  readonly repair: "continues" | "ends" | undefined;
  /** Set if the repair that ends was confined to the segments in these ranges. */
  readonly within?: readonly OffsetRange[] | undefined;
  readonly recoveryPoint: number;
  /** From the side file: a repair has not ended. */
  readonly damage: Damage | undefined;
  /** The log has bytes, but no leader epoch file. */
  readonly lacksHistory: boolean;
}

/** Which segments are recovered, besides those that need new indexes. One with `from` runs to the end of the log. */
export type RecoveryRange =
  | { readonly kind: "none" }
  | { readonly kind: "all" }
  /** From the segment with this offset, or from the one before if that one's indexes are incomplete. */
  | { readonly kind: "unflushed"; readonly from: number }
  /** Only the segments in these ranges, and only their indexes. */
  | { readonly kind: "within"; readonly ranges: readonly OffsetRange[] }
  /** From the segment with this offset. */
  | { readonly kind: "repaired"; readonly from: number };

export interface LoadPlan {
  readonly recovers: RecoveryRange;
  /** If the log ends anywhere else, its last segment is recovered too. */
  readonly expectedEndOffset: number | undefined;
  /** Whether the files are compared with their list in the manifest, or replace that list. */
  readonly manifest: "compare" | "replace";
  readonly warnsOfBadIndexes: boolean;
  /** Whether recovery checks the header fields that no checksum covers. */
  readonly checksHeaders: boolean;
  /** Whether missing offsets are recorded as holes, which keep the replica out of service. Corrupt bytes always do. */
  readonly recordsHoles: boolean;
  /**
   * The recovered batches replace the leader epochs of their range, and show which transactions were open at each
   * undecided gap. If none is corrupt, the damage is cleared.
   */
  readonly settlesDamage: boolean;
}

/** Decides, without I/O, how a log is loaded. All differences between an ordinary load and a repair's are here. */
export function planLoad(facts: LoadFacts): LoadPlan {
  const plan = planForCause(facts);
  // Only the batches can restore a lost epoch history.
  return facts.lacksHistory ? { ...plan, recovers: { kind: "all" } } : plan;
}

/** A repair has moved segments and removed their indexes on purpose. It has checked the headers, and knows the holes. */
const AFTER_REPAIR = {
  expectedEndOffset: undefined,
  manifest: "replace",
  warnsOfBadIndexes: false,
  checksHeaders: false,
  recordsHoles: false,
} as const;

function planForCause(facts: LoadFacts): LoadPlan {
  const { clean, repair, within, recoveryPoint, damage } = facts;
  const unflushed: RecoveryRange = clean ? { kind: "none" } : { kind: "unflushed", from: recoveryPoint };
  switch (repair) {
    case undefined:
      return {
        recovers: unflushed,
        expectedEndOffset: checkpointedEnd(facts),
        manifest: "compare",
        warnsOfBadIndexes: true,
        checksHeaders: true,
        recordsHoles: true,
        settlesDamage: false,
      };
    case "continues":
      return { ...AFTER_REPAIR, recovers: unflushed, settlesDamage: false };
    case "ends":
      if (within !== undefined)
        return { ...AFTER_REPAIR, recovers: { kind: "within", ranges: within }, settlesDamage: true };
      return { ...AFTER_REPAIR, recovers: { kind: "repaired", from: damage?.from ?? 0 }, settlesDamage: true };
    default:
      return assertNever(repair);
  }
}

/** After a clean shutdown the log ends exactly at its recovery point, if it has one. */
function checkpointedEnd({ recoveryPoint, damage }: LoadFacts): number | undefined {
  // 0 usually means that the checkpoint has no entry, but a damaged log may really have ended there.
  const hasRecoveryPoint = recoveryPoint > 0 || damage !== undefined;
  return hasRecoveryPoint ? recoveryPoint : undefined;
}

/** The offset from which an incomplete batch at the end of a segment is a torn write, and is cut. Infinity if none is. */
export function tornWritesFrom(
  { clean, recoveryPoint, damage }: Pick<LoadFacts, "clean" | "recoveryPoint" | "damage">,
  segment: { readonly isLast: boolean },
): number {
  // In a log that is known to be corrupt, only the repair may cut bytes.
  if (damage?.isCorrupt === true) return Infinity;
  const mayHaveUnflushedWrites = !clean || segment.isLast;
  return mayHaveUnflushedWrites ? recoveryPoint : Infinity;
}
