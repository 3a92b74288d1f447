import { posix } from "node:path";
import type { Disk } from "../../host/disk.ts";
import { partitionDirectory, type Manifest, type PartitionCopy, type TopicCopy } from "../format/manifest.ts";
import type { Store } from "../save/store.ts";
import { dropExpired, recordsIn } from "./expiry.ts";

export interface Pruned {
  readonly records: number;
  readonly bytes: number;
}

/** Only for a complete run. Files are deleted after the manifest without them is on the disk. */
export async function prune(disk: Disk, store: Store, copies: readonly TopicCopy[], keepMs: number): Promise<Pruned> {
  const dropped = dropExpired(store.manifest, copies, keepMs);
  if (dropped.length > 0) await store.checkpoint();
  await deletePrunedFiles(disk, store.root, store.manifest);
  return { records: recordsIn(dropped), bytes: dropped.reduce((sum, { bytes }) => sum + bytes, 0) };
}

/** Looks at the directories, so it also finds what an interrupted run has left. */
async function deletePrunedFiles(disk: Disk, root: string, { topics }: Manifest): Promise<void> {
  for (const topic of topics) {
    if (topic.prunedMs !== undefined) await disk.removeDirectory(posix.dirname(partitionDirectory(root, topic, 0)));
    for (const [index, partition] of topic.partitions.entries())
      await deleteBeforeFirstFile(disk, partitionDirectory(root, topic, index), partition);
  }
}

async function deleteBeforeFirstFile(disk: Disk, directory: string, partition: PartitionCopy): Promise<void> {
  const [first] = partition.files;
  if (first === undefined || partition.prunedRecords === undefined) return;
  for (const { name } of await disk.readDirectory(directory)) {
    const isPruned = /^\d{20}\.log$/.test(name) && Number.parseInt(name, 10) < first.offset;
    if (isPruned) await disk.remove(`${directory}/${name}`);
  }
}
