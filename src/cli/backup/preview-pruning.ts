import { requireTopics } from "../../backup/check.ts";
import { storedRecordsOf } from "../../backup/copies.ts";
import { partitionDirectory, requireManifest, type Manifest, type TopicCopy } from "../../backup/format/manifest.ts";
import { fromSnapshot } from "../../backup/format/snapshots.ts";
import { ageFiles, copiesToAge, dropExpired } from "../../backup/prune/expiry.ts";
import { deletedBefore } from "../../backup/prune/holds.ts";
import { proveSnapshot } from "../../backup/prune/prove-snapshot.ts";
import { matureSnapshot } from "../../backup/prune/snapshot-rules.ts";
import { ignoreOperational, UsageError } from "../../lib/error.ts";
import { counted } from "../../lib/text/wording.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import type { BackupArguments } from "./backup.ts";
import { conclude, withProgress } from "./transfer.ts";

/** `odradek backup --dry-run`. Its figures are upper bounds, because a run may find reasons in the cluster to keep more. */
export async function previewPruning(path: string, options: BackupArguments, io: AdminIo): Promise<number> {
  const { keep: keepMs, topic: topics } = options;
  if (keepMs === undefined) throw new UsageError("--dry-run needs --keep: without it, a backup deletes no records");
  const manifest = await withProgress(path, options, io, async (common) => {
    const found = await requireManifest(io.host.disk, common.directory);
    requireTopics(found, common);
    for (const copy of copiesToAge(found, [], topics)) await dropUnprovenSnapshots(io, common.directory, copy);
    return found;
  });
  const copies = copiesToAge(manifest, [], topics);
  ageFiles(copies, io.host.clock.wallMs() - manifest.startedMs, keepMs);
  const wouldPrune = copies
    .map((copy) => ({ topic: copy.name, copy: copy.number, records: pruneInMemory(manifest, copy, keepMs) }))
    .filter(({ records }) => records > 0);
  const lines = wouldPrune.map(
    ({ topic, copy, records }) => `Would prune up to ${counted(records, "record")} of ${topic}, copy ${copy}.`,
  );
  const result = { wouldPrune, problems: [] };
  return conclude(result, options, io, lines.length === 0 ? ["Would prune nothing."] : lines);
}

/** A run would drop them too, like damaged ones. */
async function dropUnprovenSnapshots({ host }: AdminIo, root: string, copy: TopicCopy): Promise<void> {
  for (const [index, partition] of copy.partitions.entries()) {
    const ownFiles = {
      directory: partitionDirectory(root, copy, index),
      files: partition.files,
      start: deletedBefore(partition),
    };
    for (const snapshot of partition.snapshots ?? [])
      if ((await proveSnapshot(host, ownFiles, snapshot).catch(ignoreOperational)) !== true)
        partition.snapshots &&= partition.snapshots.filter((other) => other !== snapshot);
  }
}

function pruneInMemory(manifest: Manifest, copy: TopicCopy, keepMs: number): number {
  const before = storedRecordsOf(copy);
  if (copy.retiredMs === undefined)
    copy.partitions = copy.partitions.map((partition) => {
      const snapshot = matureSnapshot(partition, keepMs);
      return snapshot === undefined ? partition : fromSnapshot(partition, snapshot);
    });
  dropExpired(manifest, [copy], keepMs);
  return before - storedRecordsOf(copy);
}
