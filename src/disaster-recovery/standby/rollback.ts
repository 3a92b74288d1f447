import type { Manifest } from "../backup/format/manifest.ts";
import type { Reading } from "../backup/save/reading.ts";

/**
 * Decides, without I/O, whether what a source no longer has was deleted. A source that was started from older disks may
 * show no other sign of that, so only one that is known to have run all the time is believed.
 */

type RollbackCheck = NonNullable<Manifest["rollbackCheck"]>;
export type Counters = RollbackCheck["counters"];

/** What a run has seen of the source's servers. */
export interface Uptime {
  /** Each names something that a broker's restart would have ended, and that has lasted through the run. */
  readonly witnesses: readonly string[];
  /** Empty without ZooKeeper. */
  readonly counters: Counters;
}

export function checkForRollback(
  { startedMs, reports }: Manifest,
  { uptime: { witnesses, counters }, reading }: { readonly uptime: Uptime; readonly reading: Reading },
  previousCut: Manifest | undefined,
): RollbackCheck {
  if (previousCut === undefined) return { witnesses: [...witnesses], counters, isPending: false };
  const { rollbackCheck: previous } = previousCut;
  const hasLasted = witnesses.some((one) => previous?.witnesses.includes(one) === true);
  const isBelieved = hasLasted && previous?.isPending !== true && !wentBack(previous?.counters ?? {}, counters);
  const hasReadAll =
    reading.hasAllEnds && reading.hasAllGroups && reports.every(({ unread }) => Object.keys(unread).length === 0);
  return {
    witnesses: [...witnesses],
    counters: { ...previous?.counters, ...counters },
    doubtedMs: isBelieved ? previous?.doubtedMs : startedMs,
    isPending: !isBelieved && !hasReadAll,
  };
}

/** Other changes may have made up for the lost ones, but they have other zxids. */
export function wentBack(before: Counters, after: Counters): boolean {
  return Object.entries(before).some(([path, { count, zxid }]) => {
    const now = after[path];
    return now !== undefined && (now.count < count || (now.count === count && now.zxid !== zxid));
  });
}

/** Whether something that `applied` has and `cut` lacks may have been lost, and not deleted. */
export function mayHaveGoneBack(applied: Manifest | undefined, cut: Manifest): boolean {
  return cut.rollbackCheck?.doubtedMs !== applied?.rollbackCheck?.doubtedMs;
}
