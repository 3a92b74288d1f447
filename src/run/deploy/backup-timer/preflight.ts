import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { keepWarning } from "../../../disaster-recovery/backup/prune/keep-warning.ts";
import { must } from "../../../lib/assert.ts";
import { parseDuration } from "../../../lib/text/duration.ts";
import { textLines } from "../../../lib/text/text-file.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { checkDirectory } from "../companions/directory.ts";
import { BACKUP_SERVICE_PATH, BACKUP_UNIT } from "../layout.ts";
import { on } from "../preflight/servers.ts";
import type { BackupHost } from "./survey.ts";

/** Judges the section `backup`, without I/O. */
export function checkBackupHost(spec: ClusterSpec, host: BackupHost): Finding[] {
  return [
    ...checkSchedule(spec, host),
    ...checkRcloneConfig(spec, host),
    ...checkKeep(spec, host),
    ...checkKraft(spec),
    ...on(host.node, [...checkUnit(host), ...checkRclone(host), ...checkDirectory(spec, host, "backup")]),
  ];
}

function checkSchedule({ file }: ClusterSpec, { backup, calendar }: BackupHost): Finding[] {
  const fix = `Correct backup.schedule in ${file}. Examples are hourly, daily, and "*:0/15" for every 15 minutes.`;
  if (calendar === undefined)
    return [problem("backup-schedule", `systemd does not accept the schedule "${backup.schedule}".`, fix)];
  if (/Next elapse: never/.test(calendar))
    return [problem("backup-schedule", `The schedule "${backup.schedule}" has no time in the future.`, fix)];
  return [];
}

function checkRcloneConfig({ file }: ClusterSpec, { backup: { remote }, rcloneConfig }: BackupHost): Finding[] {
  if (remote === undefined) return [];
  const refuse = (fault: string, fix: string): Finding[] => [
    problem("backup-remote", `${remote.configFile} ${fault}.`, fix),
  ];
  if (rcloneConfig.text === undefined)
    return refuse(
      `can't be read: ${rcloneConfig.error}`,
      `Put the file there, or correct backup.rcloneConfig in ${file}.`,
    );
  const lines = textLines(rcloneConfig.text).map((line) => line.trim());
  if (lines.includes("RCLONE_ENCRYPT_V0:"))
    return refuse("has a password, which the timer can't enter", 'Remove the password with "rclone config".');
  const [name] = remote.path.split(":");
  if (!lines.includes(`[${name}]`))
    return refuse(`defines no remote "${name}"`, `Add it with "rclone config", or correct backup.remote in ${file}.`);
  return [];
}

function checkKeep({ file }: ClusterSpec, { backup: { keep } }: BackupHost): Finding[] {
  const message = keep === undefined ? undefined : keepWarning("backup.keep", must(parseDuration(keep), "keep"));
  return message === undefined
    ? []
    : [warning("backup-keep", message, `Correct it in ${file}, unless you mean minutes.`)];
}

function checkKraft({ kraft }: ClusterSpec): Finding[] {
  if (kraft === undefined) return [];
  return [
    warning(
      "backup-kraft",
      "Without ZooKeeper, backups lack the users' passwords, and odradek status does not know the last backup's age.",
      `Keep the passwords elsewhere, and let your monitoring watch ${BACKUP_UNIT}.service.`,
    ),
  ];
}

function checkUnit({ facts: { backupTimer } }: BackupHost): Finding[] {
  if (backupTimer?.isForeign === true)
    return [
      problem(
        "foreign-unit",
        `${BACKUP_SERVICE_PATH} was not written by deploy.`,
        "Remove or rename it, and its timer.",
      ),
    ];
  if (backupTimer?.hasLastRunFailed === true)
    return [
      warning(
        "backup-failed",
        "the last scheduled backup failed.",
        "Read why on that server:",
        `journalctl -u ${BACKUP_UNIT} -n 30`,
      ),
    ];
  return [];
}

function checkRclone({ backup, hasRclone }: BackupHost): Finding[] {
  if (backup.remote === undefined || hasRclone) return [];
  const message = "the server lacks rclone, which copies the backups to backup.remote.";
  return [problem("missing-tools", message, "Install the package rclone with its package manager.")];
}
