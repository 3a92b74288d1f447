import type { Bounds } from "../../backup/cluster-reads.ts";
import { assert } from "../../../lib/assert.ts";
import { counted } from "../../../lib/text/wording.ts";
import type { Numbering } from "../../../kafka/marks/marks.ts";
import type { SelectedRecords } from "../select/selected-records.ts";

/** Decides at which offsets a copy's records belong, given what earlier restores have written to the partition. */

export interface Placement extends Numbering {
  /** The partition's offsets before this run. */
  readonly found: Pick<Bounds, "start" | "end">;
  /** The partition's end after this run. */
  readonly end: number;
  /** How many records the partition lacks that pruning has removed since the last run. */
  readonly missed: number;
  /** Before this position, the partition may hold other records than the backup, which has been compacted since. */
  readonly uncertainEnd: number;
  /** Whether this run goes on before `uncertainEnd`. */
  readonly isInexact: boolean;
}

/** For a partition that has never had a record. */
export function placeFirst({ first, records, skipsDeleted, compactedEnd }: SelectedRecords): Placement {
  return {
    skipped: first,
    skipsDeleted,
    fromSnapshot: compactedEnd > first,
    found: { start: 0, end: 0 },
    end: records,
    missed: 0,
    uncertainEnd: 0,
    isInexact: false,
  };
}

/** Why this run's options cannot apply to what earlier runs wrote. The text follows the partition's name. */
export function conflictWith(
  plan: SelectedRecords,
  earlier: Numbering,
  { start, end }: Placement["found"],
): string | undefined {
  const selected = Math.max(0, plan.end - earlier.skipped);
  if (end > selected) return `holds ${end} restored records, and only ${selected} are selected`;
  if (plan.skipsDeleted === earlier.skipsDeleted) return undefined;
  if (plan.skipsDeleted) {
    const deleted = Math.min(end, plan.first - earlier.skipped) - start;
    if (deleted <= 0) return undefined;
    return `already has ${counted(deleted, "record")} that the source had deleted. To go on, add --no-skip-deleted`;
  }
  if (earlier.skipped <= plan.first) return undefined;
  return "was restored without the records that the source had deleted. To go on, leave out --no-skip-deleted";
}

export function placeBehind(plan: SelectedRecords, earlier: Numbering, found: Placement["found"]): Placement {
  const reached = found.end + earlier.skipped;
  assert(reached <= plan.end, "a partition holds only selected records");
  const next = Math.max(reached, plan.first);
  // Pruning removes only records that the source had deleted.
  const missed = plan.skipsDeleted ? 0 : next - reached;
  const uncertainEnd = earlier.skipped === plan.first ? 0 : plan.compactedEnd;
  const common = { found, missed, uncertainEnd, isInexact: reached < uncertainEnd };
  if (next === plan.end) return { ...earlier, ...common, end: found.end };
  // Neither part of the numbering ever goes back, because the broker remembers the sequence of an earlier producer ID.
  const skipped = next - found.end;
  const skipsDeleted = earlier.skipsDeleted || plan.skipsDeleted;
  return { ...earlier, skipped, skipsDeleted, ...common, end: plan.end - skipped };
}

/** Where a group goes on. If records behind `position` were skipped, the offset is too low, so the group misses none. */
export function offsetOf({ skipped, found, end, uncertainEnd }: Placement, position: number): number {
  if (position < uncertainEnd) return found.start;
  return Math.min(end, Math.max(found.start, position - skipped));
}
