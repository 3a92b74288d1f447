import type { ClusterTarget } from "../../admin/health/target.ts";
import type { TransferOptions } from "../../disaster-recovery/backup/transfer.ts";
import { UsageError } from "../../lib/error.ts";
import { restore as restoreBackup } from "../../disaster-recovery/restore/restore.ts";
import { absolutePath } from "../../host/real/system.ts";
import type { RestoreOptions } from "../../disaster-recovery/restore/select/selection.ts";
import { withZooKeeperIfNeeded } from "../backup/find-zookeeper.ts";
import { conclude, contentsText, metadataText, transfer, type TransferArguments } from "../backup/transfer.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { requireConsent } from "../io/consent.ts";

/** `odradek restore`, once its cluster is known. */

export interface RestoreArguments extends TransferArguments {
  readonly metadataOnly?: boolean;
  readonly partition?: readonly number[];
  readonly append?: boolean;
  readonly copy?: number;
  readonly as?: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly saveTo?: string;
  readonly keepOffsets?: boolean;
  readonly offsetGap?: number;
  readonly skipDeleted?: boolean;
  readonly until?: number;
  /** Each is `TOPIC-PARTITION=OFFSET`. */
  readonly untilOffset?: readonly string[];
  readonly commandLine?: string;
  readonly keepRecords?: boolean;
  readonly allowIncomplete?: boolean;
  readonly wholeTransactions?: boolean;
  readonly newestOffsets?: boolean;
}

export async function restore(
  path: string,
  named: ClusterTarget,
  options: RestoreArguments,
  io: AdminIo,
): Promise<number> {
  const { dryRun, metadataOnly } = options;
  if (dryRun === true) io.err("This is a dry run. It reports what a restore would do, and changes nothing.");
  const target = await withZooKeeperIfNeeded(path, named, options, io);
  const result = await transfer(path, target, options, io, (admin, common) =>
    restoreBackup(admin, {
      ...restoreOptionsOf(options, common),
      onPlan: io.err,
      replacing: {
        saveTo: options.saveTo === undefined ? undefined : absolutePath(options.saveTo),
        workingDirectory: absolutePath("."),
        confirm: (question) => requireConsent(question, options),
      },
    }),
  );
  const what =
    metadataOnly === true ? `the configs of ${metadataText(result.restored)}` : contentsText(result.restored);
  const [summary, incomplete] =
    dryRun === true
      ? [`Would restore ${what}.`, "The restore would be incomplete."]
      : [`Restored ${what}.`, "The restore is incomplete. If the above can be fixed, do that and run it again."];
  const report = { ...result, dryRun };
  return conclude(report, options, io, result.problems.length > 0 ? [summary, incomplete] : [summary]);
}

/** Throws a UsageError if an option lacks the --topic that it needs. */
export function checkRestoreArguments({ topic: topics = [], partition, append, copy, as }: RestoreArguments): void {
  const hasRefillOption = partition !== undefined || append === true;
  if (hasRefillOption && topics.length === 0) throw new UsageError("--partition and --append need --topic");
  const needsOneTopic = copy !== undefined || as !== undefined;
  if (needsOneTopic && topics.length !== 1) throw new UsageError("--copy and --as need exactly one --topic");
  if (as !== undefined && topics.includes(as))
    throw new UsageError(`--as ${as} is the topic's own name. Choose another, or leave out --as`);
}

/** The last offset for a partition counts. Throws a UsageError for a topic that --topic leaves out. */
function untilOffsetsOf({ untilOffset, topic: topics }: RestoreArguments): RestoreOptions["untilOffsets"] {
  const entries = untilOffset?.map((item): [string, number] => {
    const [partition = "", offset] = item.split("=");
    const topic = partition.slice(0, partition.lastIndexOf("-"));
    if (topics?.includes(topic) === false) throw new UsageError(`--until-offset ${item} needs --topic ${topic}`);
    return [partition, Number(offset)];
  });
  return entries && Object.fromEntries(entries);
}

function restoreOptionsOf(options: RestoreArguments, common: TransferOptions): RestoreOptions {
  return {
    ...common,
    copy: options.copy,
    untilMs: options.until,
    untilOffsets: untilOffsetsOf(options),
    commandLine: options.commandLine,
    newName: options.as,
    partitions: options.partition,
    append: options.append,
    dryRun: options.dryRun,
    keepOffsets: options.keepOffsets,
    metadataOnly: options.metadataOnly,
    keepRecords: options.keepRecords,
    skipDeleted: options.skipDeleted,
    allowIncomplete: options.allowIncomplete,
    wholeTransactions: options.wholeTransactions,
    newestOffsets: options.newestOffsets,
    offsetGap: options.offsetGap,
  };
}
