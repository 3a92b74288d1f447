import type { PartitionCopy, RecordFile, Snapshot } from "../format/manifest.ts";
import { bytesIn, fromSnapshot, usableSnapshots } from "../format/snapshots.ts";
import { endsBefore } from "./expiry.ts";
import { deletedBefore, maySettleMissingValues } from "./holds.ts";

/** Decides, without I/O, when a compacted partition gets a snapshot, and which snapshots it keeps. */

/** A restore may be this many times as large as the source's log, plus `SLACK_BYTES`, before a snapshot is due. */
const SIZE_RATIO_MAX = 1.25;
const SLACK_BYTES = 64 * 1024;
/** The older snapshots are at least this share of `--keep` apart. */
const SPACING_SHARE = 0.5;

/** The files of the newest state, with the held values. */
export function newestFiles(partition: PartitionCopy): RecordFile[] {
  const snapshot = partition.snapshots?.findLast(hasHeld);
  const newest = snapshot === undefined ? partition : fromSnapshot(partition, snapshot);
  return newest.files.filter((_, index) => !endsBefore(newest, index, deletedBefore(partition)));
}

function hasHeld({ withoutHeld }: Snapshot): boolean {
  return withoutHeld !== true;
}

/** Whether a restore could bring back keys that the source has deleted, because their tombstones were missed. */
export function mayHaveDeletedKeys({ mayLackTombstones, deletionsChecked, lost, snapshots }: PartitionCopy): boolean {
  if (mayLackTombstones !== true) return false;
  return deletionsChecked !== true || (lost !== undefined && snapshots?.at(-1)?.withoutHeld !== true);
}

export function needsSnapshot(partition: PartitionCopy, sourceBytes: number): boolean {
  if (maySettleMissingValues(partition)) return newestFiles(partition).length > 0;
  const expectedBytes = sourceBytes + (partition.surplusBytes ?? 0);
  return bytesIn(newestFiles(partition)) > SIZE_RATIO_MAX * expectedBytes + SLACK_BYTES;
}

/** The newest snapshot that lacks only records which the source has not had for `keepMs`. */
export function matureSnapshot(partition: PartitionCopy, keepMs: number): Snapshot | undefined {
  return usableSnapshots(partition)
    .filter(hasHeld)
    .findLast(({ ageMs = 0 }) => ageMs >= keepMs);
}

/** A restore needs the newest usable snapshot, and pruning a few older ones. The partition's own files cover the others. */
export function snapshotsToKeep(partition: PartitionCopy, keepMs: number): Snapshot[] {
  const usable = usableSnapshots(partition);
  const kept: Snapshot[] = [];
  for (const snapshot of partition.snapshots ?? []) {
    const before = kept.findLast(hasHeld);
    const isApart = before === undefined || (before.ageMs ?? 0) - (snapshot.ageMs ?? 0) >= SPACING_SHARE * keepMs;
    const newest = hasHeld(snapshot) ? usable.findLast(hasHeld) : usable.at(-1);
    const isSuperseded = usable.includes(snapshot) && snapshot !== newest;
    if ((isApart && hasHeld(snapshot)) || !isSuperseded) kept.push(snapshot);
  }
  return kept;
}
