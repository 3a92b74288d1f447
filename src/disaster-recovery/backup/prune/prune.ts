import { posix } from "node:path";
import type { Disk } from "../../../host/disk.ts";
import { ignoreCodes, ignoreOperational } from "../../../lib/error.ts";
import { contentsOf } from "../check.ts";
import {
  isRecordFileName,
  partitionDirectory,
  recordFilePath,
  type RecordFile,
  type PartitionCopy,
  type TopicCopy,
} from "../format/manifest.ts";
import { heldListName, isHeldListName } from "../format/held-lists.ts";
import { historyDirectory } from "../format/history.ts";
import { visitBatches } from "../format/record-files.ts";
import { allFilesOf, fromSnapshot } from "../format/snapshots.ts";
import { filesOf } from "../remote/layout.ts";
import type { Remote } from "../remote/remote.ts";
import type { TopicConfigs } from "../save/configs.ts";
import type { Store, Upkeep } from "../save/store.ts";
import type { Transfer } from "../transfer.ts";
import { countedMs, dropExpired } from "./expiry.ts";
import { dropDamagedSnapshot, reportFailure } from "./failures.ts";
import { dropOldHistory } from "./history.ts";
import { missingSpans } from "./holds.ts";
import { mergeFiles } from "./merge-files.ts";
import { prunableBefore, type PruningPlan } from "./plan.ts";
import { proveSnapshot } from "./prove-snapshot.ts";
import { matureSnapshot, snapshotsToKeep } from "./snapshot-rules.ts";
import { spareWholeCut } from "./spare-cut.ts";
import { takeSnapshots } from "./take-snapshots.ts";
import { pruneVersions } from "./versions.ts";

export interface Pruned {
  readonly records: number;
  readonly bytes: number;
}

interface CompleteRun extends Upkeep {
  readonly transfer: Transfer;
  readonly store: Store;
  readonly plan: PruningPlan;
  readonly configs: TopicConfigs;
  readonly copiedBytes: number;
  /** Since the run before. */
  readonly elapsedMs: number;
}

/** Keeps the backup's size and its number of files in line with the source. Prunes first, because the rest needs space. */
export async function shrink(run: CompleteRun): Promise<Pruned | undefined> {
  const { transfer, store, plan, keepMs, remote } = run;
  const copies = plan.copies.map(({ copy }) => copy);
  const pruned = keepMs === undefined ? undefined : await prune(run, keepMs);
  const hasSnapshots = await takeSnapshots(transfer, store, plan, run.configs, run);
  const hasMerged = remote !== undefined && (await mergeFiles(transfer, store.manifest, copies, run.copiedBytes));
  if (hasSnapshots || hasMerged) {
    await store.checkpoint();
    await deleteUnlistedFiles(transfer.host.disk, store);
  }
  return pruned;
}

/** Files are deleted after the manifest without them is on the disk. */
async function prune(run: CompleteRun, keepMs: number): Promise<Pruned> {
  const { transfer, store, plan } = run;
  const { manifest } = store;
  const before = contentsOf(manifest);
  await proveSnapshots(run);
  if (!plan.isPostponed) {
    const { copies, notice } = spareWholeCut(manifest, plan.copies, {
      keepMs,
      stepMs: countedMs(run.elapsedMs, keepMs),
      // A standby has applied the records, and its directory promises nothing older than `keepMs`.
      ...(run.appliedCopies !== undefined && { waitMs: 0 }),
    });
    if (notice !== undefined) {
      transfer.notice(notice);
      await store.checkpoint();
    }
    await replaceWithSnapshots(run, new Set(copies.map(({ copy }) => copy)), keepMs);
    dropExpired(manifest, copies, keepMs);
    // One run whose clock has jumped ahead must not drop it all.
    if (dropOldHistory(manifest, manifest.startedMs - Math.max(0, run.elapsedMs) - keepMs)) await store.checkpoint();
    if (run.prunesVersions === true) await pruneVersions(transfer.host.disk, store, keepMs);
  }
  for (const partition of plan.copies.flatMap(({ copy }) => copy.partitions))
    partition.snapshots &&= snapshotsToKeep(partition, keepMs);
  const after = contentsOf(manifest);
  if (after.bytes !== before.bytes) await store.checkpoint();
  await deleteUnlistedFiles(transfer.host.disk, store);
  return { records: Math.max(0, before.records - after.records), bytes: before.bytes - after.bytes };
}

