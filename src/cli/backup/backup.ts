import type { ClusterTarget } from "../../admin/health/target.ts";
import { checkBackup, problemLine } from "../../backup/check.ts";
import { listVersions } from "../../backup/history.ts";
import { backUp } from "../../backup/save/backup.ts";
import { absolutePath } from "../../host/real/system.ts";
import { counted, sizeText } from "../../lib/text/wording.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { ExitCode } from "../io/command-io.ts";
import { withClusterId } from "./cluster-folder.ts";
import { beginAgeReport, type MonitoringArguments } from "./monitoring.ts";
import { conclude, contentsText, metadataText, transfer, withProgress } from "./transfer.ts";

/** `odradek backup`, once its cluster is known. */

export interface BackupArguments extends MonitoringArguments {
  readonly check?: boolean;
  readonly versions?: boolean;
}

export async function backup(
  pattern: string,
  target: ClusterTarget,
  options: BackupArguments,
  io: AdminIo,
): Promise<number> {
  const ageReport = await beginAgeReport(target, options, io);
  const path = await withClusterId(pattern, target, options.timeout, io);
  const result = await transfer(path, target, options, io, (admin, common) => backUp(admin, { ...common, ageReport }));
  const { copied, contents } = result;
  const problems = [...result.problems, ...(ageReport?.problems ?? [])];
  return conclude({ ...result, problems }, options, io, [
    `Copied ${counted(copied.records, "new record")} (${sizeText(copied.bytes)}).`,
    `${absolutePath(path)} holds ${contentsText(contents)}.`,
    ...(result.problems.length > 0 ? ["The backup is incomplete. Run it again when the above is fixed."] : []),
  ]);
}

export async function check(path: string, options: BackupArguments, io: AdminIo): Promise<number> {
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

export async function versions(path: string, options: BackupArguments, io: AdminIo): Promise<number> {
  const result = await withProgress(path, options, io, ({ directory }) => listVersions(io.host.disk, directory));
  const lines = result.versions.flatMap((version) => [
    `${version.firstSeen} to ${version.lastSeen}: ${metadataText(version)}`,
    ...(version.gone.length > 0 ? [`  Gone: ${version.gone.join(", ")}`] : []),
  ]);
  return conclude({ ...result, problems: result.problems.map(problemLine) }, options, io, lines);
}
