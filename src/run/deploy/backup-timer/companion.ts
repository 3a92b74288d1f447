import { must } from "../../../lib/assert.ts";
import type { Instance } from "../companions/companion.ts";
import type { CompanionDeclaration, CompanionTarget, Inspection, Situation } from "../companions/declaration.ts";
import { areUnchanged, fileUpdate } from "../companions/files.ts";
import { BACKUP_SERVICE_PATH, BACKUP_TIMER_PATH, BACKUP_UNIT, backupHome, rcloneConfigPath } from "../layout.ts";
import type { FileUpdate } from "../node-files/changes.ts";
import { wordAfter } from "../node-files/command-unit.ts";
import { expectBackups, expectNoBackups } from "./expectation.ts";
import { checkBackupHost } from "./preflight.ts";
import { installTimerScript, removeTimerScript, stopTimerScript } from "./scripts.ts";
import { surveyBackupHost, type BackupHost } from "./survey.ts";
import { serviceText, timerText } from "./units.ts";

export const BACKUP_COMPANION: CompanionDeclaration = {
  name: "backup",
  unit: BACKUP_UNIT,
  hostsIn: ({ nodes, backup }) => nodes.filter(({ id }) => id === backup?.hostId),
  isOn: ({ backupTimer }) => backupTimer?.isForeign === false,
  inspect,
  install: {
    title: (where) => `Set up the backup timer on ${where}`,
    activity: "setting up the backup timer",
    showsFiles: true,
    script: (spec, { files }, { fingerprint }) =>
      installTimerScript(
        spec,
        files.map(({ file }) => file),
        fingerprint,
      ),
  },
  remove: {
    removed: "the backup timer",
    kept: "the backups",
    activity: "removing the backup timer",
    script: removeTimerScript,
  },
  ownRelease: {
    owner: "the backup",
    purpose: "the backups",
    home: backupHome,
    fingerprintsOn: ({ backupTimer }) => backupTimer?.releases ?? [],
  },
  monitoring: {
    begin: expectBackups,
    end: expectNoBackups,
    stop: { activity: "stopping the backup timer", script: stopTimerScript },
  },
};

async function inspect({ spec, site, survey }: Situation): Promise<Inspection | undefined> {
  if (spec.backup === undefined) return { instances: () => [] };
  // Trouble with the backups must not hold up a recovery, so that leaves the timer to the next deploy.
  if (survey.isRecovered === true) return undefined;
  const host = await surveyBackupHost(site, survey);
  // While the host is skipped, a timer on another server is better than none.
  if (host === undefined) return undefined;
  const findings = checkBackupHost(spec, host);
  return {
    check: { name: "backup-timer", title: "Backup timer", skipped: undefined, findings },
    instances: (target) => [timerInstance(target, host)],
  };
}

export function timerInstance(target: CompanionTarget, host: BackupHost): Instance {
  const { node, facts, backup } = host;
  const files = timerFiles(target, host);
  const canRun = facts.backupTimer?.isUp === true && host.isWritable;
  const mayHaveBackups = host.directory.entries.length > 0;
  const formerKeep = mayHaveBackups ? wordAfter("--keep", facts.backupTimer?.service) : backup.keep;
  return {
    place: node,
    facts,
    files,
    isCurrent: areUnchanged(files) && canRun,
    starts: true,
    keep: { from: formerKeep, to: backup.keep },
  };
}

/** The service comes first, because a survey looks for the other files only if it finds that one. */
function timerFiles({ spec, units, fingerprint }: CompanionTarget, host: BackupHost): FileUpdate[] {
  const { backup, facts, rcloneConfig } = host;
  const node = must(
    spec.nodes.find(({ id }) => id === backup.hostId),
    "backup host",
  );
  const found = facts.backupTimer;
  const files = [
    fileUpdate("unit", BACKUP_SERVICE_PATH, serviceText(spec, backup, node, units, fingerprint), found?.service),
    fileUpdate("unit", BACKUP_TIMER_PATH, timerText(backup), found?.timer),
  ];
  if (rcloneConfig.text !== undefined)
    files.push(fileUpdate("secret", rcloneConfigPath(spec), rcloneConfig.text, found?.rcloneConfig));
  return files;
}
