import { assert } from "../../../lib/assert.ts";
import type { Manifest, PartitionCopy, RecordFile, TopicCopy } from "../format/manifest.ts";
import { recordsIn } from "../format/snapshots.ts";
import { prunableBefore, type Prunable } from "./plan.ts";

/**
 * Counts the time until a backup gives up a file, without I/O. A file's time begins when a complete run finds that the
 * source has none of its records. So neither a record's timestamp nor a mistaken deletion can shorten it.
 */

const DAY_MS = 86_400_000;

/** A long pause may be a clock that has jumped. */
export function countedMs(elapsedMs: number, keepMs = 0): number {
  const stepMsMax = Math.max(DAY_MS, Math.ceil(keepMs / 4));
  return Math.min(Math.max(0, elapsedMs), stepMsMax);
}

/** Adds the time since the run before to the snapshots, and to the files that are gone from the source. Only for a complete run. */
export function ageFiles(copies: readonly Prunable[], elapsedMs: number, keepMs = 0): void {
  const stepMs = countedMs(elapsedMs, keepMs);
  for (const prunable of copies) {
    const canExpire = prunable.kind !== "nothing";
    for (const [number, partition] of prunable.copy.partitions.entries()) {
      for (const snapshot of partition.snapshots ?? []) snapshot.ageMs = canExpire ? (snapshot.ageMs ?? 0) + stepMs : 0;
      for (const [index, file] of partition.files.entries()) {
        const isGone = endsBefore(partition, index, prunableBefore(prunable, number));
        if (isGone) file.goneForMs = file.goneForMs === undefined ? 0 : file.goneForMs + stepMs;
        else file.goneForMs = undefined;
      }
    }
  }
}

/** Takes the files that have been gone for `keepMs` out of the manifest. */
export function dropExpired(manifest: Manifest, copies: readonly Prunable[], keepMs: number): void {
  for (const prunable of copies) {
    const { kind, copy: topic } = prunable;
    if (kind === "obsolete-records")
      for (const [number, partition] of topic.partitions.entries())
        dropFromStart(partition, prunableBefore(prunable, number), keepMs);
    else if (kind === "whole-copy" && isCopyExpired(topic, keepMs)) {
      topic.prunedMs = manifest.startedMs;
      topic.groups = [];
      topic.zookeeperGroups = undefined;
      topic.partitions = topic.partitions.map(withoutRecords);
    }
  }
}

/** Whether all records of the file with this index lie before `offset`. */
export function endsBefore({ files, next }: PartitionCopy, index: number, offset: number): boolean {
  return (files[index + 1]?.offset ?? next) <= offset;
}

function isExpired({ goneForMs }: RecordFile, keepMs: number): boolean {
  return goneForMs !== undefined && goneForMs >= keepMs;
}

export function isCopyExpired({ partitions }: TopicCopy, keepMs: number): boolean {
  const files = partitions.flatMap((partition) => partition.files);
  return files.length > 0 && files.every((file) => isExpired(file, keepMs));
}

/** How many of the first files may go. The last file stays, because the next run recognizes the partition by its last record. */
export function expiredFiles({ files }: PartitionCopy, keepMs: number): number {
  return Math.max(
    0,
    files.findIndex((file) => file === files.at(-1) || !isExpired(file, keepMs)),
  );
}

function dropFromStart(partition: PartitionCopy, start: number, keepMs: number): void {
  const { files, prunedRecords = 0 } = partition;
  const firstKept = expiredFiles(partition, keepMs);
  if (firstKept === 0) return;
  assert(endsBefore(partition, firstKept - 1, start), "the source has none of the pruned records");
  const dropped = files.splice(0, firstKept);
  const first = prunedRecords + recordsIn(dropped);
  partition.prunedRecords = first;
  partition.snapshots &&= partition.snapshots.filter(({ end }) => end.position > first);
}

function withoutRecords({ next, files, prunedRecords = 0 }: PartitionCopy): PartitionCopy {
  return { next, complete: true, files: [], prunedRecords: prunedRecords + recordsIn(files) };
}