/** A snapshot without proof is dropped, and taken again from the partition's own files. */
async function proveSnapshots({ transfer, store, plan }: CompleteRun): Promise<void> {
  let hasChanged = false;
  for (const prunable of plan.copies.filter(({ kind }) => kind === "obsolete-records")) {
    const { copy: topic } = prunable;
    for (const [index, partition] of topic.partitions.entries())
      for (const snapshot of partition.snapshots?.filter(({ proven }) => !proven) ?? []) {
        const directory = partitionDirectory(store.root, topic, index);
        const ownFiles = { directory, files: partition.files, start: prunableBefore(prunable, index) };
        const isProven = await proveSnapshot(transfer.host, ownFiles, snapshot)
          .catch(dropDamagedSnapshot(transfer, directory, partition))
          .catch(reportFailure(transfer, `check a snapshot of ${topic.name}-${index}`));
        if (isProven === true) snapshot.proven = true;
        if (isProven === false) partition.snapshots &&= partition.snapshots.filter((other) => other !== snapshot);
        hasChanged = true;
      }
  }
  if (hasChanged) await store.checkpoint();
}

/** A partition gives up its first files only for a snapshot that is intact, and that the remote has too. */
async function replaceWithSnapshots(
  { transfer, store, plan, remote }: CompleteRun,
  allowed: ReadonlySet<TopicCopy>,
  keepMs: number,
): Promise<void> {
  let unsent: Set<RecordFile | undefined> | undefined;
  for (const { kind, copy: topic } of plan.copies.filter(({ copy }) => copy.retiredMs === undefined))
    for (const [index, partition] of topic.partitions.entries()) {
      const mature = kind === "obsolete-records" && allowed.has(topic) ? matureSnapshot(partition, keepMs) : undefined;
      const directory = partitionDirectory(store.root, topic, index);
      let isReady = false;
      for (const snapshot of partition.snapshots ?? []) {
        const awaited = (unsent ??= await findUnsent(store, remote));
        const isSent = !snapshot.files.some((file) => awaited.has(file));
        // One that is still unsent may be what has stopped the upload.
        if (isSent && snapshot !== mature) continue;
        try {
          await visitBatches(transfer.host, directory, snapshot.files);
          isReady ||= isSent;
        } catch (error) {
          dropDamagedSnapshot(transfer, directory, partition)(error);
        }
      }
      if (mature?.proven === true && isReady) topic.partitions[index] = fromSnapshot(partition, mature);
    }
}

/** If the remote is unreachable, these are all files, and the upload will report why. */
async function findUnsent({ root, manifest }: Store, remote: Remote | undefined): Promise<Set<RecordFile | undefined>> {
  if (remote === undefined) return new Set();
  const listing = await remote.subfolder(manifest.id).list().catch(ignoreOperational);
  const unsent = filesOf(root, "", manifest).filter(
    ({ remoteName, entry }) => listing?.get(remoteName) !== entry?.bytes,
  );
  return new Set(unsent.map(({ entry }) => entry));
}

/** Looks at the directories, so it also finds what an interrupted run has left. */
export async function deleteUnlistedFiles(
  disk: Disk,
  { root, manifest }: Pick<Store, "root" | "manifest">,
): Promise<void> {
  await keepListed(disk, historyDirectory(root), { files: manifest.history ?? [], next: 0, complete: true });
  const folders = (await disk.readDirectory(`${root}/topics`).catch(ignoreCodes("ENOENT"))) ?? [];
  const present = new Set(folders.map(({ name }) => name));
  for (const topic of manifest.topics) {
    const folder = posix.dirname(partitionDirectory(root, topic, 0));
    if (!present.has(posix.basename(folder))) continue;
    if (topic.prunedMs !== undefined) await disk.removeDirectory(folder);
    for (const [index, partition] of topic.partitions.entries())
      if (partition.files.length > 0) await keepListed(disk, partitionDirectory(root, topic, index), partition);
  }
}

async function keepListed(disk: Disk, directory: string, partition: PartitionCopy): Promise<void> {
  const listed = new Set(allFilesOf(partition).map((file) => recordFilePath(directory, file)));
  for (const span of Object.values(missingSpans(partition)))
    if (span !== undefined) listed.add(`${directory}/${heldListName(span)}`);
  for (const { name } of (await disk.readDirectory(directory).catch(ignoreCodes("ENOENT"))) ?? []) {
    const isOurs = isRecordFileName(name) || isHeldListName(name);
    if (isOurs && !listed.has(`${directory}/${name}`)) await disk.remove(`${directory}/${name}`);
  }
}
