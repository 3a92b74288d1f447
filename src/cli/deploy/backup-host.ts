import { posix } from "node:path";
import { askForTimer, installedTimerOf } from "../../run/deploy/backup-timer/installed.ts";
import type { ClusterSpec } from "../../run/deploy/cluster-file/spec.ts";
import { runCommand } from "../../run/deploy/companions/run-command.ts";
import { BACKUP_UNIT, settingsPath } from "../../run/deploy/layout.ts";
import { optionWords, programOf, wordAfter } from "../../run/deploy/node-files/command-unit.ts";
import { ask } from "../../run/deploy/remote/ask.ts";
import { placeText } from "../../run/deploy/remote/fleet.ts";
import { lines } from "../../run/deploy/remote/script.ts";
import type { Ssh } from "../../run/deploy/remote/ssh.ts";
import { userPaths } from "../../run/deploy/remote/user-paths.ts";
import type { Site } from "../../run/deploy/survey/survey.ts";
import { isOlder } from "../../run/packaging/bare-server.ts";
import { BUILD } from "../../lib/build.ts";
import { must } from "../../lib/assert.ts";
import { errorCode, OperationalError, toError } from "../../lib/error.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { NO_TERMINAL, requireConsent } from "../io/consent.ts";

/** Runs a command that reads the scheduled backup on the host that has it. */

export interface HostCommand {
  readonly name: string;
  readonly path: string;
  /** The operator's options, without those that name the cluster. */
  readonly options: readonly string[];
}

/** A relative path always names a directory of this machine. */
export function isOnBackupHost({ backup }: ClusterSpec, path: string): boolean {
  if (backup === undefined || !posix.isAbsolute(path)) return false;
  return `${posix.resolve(path)}/`.startsWith(`${backup.directory}/`);
}

function backupHostOf(spec: ClusterSpec): ClusterSpec["nodes"][number] {
  return must(
    spec.nodes.find(({ id }) => id === spec.backup?.hostId),
    "backup host",
  );
}

/** A backup to such a path would be written on this machine, while a restore reads the host's. */
export function requireOtherThanScheduled(spec: ClusterSpec, path: string): void {
  if (!isOnBackupHost(spec, path)) return;
  throw new OperationalError(
    "ERR_BACKUP",
    `${path} is where ${spec.file} schedules backups, on ${placeText(backupHostOf(spec))}. To take one now, run ` +
      `"systemctl start ${BACKUP_UNIT}" there. For a backup on this machine, name another directory`,
  );
}

/** A recovery reads its backup on this machine, because the backup host may be among the lost ones. */
export async function requireLocalCopy({ spec, host }: Pick<Site, "spec" | "host">, path: string): Promise<void> {
  if (!isOnBackupHost(spec, path) || (await host.disk.stat(path)) !== undefined) return;
  throw new OperationalError(
    "ERR_BACKUP",
    `${path} is on ${placeText(backupHostOf(spec))}, but --backup needs a directory of this machine. Copy it here, ` +
      "or fetch the remote copy with odradek backup ./rescued --download, and name that directory",
  );
}

export async function onBackupHost({ spec, fleet }: Site, command: HostCommand, io: AdminIo): Promise<number> {
  const node = backupHostOf(spec);
  const where = `${command.path} on ${placeText(node)}`;
  const ssh = await fleet.login(node).catch((error: unknown) => {
    if (errorCode(error) !== "ERR_SSH") throw error;
    throw new OperationalError(
      "ERR_SSH",
      `${where} can't be reached: ${toError(error).message.replace(/\.$/, "")}. Start that host, or fetch the ` +
        "remote copy with odradek backup ./rescued --download, and name that directory",
    );
  });
  const { program, bootstrap } = await timerOn(ssh, spec, io);
  io.err(`directory: ${where}`);
  const login = optionWords({ "--server-config": settingsPath(spec, "kafka"), "--bootstrap": bootstrap });
  const words = [command.name, command.path, ...command.options, ...(command.name === "restore" ? login : [])];

  // The host has no terminal, so it prints its plan and stops. The question is asked here.
  const first = { needsConsent: false };
  const err = (line: string): void => {
    if (line.includes(NO_TERMINAL)) first.needsConsent = true;
    else io.err(line);
  };
  const code = await runCommand(ssh, spec, words, { ...io, err }, program);
  if (!first.needsConsent) return code;
  await requireConsent("Carry out this plan?", {});
  return runCommand(ssh, spec, [...words, "--yes"], io, program);
}

/** An older program would apply its own defaults, which the manual does not describe. */
async function timerOn(
  ssh: Ssh,
  spec: ClusterSpec,
  { err }: AdminIo,
): Promise<{ program: string; bootstrap: string | undefined }> {
  const answers = await ask(ssh, lines([userPaths(spec), askForTimer(spec)]));
  const timer = installedTimerOf(answers);
  const program = timer?.isForeign === true ? undefined : programOf(timer?.service);
  if (program === undefined)
    throw new OperationalError("ERR_DEPLOY", `${ssh.host} has no timer for backups. Run odradek deploy first`);
  let version = "";
  await runCommand(ssh, spec, ["--version"], { out: (line) => (version = line), err }, program);
  if (isOlder(version, BUILD.version))
    throw new OperationalError(
      "ERR_DEPLOY",
      `${ssh.host} has Odradek ${version}, and this command is from ${BUILD.version}. Run odradek deploy first`,
    );
  return { program, bootstrap: wordAfter("--bootstrap", timer?.service) };
}
