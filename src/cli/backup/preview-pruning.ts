import { requireTopics } from "../../disaster-recovery/backup/check.ts";
import { storedRecordsOf } from "../../disaster-recovery/backup/copies.ts";
import { partitionDirectory, requireManifest, type Manifest } from "../../disaster-recovery/backup/format/manifest.ts";
import { fromSnapshot } from "../../disaster-recovery/backup/format/snapshots.ts";
import { ageFiles, dropExpired } from "../../disaster-recovery/backup/prune/expiry.ts";
import { planPruning, prunableBefore, type Prunable } from "../../disaster-recovery/backup/prune/plan.ts";
import { proveSnapshot } from "../../disaster-recovery/backup/prune/prove-snapshot.ts";
import { matureSnapshot } from "../../disaster-recovery/backup/prune/snapshot-rules.ts";
import { ignoreOperational, UsageError } from "../../lib/error.ts";
import { counted } from "../../lib/text/wording.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import type { BackupArguments } from "./backup.ts";
import { conclude, withProgress } from "./transfer.ts";

/** `odradek backup --dry-run`. Its figures are upper bounds, because a run may find reasons in the cluster to keep more. */
export async function previewPruning(path: string, options: BackupArguments, io: AdminIo): Promise<number> {
  const { keep: keepMs, topic: topics } = options;
  if (keepMs === undefined) throw new UsageError("--dry-run needs --keep: without it, a backup deletes no records");
  const { manifest, copies } = await withProgress(path, options, io, async (common) => {
    const found = await requireManifest(io.host.disk, common.directory);
    requireTopics(found, common);
    const plan = planPruning(found, [], topics);
    for (const prunable of plan.copies) await dropUnprovenSnapshots(io, common.directory, prunable);
    return { manifest: found, copies: plan.copies };
  });
  ageFiles(copies, io.host.clock.wallMs() - manifest.startedMs, keepMs);
  const wouldPrune = copies
    .map((one) => ({ topic: one.copy.name, copy: one.copy.number, records: pruneInMemory(manifest, one, keepMs) }))
    .filter(({ records }) => records > 0);
  const lines = wouldPrune.map(
    ({ topic, copy, records }) => `Would prune up to ${counted(records, "record")} of ${topic}, copy ${copy}.`,
  );
  const result = { wouldPrune, problems: [] };
  return conclude(result, options, io, lines.length === 0 ? ["Would prune nothing."] : lines);
}

/** A run would drop them too, like damaged ones. */
async function dropUnprovenSnapshots({ host }: AdminIo, root: string, prunable: Prunable): Promise<void> {
  const { kind, copy } = prunable;
  if (kind !== "obsolete-records") return;
  for (const [index, partition] of copy.partitions.entries()) {
    const ownFiles = {
      directory: partitionDirectory(root, copy, index),
      files: partition.files,
      start: prunableBefore(prunable, index),
    };
    for (const snapshot of partition.snapshots ?? [])
      if ((await proveSnapshot(host, ownFiles, snapshot).catch(ignoreOperational)) !== true)
        partition.snapshots &&= partition.snapshots.filter((other) => other !== snapshot);
  }
}

function pruneInMemory(manifest: Manifest, prunable: Prunable, keepMs: number): number {
  const { kind, copy } = prunable;
  const before = storedRecordsOf(copy);
  if (kind === "obsolete-records")
    copy.partitions = copy.partitions.map((partition) => {
      const snapshot = matureSnapshot(partition, keepMs);
      return snapshot === undefined ? partition : fromSnapshot(partition, snapshot);
    });
  dropExpired(manifest, [prunable], keepMs);
  return before - storedRecordsOf(copy);
}
