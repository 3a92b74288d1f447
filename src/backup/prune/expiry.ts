import { isRetentionSuspended } from "../../marks/suspended-retention.ts";
import { assert } from "../../lib/assert.ts";
import type { TopicSettings } from "../cluster-reads.ts";
import type { Manifest, PartitionCopy, RecordFile, TopicCopy } from "../format/manifest.ts";
import { recordsIn } from "../format/snapshots.ts";
import { copiesBeingRestored, newestFragments } from "../unfinished-restores.ts";
import { hasOwnConfigs } from "../topic-configs.ts";
import { deletedBefore, heldCopies } from "./holds.ts";

/**
 * Decides which record files a backup gives up, without I/O. A file's time begins when a complete run finds that the
 * source has none of its records. So neither a record's timestamp nor a mistaken deletion can shorten it.
 */

const DAY_MS = 86_400_000;

/**
 * The copies that may age and expire in a run that found topics with these `settings`. An unfinished restore still needs
 * its copy. A run that has `selected` some topics cannot tell whether the others are being restored.
 */
export function copiesToAge(
  manifest: Manifest,
  settings: Iterable<TopicSettings>,
  selected: readonly string[] | undefined,
): TopicCopy[] {
  const substitutes = newestFragments(manifest).map(({ substitute }) => substitute);
  const needed = new Set([...copiesBeingRestored(manifest, settings), ...substitutes, ...heldCopies(manifest)]);
  return manifest.topics.filter(({ name }) => selected?.includes(name) ?? true).filter((copy) => !needed.has(copy));
}

/** Adds the time since the run before to the snapshots, and to the files that are gone from the source. Only for a complete run. */
export function ageFiles(copies: readonly TopicCopy[], elapsedMs: number, keepMs = 0): void {
  // A long pause may be a clock that has jumped.
  const stepMsMax = Math.max(DAY_MS, Math.ceil(keepMs / 4));
  const stepMs = Math.min(Math.max(0, elapsedMs), stepMsMax);
  for (const topic of copies) {
    const canExpire = isPrunable(topic);
    for (const partition of topic.partitions) {
      for (const snapshot of partition.snapshots ?? []) snapshot.ageMs = canExpire ? (snapshot.ageMs ?? 0) + stepMs : 0;
      for (const [index, file] of partition.files.entries()) {
        const isGone = topic.retiredMs !== undefined || isFileDeleted(partition, index);
        if (canExpire && isGone) file.goneForMs = file.goneForMs === undefined ? 0 : file.goneForMs + stepMs;
        else file.goneForMs = undefined;
      }
    }
  }
}

/** A cluster without records may have lost them all, and then the backup is all that is left. */
export function mayHaveLostAll({ topics }: Manifest): boolean {
  return !topics.some(hasLiveRecords);
}

/** Takes the files that have been gone for `keepMs` out of the manifest. */
export function dropExpired(manifest: Manifest, copies: readonly TopicCopy[], keepMs: number): void {
  const isExpired = ({ goneForMs }: RecordFile): boolean => goneForMs !== undefined && goneForMs >= keepMs;
  for (const topic of copies) {
    const files = topic.partitions.flatMap((partition) => partition.files);
    if (topic.retiredMs === undefined) for (const partition of topic.partitions) dropFromStart(partition, isExpired);
    else if (files.length > 0 && files.every(isExpired)) {
      topic.prunedMs = manifest.startedMs;
      topic.groups = [];
      topic.zookeeperGroups = undefined;
      topic.partitions = topic.partitions.map(withoutRecords);
    }
  }
}

/** After a recovery, the topic's configs may be wrong or unknown. */
export function isPrunable(topic: TopicCopy): boolean {
  return hasOwnConfigs(topic) && !isRetentionSuspended(topic.configs);
}

export function isFileDeleted(partition: PartitionCopy, index: number): boolean {
  const end = partition.files[index + 1]?.offset ?? partition.next;
  return end <= deletedBefore(partition);
}

function hasLiveRecords({ retiredMs, partitions }: TopicCopy): boolean {
  if (retiredMs !== undefined) return false;
  return partitions.some(({ last, sourceStart = 0 }) => last !== undefined && last.offset >= sourceStart);
}

/** The last file stays, because the next run recognizes the partition by its last record. */
function dropFromStart(partition: PartitionCopy, isExpired: (file: RecordFile) => boolean): void {
  const { files, prunedRecords = 0 } = partition;
  const firstKept = files.findIndex((file) => file === files.at(-1) || !isExpired(file));
  if (firstKept <= 0) return;
  assert(isFileDeleted(partition, firstKept - 1), "the source has none of the pruned records");
  const dropped = files.splice(0, firstKept);
  const first = prunedRecords + recordsIn(dropped);
  partition.prunedRecords = first;
  partition.snapshots &&= partition.snapshots.filter(({ end }) => end.position > first);
}

function withoutRecords({ next, files, prunedRecords = 0 }: PartitionCopy): PartitionCopy {
  return { next, complete: true, files: [], prunedRecords: prunedRecords + recordsIn(files) };
}
