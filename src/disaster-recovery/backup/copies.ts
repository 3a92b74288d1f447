import type { Disk } from "../../host/disk.ts";
import { requireTopics } from "./check.ts";
import {
  requireManifest,
  type Manifest,
  type PartitionCopy,
  type RecordFile,
  type TopicCopy,
} from "./format/manifest.ts";
import { allFilesOf, bytesIn, recordsIn } from "./format/snapshots.ts";
import { isFragment } from "./unfinished-restores.ts";
import type { TransferOptions } from "./transfer.ts";

/** Describes the copies of a backup's topics. A topic gets another copy whenever it is recreated or truncated. */

export interface CopySummary extends Readonly<Record<"copy" | "partitions" | "records" | "bytes" | "groups", number>> {
  readonly topic: string;
  readonly lastSeen: string;
  readonly state: "current" | "deleted" | "replaced" | "half-restored" | "pruned";
  readonly complete: boolean;
}

/** By topic, and then oldest first. Reads only the manifest. */
export async function listCopies(
  disk: Disk,
  options: Pick<TransferOptions, "directory" | "topics">,
): Promise<CopySummary[]> {
  const manifest = await requireManifest(disk, options.directory);
  requireTopics(manifest, options);
  const newest = new Map(manifest.topics.map((copy) => [copy.name, copy]));
  return manifest.topics
    .filter(({ name }) => options.topics?.includes(name) ?? true)
    .toSorted((a, b) => Number(a.name > b.name) - Number(a.name < b.name))
    .map((copy) => ({
      topic: copy.name,
      copy: copy.number,
      partitions: copy.partitions.length,
      records: storedRecordsOf(copy),
      bytes: bytesIn(copy.partitions.flatMap(allFilesOf)),
      groups: new Set(copy.groups.map(({ group }) => group)).size,
      lastSeen: new Date(copy.seenMs).toISOString(),
      state: stateOf(manifest, copy, newest.get(copy.name) === copy),
      complete: copy.partitions.every(({ complete }) => complete),
    }));
}

function stateOf(manifest: Manifest, copy: TopicCopy, isNewest: boolean): CopySummary["state"] {
  if (copy.prunedMs !== undefined) return "pruned";
  if (isFragment(manifest, copy)) return "half-restored";
  if (!isNewest) return "replaced";
  return copy.retiredMs === undefined ? "current" : "deleted";
}

export function storedRecordsOf({ partitions }: TopicCopy): number {
  return partitions.flatMap(({ files }) => files).reduce((sum, { records }) => sum + records, 0);
}

/** The position behind the last record. A record's position is the number of records that were copied before it. */
export function endPositionOf({ files, prunedRecords = 0 }: PartitionCopy): number {
  return files.reduce((sum, { records }) => sum + records, prunedRecords);
}

const RECORD_BYTES_USUAL = 1024;

/** An estimate for the partition's newest records. */
export function bytesPerRecord(files: readonly RecordFile[]): number {
  const newest = files.slice(-2);
  return recordsIn(newest) === 0 ? RECORD_BYTES_USUAL : bytesIn(newest) / recordsIn(newest);
}

/** The options of `restore` that select this copy. */
export function copyOptions({ name, number }: TopicCopy): string {
  return `--topic ${name} --copy ${number}`;
}
