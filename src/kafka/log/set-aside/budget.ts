import type { DiskSpace } from "../../../host/disk.ts";
import { spareBytes } from "../files/disk-room.ts";
import { needsOperator, type SetAsideEntry } from "./entry.ts";

const DEFAULT_SHARE = 0.1;

/** Records that a truncation removes, which Apache Kafka would delete. */
export interface Tail extends Pick<SetAsideEntry, "reason" | "setAsideMs" | "sizeBytes"> {
  /** How many of the bytes are yet to be copied. The others are on the disk already. */
  readonly copyBytes?: number;
}

/**
 * The tails that cannot stay within `bytesMax` and outside the disk's reserve. Committed records have the first claim,
 * and then the newest. One that does not fit displaces no other.
 */
export function overBudget<T extends Tail>(tails: readonly T[], space: DiskSpace, bytesMax: number | undefined): T[] {
  let budget = bytesMax ?? space.totalBytes * DEFAULT_SHARE;
  let room = tails.reduce((sum, { sizeBytes, copyBytes = 0 }) => sum + sizeBytes - copyBytes, spareBytes(space));
  const ranked = tails.toSorted(
    (a, b) => Number(needsOperator(b)) - Number(needsOperator(a)) || b.setAsideMs - a.setAsideMs,
  );
  return ranked.filter(({ reason, sizeBytes }) => {
    // A damaged replica fetches as much again, and may do so before the next check.
    const needed = reason === "damaged" ? 2 * sizeBytes : sizeBytes;
    if (sizeBytes > budget || needed > room) return true;
    budget -= sizeBytes;
    room -= needed;
    return false;
  });
}
