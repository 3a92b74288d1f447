import type { ClusterTarget } from "../../admin/health/target.ts";
import { checkBackup, problemLine } from "../../disaster-recovery/backup/check.ts";
import { listVersions } from "../../disaster-recovery/backup/version-summaries.ts";
import { keepWarning } from "../../disaster-recovery/backup/prune/keep-warning.ts";
import { uploadLocked, type Uploaded } from "../../disaster-recovery/backup/remote/upload.ts";
import { backUp, type BackupResult } from "../../disaster-recovery/backup/save/backup.ts";
import { transactionsLine, wholeCutLine } from "../../disaster-recovery/backup/transactions.ts";
import type { ZooKeeperAccess } from "../../disaster-recovery/backup/transfer.ts";
import { absolutePath } from "../../host/real/system.ts";
import { errorCode, toError } from "../../lib/error.ts";
import { counted, lineIf, sizeText } from "../../lib/text/wording.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { ExitCode } from "../io/command-io.ts";
import { withClusterId } from "./cluster-folder.ts";
import { withBrokersZooKeeper } from "./find-zookeeper.ts";
import { beginAgeReport, type MonitoringArguments } from "./monitoring.ts";
import { remoteAt, upload, type RemoteArguments } from "./remote.ts";
import { withClusterTopics } from "./topic-patterns.ts";
import { conclude, contentsText, metadataText, summaryText, transfer, withProgress, zookeeperOf } from "./transfer.ts";

/** `odradek backup`, once its cluster is known. */

export interface BackupArguments extends MonitoringArguments, RemoteArguments {
  readonly withoutZookeeper?: boolean;
  readonly keep?: number;
  readonly release?: boolean;
  readonly dryRun?: boolean;
  readonly check?: boolean;
  readonly list?: boolean;
  readonly versions?: boolean;
}

export async function backup(
  pattern: string,
  named: ClusterTarget,
  given: BackupArguments,
  io: AdminIo,
): Promise<number> {
  const warning = given.keep === undefined ? undefined : keepWarning("--keep", given.keep);
  if (warning !== undefined) io.err(warning);
  const options = await withClusterTopics(named, given, io);
  const target =
    options.withoutZookeeper === true
      ? { ...named, zookeeper: undefined }
      : await withBrokersZooKeeper(named, options, io);
  const remote = options.remote === undefined ? undefined : remoteAt(options.remote, options);
  const ageReport = await beginAgeReport(target, options, io);
  const path = await withClusterId(pattern, target, options, io);
  let earlyBytes = 0;
  // If this upload fails, the final one tries again and reports why.
  const beforeSnapshots = async (): Promise<void> => {
    const early = (await upload(path, remote, options, io, uploadLocked)).uploaded;
    earlyBytes = early?.bytes ?? 0;
    if (early?.completeMs !== undefined) await ageReport?.complete("remote", early.completeMs);
  };
  const { zookeeper, failures } = watched(zookeeperOf(target, options, io));
  const upkeep = {
    ageReport,
    beforeSnapshots,
    keepMs: options.keep,
    remote,
    wholeTransactions: options.wholeTransactions !== false,
    zookeeper,
  };
  const result = await transfer(path, target, options, io, (admin, common) => backUp(admin, { ...common, ...upkeep }));
  const { uploaded: final, problems } = await upload(path, remote, options, io);
  const uploaded = final && { ...final, bytes: earlyBytes + final.bytes };
  if (uploaded?.completeMs !== undefined) await ageReport?.complete("remote", uploaded.completeMs);
  const { startedMs: _startedMs, reachedCut: _reachedCut, cannotPause: _cannotPause, ...reported } = result;
  const outcome = {
    ...reported,
    uploaded,
    problems: [
      ...result.problems,
      ...failures.slice(0, 1).map(zookeeperProblem),
      ...problems,
      ...(ageReport?.problems ?? []),
    ],
  };
  return conclude(outcome, options, io, summaryLines(path, result, uploaded));
}

/** Notes the failures, which fail the command but leave the backup complete. Waits for an unreachable ensemble only once. */
function watched(access: ZooKeeperAccess | undefined): { zookeeper: ZooKeeperAccess | undefined; failures: Error[] } {
  const failures: Error[] = [];
  if (access === undefined) return { zookeeper: undefined, failures };
  const run: ZooKeeperAccess["run"] = async (step) => {
    const unreachable = failures.find((failure) => errorCode(failure) === "ERR_UNREACHABLE");
    if (unreachable !== undefined) throw unreachable;
    return access.run(step).catch((error: unknown) => {
      failures.push(toError(error));
      throw error;
    });
  };
  return { zookeeper: { run }, failures };
}

function zookeeperProblem({ message }: Error): string {
  return (
    `The run has not copied all passwords and offsets from ZooKeeper: ${message}. The records can be restored ` +
    "nevertheless. Give ZooKeeper's address with --zookeeper and its login in --command-config, or add --without-zookeeper."
  );
}

function summaryLines(path: string, result: BackupResult, uploaded: Uploaded | undefined): string[] {
  const { copied, pruned, contents, problems } = result;
  const lines = [`Copied ${counted(copied.records, "new record")} (${sizeText(copied.bytes)}).`];
  if (pruned !== undefined) lines.push(`Pruned ${counted(pruned.records, "record")} (${sizeText(pruned.bytes)}).`);
  const holds = `${absolutePath(path)} holds ${contentsText(contents)}.`;
  lines.push(result.transactions === undefined ? holds : `${holds} ${transactionsLine(result.transactions)}`);
  if (uploaded !== undefined) lines.push(`Uploaded ${sizeText(uploaded.bytes)} of records to ${uploaded.path}.`);
  if (problems.length > 0) lines.push("The backup is incomplete. Run it again when the above is fixed.");
  return lines;
}

export async function check(path: string, options: BackupArguments, io: AdminIo): Promise<number> {
  const result = await withProgress(path, options, io, (common) => checkBackup(io.host, common));
  const { backup: found, problems, notices } = result;
  for (const line of notices) io.err(line);
  const ok = problems.length === 0;
  if (options.json === true) io.out(JSON.stringify({ ok, ...result }));
  else {
    if (found !== undefined) io.out(summaryText(found));
    if (result.transactions !== undefined) io.out(transactionsLine(result.transactions));
    if (result.transactions !== undefined && result.wholeCut !== undefined) io.out(wholeCutLine(result.wholeCut));
    for (const problem of problems) io.out(problemLine(problem));
    const state = notices.length === 0 ? "complete" : `complete except for ${counted(notices.length, "notice")}`;
    io.out(ok ? `The backup is ${state}, and its checksums match.` : `Found ${counted(problems.length, "problem")}.`);
  }
  return ok ? ExitCode.ok : ExitCode.failed;
}

const CHANGES_SHOWN_MAX = 20;

export async function versions(path: string, options: BackupArguments, io: AdminIo): Promise<number> {
  const result = await withProgress(path, options, io, ({ directory }) => listVersions(io.host.disk, directory));
  const lines = result.versions.flatMap((version) => [
    `${version.firstSeen} to ${version.lastSeen}: ${metadataText(version)}`,
    ...version.changes.slice(0, CHANGES_SHOWN_MAX).map((line) => `  ${line}`),
    ...lineIf(
      version.changes.length > CHANGES_SHOWN_MAX,
      `  and ${version.changes.length - CHANGES_SHOWN_MAX} more, which --json lists`,
    ),
  ]);
  return conclude({ ...result, problems: result.problems.map(problemLine) }, options, io, lines);
}
