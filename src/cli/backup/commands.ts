import type { Admin } from "../../admin/admin.ts";
import type { ClusterTarget } from "../../admin/health/target.ts";
import { checkBackup, problemLine, type Contents } from "../../backup/check.ts";
import { listVersions } from "../../backup/history.ts";
import { restore as restoreBackup } from "../../backup/restore/restore.ts";
import { backUp } from "../../backup/save/backup.ts";
import type { Progress, TransferOptions, ZooKeeperAccess } from "../../backup/transfer.ts";
import { absolutePath } from "../../host/real/system.ts";
import { ZooKeeperSession } from "../../kafka/znodes/zookeeper-session.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { UsageError } from "../../lib/error.ts";
import { counted, sizeText } from "../../lib/text/wording.ts";
import { withAdmin, type AdminIo } from "../connection/admin-session.ts";
import { ExitCode } from "../io/command-io.ts";
import { withZooKeeper } from "../kafka/with-zookeeper.ts";
import type { ClusterOptions } from "../odradek/cluster-command.ts";
import { ProgressBar } from "../odradek/progress-bar.ts";
import type { SubjectOptions } from "../odradek/subject.ts";

/** `odradek backup` and `odradek restore`, once their cluster is known. */

export interface BackupOptions extends ClusterOptions, SubjectOptions {
  readonly file?: string;
  readonly topic?: readonly string[];
  readonly throttle?: number;
  readonly check?: boolean;
  readonly versions?: boolean;
  readonly metadataOnly?: boolean;
  readonly partition?: readonly number[];
  readonly append?: boolean;
  readonly until?: number;
  readonly keepRecords?: boolean;
  readonly allowIncomplete?: boolean;
  readonly newestOffsets?: boolean;
}

export async function backup(
  path: string,
  target: ClusterTarget,
  options: BackupOptions,
  io: AdminIo,
): Promise<number> {
  const result = await transfer(path, target, options, io, backUp);
  const { copied, contents } = result;
  return conclude(result, options, io, [
    `Copied ${counted(copied.records, "new record")} (${sizeText(copied.bytes)}).`,
    `${absolutePath(path)} holds ${contentsText(contents)}.`,
    ...(result.problems.length > 0 ? ["The backup is incomplete. Run it again when the above is fixed."] : []),
  ]);
}

export async function restore(
  path: string,
  target: ClusterTarget,
  options: BackupOptions,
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

export async function check(path: string, options: BackupOptions, io: AdminIo): Promise<number> {
  const result = await withProgress(path, options, io, (common) => checkBackup(io.host, common));
  const { backup: found, problems, notices } = result;
  for (const line of notices) io.err(line);
  const ok = problems.length === 0;
  if (options.json === true) io.out(JSON.stringify({ ok, ...result }));
  else {
    if (found !== undefined)
      io.out(`A backup of cluster ${found.clusterId} from ${found.time}: ${contentsText(found.contents)}.`);
    for (const problem of problems) io.out(problemLine(problem));
    const state = notices.length === 0 ? "complete" : `complete except for ${counted(notices.length, "notice")}`;
    io.out(ok ? `The backup is ${state}, and its checksums match.` : `Found ${counted(problems.length, "problem")}.`);
  }
  return ok ? ExitCode.ok : ExitCode.failed;
}

export async function versions(path: string, options: BackupOptions, io: AdminIo): Promise<number> {
  const result = await withProgress(path, options, io, ({ directory }) => listVersions(io.host.disk, directory));
  const lines = result.versions.flatMap((version) => [
    `${version.firstSeen} to ${version.lastSeen}: ${metadataText(version)}`,
    ...(version.gone.length > 0 ? [`  Gone: ${version.gone.join(", ")}`] : []),
  ]);
  return conclude({ ...result, problems: result.problems.map(problemLine) }, options, io, lines);
}

function transfer<T>(
  path: string,
  target: ClusterTarget,
  options: BackupOptions,
  io: AdminIo,
  work: (admin: Admin, common: TransferOptions) => Promise<T>,
): Promise<T> {
  const { timeout } = options;
  const session = {
    bootstrap: target.bootstrap,
    security: target.security,
    clientId: "odradek-backup",
    requestTimeoutMs: timeout,
    totalTimeoutMs: timeout,
    poolResponses: true,
  };
  return withProgress(path, options, io, (common) =>
    withAdmin(io, session, (admin) => work(admin, { ...common, zookeeper: zookeeperOf(target, options, io) })),
  );
}

function zookeeperOf(target: ClusterTarget, options: BackupOptions, { host }: AdminIo): ZooKeeperAccess | undefined {
  if (target.zookeeper === undefined) return undefined;
  const connect = target.zookeeper.servers.map(formatAddress).join(",") + target.zookeeper.chroot;
  return {
    required: options.zookeeper !== undefined,
    run: (step) =>
      withZooKeeper(
        connect,
        options.timeout,
        host,
        (client) => new ZooKeeperSession(client).run(step),
        target.zookeeperSecurity,
      ),
  };
}

/** Progress and notices go to the standard error, except for the bar on a terminal. */
async function withProgress<T>(
  path: string,
  options: BackupOptions,
  io: AdminIo,
  work: (common: TransferOptions) => Promise<T>,
): Promise<T> {
  if (path === "") throw new UsageError("the name of the backup's directory is empty");
  const bar = new ProgressBar({ ...io, out: io.err, terminal: options.json === true ? undefined : io.terminal });
  try {
    return await work({
      directory: absolutePath(path),
      topics: options.topic,
      bytesPerSecond: options.throttle,
      timeoutMs: options.timeout,
      onProgress: ({ phase, fraction, partitionsDone: done, partitions, bytes }: Progress) => {
        const verb = phase === "checking" ? "checked" : "copied";
        bar.show(fraction, `${done} of ${partitions} partitions, ${sizeText(bytes)} ${verb}`, done === partitions);
        if (done === partitions) bar.stop();
      },
      onGroups: (done, groups) => bar.show(done / groups, `${done} of ${groups} groups`, done === groups),
      onNotice: (line) => {
        bar.stop();
        io.err(line);
      },
    });
  } finally {
    bar.stop();
  }
}

function conclude(
  result: { readonly problems: readonly string[] },
  { json }: BackupOptions,
  io: AdminIo,
  summary: readonly string[],
): number {
  const ok = result.problems.length === 0;
  for (const problem of result.problems) io.err(problem);
  for (const line of json === true ? [JSON.stringify({ ok, ...result })] : summary) io.out(line);
  return ok ? ExitCode.ok : ExitCode.failed;
}

function metadataText({ topics, users, acls, quotas }: Pick<Contents, "topics" | "users" | "acls" | "quotas">): string {
  return `${counted(topics, "topic")}, ${counted(users, "user")}, ${counted(acls, "ACL")} and ${counted(quotas, "quota")}`;
}

function contentsText({ topics, records, bytes, groups, users, acls, quotas }: Contents): string {
  return (
    `${counted(topics, "topic")}, ${counted(records, "record")} (${sizeText(bytes)}), ${counted(groups, "group")}, ` +
    `${counted(users, "user")}, ${counted(acls, "ACL")} and ${counted(quotas, "quota")}`
  );
}
