import { assert } from "../../../lib/assert.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import type { PartitionCopy, RecordFile, Snapshot } from "./manifest.ts";

/**
 * A snapshot holds those of a partition's stored records that the source's compaction had left at one time. It can stand
 * in for the files before its end. docs/internals/backup.md explains the design.
 */

export function allFilesOf({ files, snapshots = [] }: PartitionCopy): RecordFile[] {
  return [...files, ...snapshots.flatMap((snapshot) => snapshot.files)];
}

export function recordsIn(files: readonly RecordFile[]): number {
  return sumOf(files, ({ records }) => records);
}

export function bytesIn(files: readonly RecordFile[]): number {
  return sumOf(files, ({ bytes }) => bytes);
}

/** The snapshots with which the records before `endOffset` still have a value for every key. Oldest first. */
export function usableSnapshots({ snapshots = [], next }: PartitionCopy, endOffset = next): Snapshot[] {
  return snapshots.filter(({ sourceEnd }) => sourceEnd <= endOffset);
}

/** The partition with the snapshot in place of its first files. The records behind the snapshot keep their positions. */
export function fromSnapshot(partition: PartitionCopy, snapshot: Snapshot): PartitionCopy {
  const { files, end } = snapshot;
  const prunedRecords = end.position - recordsIn(files);
  assert(prunedRecords >= 0, "a snapshot has only records that were copied");
  return {
    ...partition,
    files: [...files, ...partition.files.filter(({ offset }) => offset >= end.offset)],
    prunedRecords,
    compactedEnd: end,
    snapshots: partition.snapshots?.slice(partition.snapshots.indexOf(snapshot) + 1),
  };
}

/** Whether later records may be added to the file. No file spans the end of a snapshot. */
export function mayGrow({ snapshots, compactedEnd }: PartitionCopy, { offset }: RecordFile): boolean {
  const end = snapshots?.at(-1)?.end ?? compactedEnd;
  return offset >= (end?.offset ?? 0);
}
