import { isOpenEnded } from "../files/damage.ts";
import type { PartitionLog } from "../log.ts";

export interface InterruptedMove {
  readonly old: PartitionLog;
  readonly moved: PartitionLog;
  /** False if the new log has nothing that the old one lacks. It may then have lost unflushed records or state. */
  readonly keepsMoved: boolean;
}

/** Undefined unless these two logs of one partition are the two ends of a move. */
export function interruptedMove(a: PartitionLog, b: PartitionLog): InterruptedMove | undefined {
  for (const [moved, old] of [[a, b] as const, [b, a] as const]) {
    if (moved.sideFiles.state.movedFrom !== encodeURI(old.directory)) continue;
    const epochs =
      old.latestEpoch === undefined || moved.latestEpoch === undefined ? 0 : moved.latestEpoch - old.latestEpoch;
    const lead = epochs === 0 ? moved.endOffset - old.endOffset : epochs;
    // A power loss can leave a hole in what the new log had not flushed. Nothing after the hole was durable then.
    const isTorn = isBroken(moved) && (moved.damage?.knownOffset ?? Infinity) <= old.endOffset;
    // Of two level logs, one whose end is in doubt must stay, or its offsets could be used again.
    const winsTie = isBroken(old) || (old.damage === undefined && moved.damage !== undefined);
    return { old, moved, keepsMoved: !isTorn && (lead > 0 || (lead === 0 && winsTie)) };
  }
  return undefined;
}

/** False for a sound log of which only the end is in doubt. */
function isBroken({ damage }: PartitionLog): boolean {
  return damage !== undefined && (damage.isCorrupt || !damage.holes.every(isOpenEnded));
}
