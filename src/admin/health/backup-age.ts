import { isOverdue, type BackupRecord, type CopyRecord, type SomeTopics } from "../../kafka/znodes/backup.ts";
import { printable } from "../../lib/text/printable.ts";
import { counted, durationText } from "../../lib/text/wording.ts";

/** How old the scheduled backups are. `status`, `doctor` and the console give this as JSON. */
export interface BackupAges {
  readonly maxAgeMs: number;
  readonly local: CopyAge;
  /** Null if no remote copy is expected. */
  readonly remote: CopyAge | null;
  /** Of the last cut with whole transactions. Missing if the runs do not ask for one. */
  readonly wholeCut?: CopyAge;
  /** Missing if the backup has no held records. */
  readonly held?: SomeTopics;
  /** Missing if no run has lately missed records. */
  readonly gaps?: SomeTopics;
}

export interface CopyAge {
  readonly expectedSince: string;
  /** When the last complete run in this copy began. It and `ageMs` are null if there has been none. */
  readonly lastComplete: string | null;
  readonly ageMs: number | null;
  readonly overdue: boolean;
}

export function backupAges({ maxAgeMs, local, remote, wholeCut, held, gaps }: BackupRecord, nowMs: number): BackupAges {
  const ageOf = (copy: CopyRecord): CopyAge => {
    const { expectedSinceMs, lastCompleteMs } = copy;
    const isComplete = lastCompleteMs !== undefined;
    return {
      expectedSince: new Date(expectedSinceMs).toISOString(),
      lastComplete: isComplete ? new Date(lastCompleteMs).toISOString() : null,
      // The clock of the backup's host may be ahead of this one.
      ageMs: isComplete ? Math.max(0, Math.round(nowMs - lastCompleteMs)) : null,
      overdue: isOverdue(copy, maxAgeMs, nowMs),
    };
  };
  return {
    maxAgeMs,
    local: ageOf(local),
    remote: remote === undefined ? null : ageOf(remote),
    ...(wholeCut && { wholeCut: ageOf(wholeCut) }),
    ...(held && { held }),
    ...(gaps && { gaps }),
  };
}

/** For `status`, and for the head of the doctor's report. */
export function backupAgeLines(ages: BackupAges | undefined): string[] {
  if (ages === undefined) return [];
  const { maxAgeMs, local, remote, wholeCut, held, gaps } = ages;
  const lines = [`last complete backup: ${ageText(local, maxAgeMs)}`];
  if (remote !== null) lines.push(`remote copy: ${ageText(remote, maxAgeMs)}`);
  if (wholeCut !== undefined) lines.push(`last cut with whole transactions: ${ageText(wholeCut, maxAgeMs)}`);
  if (held !== undefined) lines.push(`held records in the backup: ${topicsText(held)}`);
  if (gaps !== undefined) lines.push(`gaps in the backup: ${topicsText(gaps)}`);
  return lines;
}

export function topicsText({ count, topics }: SomeTopics): string {
  const more = count > topics.length ? ` and ${count - topics.length} more` : "";
  return `${counted(count, "topic")} (${printable(topics.join(", "))}${more})`;
}

function ageText({ ageMs, overdue }: CopyAge, maxAgeMs: number): string {
  const age = ageMs === null ? "none yet" : `${durationText(ageMs)} old`;
  return overdue ? `${age}, overdue (the limit is ${durationText(maxAgeMs)})` : age;
}
