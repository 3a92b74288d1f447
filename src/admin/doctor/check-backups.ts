import { paths } from "../../kafka/znodes/paths.ts";
import { durationText } from "../../lib/text/wording.ts";
import { warning, type Finding } from "../finding.ts";
import type { CopyAge } from "../health/backup-age.ts";
import type { Facts } from "./facts.ts";

const READ_OUTPUT =
  'Read the output of the last run. On a deployed cluster, run "journalctl -u odradek-backup" on the backup\'s host.';
const IF_ENDED = 'If you have ended the backups on purpose, run "odradek backup --stop-monitoring".';

export function expectsBackups({ cluster }: Facts): boolean {
  return cluster?.backup !== undefined || cluster?.isBackupZnodeMalformed === true;
}

/** All are warnings, because the cluster itself works without backups. */
export function checkBackups({ cluster }: Facts): Finding[] {
  if (cluster?.isBackupZnodeMalformed === true) return [ageUnknown()];
  if (cluster?.backup === undefined) return [];
  const { maxAgeMs, local, remote } = cluster.backup;
  const findings: Finding[] = [];
  if (local.overdue)
    findings.push(
      warning(
        "backup-overdue",
        overdueText("backup", local, maxAgeMs),
        `Check that the backup's timer or job still runs. ${READ_OUTPUT} ${IF_ENDED}`,
      ),
    );
  if (remote?.overdue === true) {
    const fix = local.overdue
      ? "Fix the backup first. Its next complete run also renews the remote copy."
      : `The upload fails or is too slow. ${READ_OUTPUT} If you no longer want a remote copy, remove it from the scheduled backup.`;
    findings.push(warning("backup-remote-overdue", overdueText("remote copy of the backup", remote, maxAgeMs), fix));
  }
  return findings;
}

function overdueText(what: string, { ageMs, expectedSince }: CopyAge, maxAgeMs: number): string {
  const limit = durationText(maxAgeMs);
  if (ageMs === null) return `There is no complete ${what} yet. One was expected within ${limit} of ${expectedSince}.`;
  return `The last complete ${what} is ${durationText(ageMs)} old, but the limit is ${limit}.`;
}

function ageUnknown(): Finding {
  return warning(
    "backup-age-unknown",
    `The age of the backup is unknown, because the znode ${paths.backup} is malformed.`,
    `The next backup run with --max-age replaces it. ${IF_ENDED}`,
  );
}
