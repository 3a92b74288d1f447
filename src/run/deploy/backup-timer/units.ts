import type { BackupSpec, ClusterSpec, HostSpec } from "../cluster-file/spec.ts";
import { BACKUP_UNIT, BACKUP_UNIT_MARK, backupHome, rcloneConfigPath, settingsPath } from "../layout.ts";
import { allBrokers, commandUnitText, optionWords } from "../node-files/command-unit.ts";
import type { UnitTemplates } from "../node-files/units.ts";

/** Each cluster has a folder of its own, so one that replaces a lost cluster never writes to that one's backup. */
export const FOLDER_PREFIX = "cluster-";

/**
 * The broker's unit with another program. Each run reads the broker's login from the broker's files, so it follows every
 * rotation. It runs the broker's programs, or else its own release with this fingerprint.
 */
export function serviceText(
  spec: ClusterSpec,
  backup: BackupSpec,
  node: HostSpec,
  templates: UnitTemplates,
  fingerprint: string | undefined,
): string {
  const programs = fingerprint === undefined ? spec.paths.install : `${backupHome(spec)}/${fingerprint}`;
  const unit = commandUnitText(spec, node, templates, {
    name: BACKUP_UNIT,
    mark: BACKUP_UNIT_MARK,
    description: "Odradek backup",
    page: "operate/backup.md",
    programs,
    directory: backup.directory,
    words: backupArguments(spec, backup, node),
  });
  return unit.replace(/\n\[Install\]\n.*/s, "").replace(/^Type=.*/m, "Type=oneshot");
}

export function timerText({ schedule }: BackupSpec): string {
  return `[Unit]
Description=Schedule of Odradek's backup

[Timer]
OnCalendar=${schedule}
AccuracySec=1s
Persistent=yes

[Install]
WantedBy=timers.target
`;
}

function backupArguments(spec: ClusterSpec, backup: BackupSpec, node: HostSpec): string[] {
  const { directory, keep, remote, maxAge } = backup;
  const options = {
    "--server-config": settingsPath(spec, "kafka"),
    "--bootstrap": allBrokers(spec, node),
    "--keep": keep,
    "--remote": remote?.path,
    "--rclone-config": remote && rcloneConfigPath(spec),
    // The age is kept in ZooKeeper.
    "--max-age": spec.kraft === undefined ? maxAge : undefined,
    "--no-whole-transactions": !backup.wholeTransactions,
  };
  return ["backup", `${directory}/${FOLDER_PREFIX}{cluster}`, ...optionWords(options)];
}
