import type { Admin } from "../../admin/admin.ts";
import { ErrorCode, errorName } from "../../kafka/protocol/error-codes.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { contentsOf, type Contents } from "../check.ts";
import type { PartitionCopy } from "../format/manifest.ts";
import { Meter, Transfer, type TransferOptions } from "../transfer.ts";
import { saveAccess } from "./access.ts";
import { Copier } from "./copy-partition.ts";
import { readGroupOffsets, updateGroups } from "./groups.ts";
import { Store } from "./store.ts";
import { surveyTopics } from "./topics.ts";

export interface BackupResult {
  /** What this run added. */
  readonly copied: { readonly records: number; readonly bytes: number };
  readonly contents: Contents;
  readonly notices: readonly string[];
  readonly problems: readonly string[];
}

/**
 * Adds to the backup what the cluster has committed since the last run. What the cluster does not deliver becomes a
 * problem, and the rest is still copied. Rejects if the directory cannot be used or written.
 */
export async function backUp(admin: Admin, options: TransferOptions): Promise<BackupResult> {
  const transfer = new Transfer(admin, options);
  const { clusterId } = await admin.cluster.cluster();
  const store = await Store.open(admin.client.host, options.directory, clusterId);
  try {
    const copied = await copyCluster(transfer, store);
    return { copied, contents: contentsOf(store.manifest), notices: transfer.notices, problems: transfer.problems };
  } finally {
    await store.close();
  }
}

async function copyCluster(transfer: Transfer, store: Store): Promise<BackupResult["copied"]> {
  const { manifest } = store;
  manifest.startedMs = transfer.admin.client.host.clock.wallMs();
  // Before the end offsets, so that no group is ahead of the records.
  const groups = await readGroupOffsets(transfer);
  const { copies, work } = await surveyTopics(transfer, store);
  for (const copy of copies) updateGroups(copy, groups);
  await saveAccess(transfer, store);
  manifest.problems = [...transfer.problems];
  await store.checkpoint();

  const offsets = work.reduce((sum, { copy, end }) => sum + Math.max(0, end - copy.next), 0);
  const meter = new Meter("copying", work.length, offsets, transfer.options.onProgress);
  const copier = new Copier(transfer, store, meter);
  const compacted = new Set<string>();
  try {
    await transfer.inLanes(work, async (one, channel) => {
      const skippedBefore = skippedOffsets(one.copy);
      const problem = one.code === ErrorCode.NONE ? await copier.copy(one, one.end, channel) : errorName(one.code);
      if (problem !== undefined)
        transfer.problems.push(
          `${one.topic}-${one.partition} is copied only up to offset ${one.copy.next}: ${problem}.`,
        );
      if (one.mayMissTombstones && skippedOffsets(one.copy) > skippedBefore) compacted.add(one.topic);
      meter.advance(0, 0, 1);
    });
  } catch (error) {
    await store.checkpoint().catch(ignoreOperational);
    throw error;
  }
  await store.checkpoint();
  for (const topic of compacted)
    transfer.notice(
      `Topic ${topic}: the last run is older than delete.retention.ms, so tombstones may have been missed, and a ` +
        "restore could bring back deleted keys. Back up into a new directory, and then more often.",
    );
  return { records: copier.records, bytes: meter.bytes };
}

function skippedOffsets({ next, files }: PartitionCopy): number {
  return files.reduce((rest, { records }) => rest - records, next);
}
