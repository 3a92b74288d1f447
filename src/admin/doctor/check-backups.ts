import { isInternalTopic } from "../../kafka/protocol/internal-topics.ts";
import { GAP_SHOWN_DAYS, type SomeTopics } from "../../kafka/znodes/backup.ts";
import { paths } from "../../kafka/znodes/paths.ts";
import { minOf } from "../../lib/collections/lists.ts";
import { counted, durationText, someOf } from "../../lib/text/wording.ts";
import { warning, type Finding } from "../finding.ts";
import { topicsText, type CopyAge } from "../health/backup-age.ts";
import type { TopicFacts } from "../health/facts.ts";
import { usersFirstBy } from "../own-topics.ts";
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
  const { maxAgeMs, local, remote, wholeCut, held, gaps } = cluster.backup;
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
  if (wholeCut?.overdue === true && !local.overdue) findings.push(wholeCutOverdue(wholeCut, maxAgeMs));
  if (held !== undefined) findings.push(recordsHeld(held));
  if (gaps !== undefined) findings.push(recordsMissed(gaps));
  return [...findings, ...checkTombstones(cluster.topics ?? [], maxAgeMs)];
}

function wholeCutOverdue({ ageMs }: CopyAge, maxAgeMs: number): Finding {
  return warning(
    "backup-whole-cut-overdue",
    ageMs === null
      ? "The backup has no cut with whole transactions, so a restore may split one."
      : `The backup's last cut with whole transactions is ${durationText(ageMs)} old, but the limit is ` +
          `${durationText(maxAgeMs)}. A restore with --whole-transactions would leave all later records behind.`,
    `${READ_OUTPUT} It says why its transactions are not known to be whole.`,
  );
}

function recordsHeld(held: SomeTopics): Finding {
  return warning(
    "backup-records-held",
    `The backup keeps records that the cluster may have lost, of ${topicsText(held)}.`,
    `${READ_OUTPUT} It says how to restore or release the records. This warning ends with the run after a release.`,
  );
}

function recordsMissed(gaps: SomeTopics): Finding {
  return warning(
    "backup-has-gaps",
    `The backup lacks records of ${topicsText(gaps)}, which were deleted before they were backed up.`,
    `Back up more often, or raise the retention. "odradek backup DIRECTORY --check" lists the offsets. This warning ends ` +
      `${GAP_SHOWN_DAYS} days after the last gap, or with the run after "odradek backup DIRECTORY --release --topic TOPIC".`,
  );
}

/** The cluster does not know the schedule, only the longest time between two runs that raises no alarm. */
function checkTombstones(topics: readonly TopicFacts[], maxAgeMs: number): Finding[] {
  const keptMs = ({ tombstonesMs = Infinity }: TopicFacts): number => tombstonesMs;
  const atRisk = usersFirstBy(topics, ({ name }) => name).filter(
    (topic) => keptMs(topic) < maxAgeMs && !isInternalTopic(topic.name),
  );
  if (atRisk.length === 0) return [];
  return [
    warning(
      "backup-misses-tombstones",
      `Backups may be ${durationText(maxAgeMs)} apart, but ${counted(atRisk.length, "compacted topic")} ` +
        `(${someOf(atRisk.map(({ name }) => name))}) may remove a tombstone after as little as ` +
        `${durationText(minOf(atRisk.map(keptMs)))}. ` +
        "A run that may have missed one reads the whole topic again, and holds the values of the deleted keys.",
      "Back up more often and lower --max-age (maxAge in a cluster file), or keep each topic's tombstones for longer " +
        `with "odradek topics alter TOPIC --set delete.retention.ms=${maxAgeMs}".`,
    ),
  ];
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
