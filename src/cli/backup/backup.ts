import type { ClusterTarget } from "../../admin/health/target.ts";
import { checkBackup, problemLine } from "../../disaster-recovery/backup/check.ts";
import { listVersions } from "../../disaster-recovery/backup/version-summaries.ts";
import { keepWarning } from "../../disaster-recovery/backup/prune/keep-warning.ts";
import { uploadLocked, type Uploaded } from "../../disaster-recovery/backup/remote/upload.ts";
import { backUp, type BackupResult } from "../../disaster-recovery/backup/save/backup.ts";
import { transactionsLine, wholeCutLine } from "../../disaster-recovery/backup/transactions.ts";
import { absolutePath } from "../../host/real/system.ts";
import { counted, sizeText } from "../../lib/text/wording.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { ExitCode } from "../io/command-io.ts";
import { withClusterId } from "./cluster-folder.ts";
import { beginAgeReport, type MonitoringArguments } from "./monitoring.ts";
import { remoteAt, upload, type RemoteArguments } from "./remote.ts";
import { conclude, contentsText, metadataText, summaryText, transfer, withProgress } from "./transfer.ts";

/** `odradek backup`, once its cluster is known. */

export interface BackupArguments extends MonitoringArguments, RemoteArguments {
  readonly keep?: number;
  readonly release?: boolean;
  readonly dryRun?: boolean;
  readonly check?: boolean;
  readonly list?: boolean;
  readonly versions?: boolean;
}

export async function backup(
  pattern: string,
  target: ClusterTarget,
  options: BackupArguments,
  io: AdminIo,
): Promise<number> {
  const warning = options.keep === undefined ? undefined : keepWarning("--keep", options.keep);
  if (warning !== undefined) io.err(warning);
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
  const upkeep = {
    ageReport,
    beforeSnapshots,
    keepMs: options.keep,
    remote,
    wholeTransactions: options.wholeTransactions,
  };
  const result = await transfer(path, target, options, io, (admin, common) => backUp(admin, { ...common, ...upkeep }));
  const { uploaded: final, problems } = await upload(path, remote, options, io);
  const uploaded = final && { ...final, bytes: earlyBytes + final.bytes };
  if (uploaded?.completeMs !== undefined) await ageReport?.complete("remote", uploaded.completeMs);
  const { startedMs: _startedMs, reachedCut: _reachedCut, cannotPause: _cannotPause, ...reported } = result;
  const outcome = {
    ...reported,
    uploaded,
    problems: [...result.problems, ...problems, ...(ageReport?.problems ?? [])],
  };
  return conclude(outcome, options, io, summaryLines(path, result, uploaded));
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
    if (result.wholeCut !== undefined) io.out(wholeCutLine(result.wholeCut));
    for (const problem of problems) io.out(problemLine(problem));
    const state = notices.length === 0 ? "complete" : `complete except for ${counted(notices.length, "notice")}`;
    io.out(ok ? `The backup is ${state}, and its checksums match.` : `Found ${counted(problems.length, "problem")}.`);
  }
  return ok ? ExitCode.ok : ExitCode.failed;
}

export async function versions(path: string, options: BackupArguments, io: AdminIo): Promise<number> {
  const result = await withProgress(path, options, io, ({ directory }) => listVersions(io.host.disk, directory));
  const lines = result.versions.flatMap((version) => [
    `${version.firstSeen} to ${version.lastSeen}: ${metadataText(version)}`,
    ...(version.gone.length > 0 ? [`  Gone: ${version.gone.join(", ")}`] : []),
  ]);
  return conclude({ ...result, problems: result.problems.map(problemLine) }, options, io, lines);
}
