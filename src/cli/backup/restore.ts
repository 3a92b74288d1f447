import type { ClusterTarget } from "../../admin/health/target.ts";
import { restore as restoreBackup } from "../../backup/restore/restore.ts";
import { UsageError } from "../../lib/error.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { conclude, contentsText, metadataText, transfer, type TransferArguments } from "./transfer.ts";

/** `odradek restore`, once its cluster is known. */

export interface RestoreArguments extends TransferArguments {
  readonly metadataOnly?: boolean;
  readonly partition?: readonly number[];
  readonly append?: boolean;
  readonly until?: number;
  readonly keepRecords?: boolean;
  readonly allowIncomplete?: boolean;
  readonly newestOffsets?: boolean;
}

export async function restore(
  path: string,
  target: ClusterTarget,
  options: RestoreArguments,
  io: AdminIo,
): Promise<number> {
  const {
    until: untilMs,
    keepRecords,
    allowIncomplete,
    newestOffsets,
    metadataOnly,
    partition: partitions,
    append,
  } = options;
  const hasRefillOption = partitions !== undefined || append === true;
  if (hasRefillOption && options.topic === undefined) throw new UsageError("--partition and --append need --topic");
  const result = await transfer(path, target, options, io, (admin, common) =>
    restoreBackup(admin, {
      ...common,
      untilMs,
      keepRecords,
      allowIncomplete,
      newestOffsets,
      metadataOnly,
      partitions,
      append,
    }),
  );
  return conclude(result, options, io, [
    metadataOnly === true
      ? `Restored the configs of ${metadataText(result.restored)}.`
      : `Restored ${contentsText(result.restored)}.`,
    ...(result.problems.length > 0 ? ["The restore is incomplete. Run it again when the above is fixed."] : []),
  ]);
}
