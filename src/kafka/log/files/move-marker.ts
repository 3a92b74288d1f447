import type { Disk } from "../../../host/disk.ts";
import { replaceTextFile } from "../../../host/durable-file.ts";
import type { PartitionLog } from "../log.ts";
import type { Damage } from "../recovery/damage-file.ts";
import { readTextFile } from "./checkpoint.ts";

/**
 * No rename is atomic across two disks, so a moved log briefly exists under its own name in both. The new one then
 * holds this file, which names the old one's directory. Apache Kafka ignores the file.
 */
const MOVE_MARKER_FILE = "moved-from";

export function writeMoveMarker(disk: Disk, future: PartitionLog, source: PartitionLog): Promise<void> {
  return replaceTextFile(disk, future.directory, MOVE_MARKER_FILE, markerOf(source));
}

export function removeMoveMarker(disk: Disk, log: PartitionLog): Promise<void> {
  return disk.remove(`${log.directory}/${MOVE_MARKER_FILE}`);
}

export interface InterruptedMove {
  readonly old: PartitionLog;
  readonly moved: PartitionLog;
  /** False if the new log has nothing that the old one lacks. It may then have lost unflushed records or state. */
  readonly keepsMoved: boolean;
}

/** Undefined unless these two logs of one partition are the two ends of a move. */
export async function interruptedMove(
  disk: Disk,
  a: PartitionLog,
  b: PartitionLog,
  damageOf: (log: PartitionLog) => Damage | undefined,
): Promise<InterruptedMove | undefined> {
  for (const [moved, old] of [[a, b] as const, [b, a] as const]) {
    if ((await readTextFile(disk, `${moved.directory}/${MOVE_MARKER_FILE}`)) !== markerOf(old)) continue;
    const epochs =
      old.latestEpoch === undefined || moved.latestEpoch === undefined ? 0 : moved.latestEpoch - old.latestEpoch;
    const lead = epochs === 0 ? moved.endOffset - old.endOffset : epochs;
    // A power loss can leave a hole in what the new log had not flushed. Nothing after the hole was durable then.
    const isTorn = (damageOf(moved)?.knownOffset ?? Infinity) <= old.endOffset;
    return { old, moved, keepsMoved: !isTorn && (lead > 0 || (lead === 0 && damageOf(old) !== undefined)) };
  }
  return undefined;
}

function markerOf(source: PartitionLog): string {
  return `${encodeURI(source.directory)}\n`;
}
