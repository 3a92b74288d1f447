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

/** The files from which the newest state is restored. */
export function newestFiles(partition: PartitionCopy): RecordFile[] {
  const snapshot = partition.snapshots?.at(-1);
  const newest = snapshot === undefined ? partition : fromSnapshot(partition, snapshot);
  return newest.files.filter((_, index) => !endsBefore(newest, index, deletedBefore(partition)));
}

export function needsSnapshot(partition: PartitionCopy, sourceBytes: number): boolean {
  if (maySettleMissingValues(partition)) return newestFiles(partition).length > 0;
  const expectedBytes = sourceBytes + (partition.surplusBytes ?? 0);
  return bytesIn(newestFiles(partition)) > SIZE_RATIO_MAX * expectedBytes + SLACK_BYTES;
}

/** The newest snapshot that lacks only records which the source has not had for `keepMs`. */
export function matureSnapshot(partition: PartitionCopy, keepMs: number): Snapshot | undefined {
  return usableSnapshots(partition).findLast(({ ageMs = 0 }) => ageMs >= keepMs);
}

/** A restore needs the newest usable snapshot, and pruning a few older ones. The partition's own files cover the others. */
export function snapshotsToKeep(partition: PartitionCopy, keepMs: number): Snapshot[] {
  const usable = usableSnapshots(partition);
  const kept: Snapshot[] = [];
  for (const snapshot of partition.snapshots ?? []) {
    const before = kept.at(-1);
    const isApart = before === undefined || (before.ageMs ?? 0) - (snapshot.ageMs ?? 0) >= SPACING_SHARE * keepMs;
    const isSuperseded = usable.includes(snapshot) && snapshot !== usable.at(-1);
    if (isApart || !isSuperseded) kept.push(snapshot);
  }
  return kept;
}
