import { isOverdue, type BackupRecord, type CopyRecord } from "../../kafka/znodes/backup.ts";
import { durationText } from "../../lib/text/wording.ts";

/** How old the scheduled backups are. `status`, `doctor` and the console give this as JSON. */
export interface BackupAges {
  readonly maxAgeMs: number;
  readonly local: CopyAge;
  /** Null if no remote copy is expected. */
  readonly remote: CopyAge | null;
}

export interface CopyAge {
  readonly expectedSince: string;
  /** When the last complete run in this copy began. It and `ageMs` are null if there has been none. */
  readonly lastComplete: string | null;
  readonly ageMs: number | null;
  readonly overdue: boolean;
}

export function backupAges({ maxAgeMs, local, remote }: BackupRecord, nowMs: number): BackupAges {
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
  return { maxAgeMs, local: ageOf(local), remote: remote === undefined ? null : ageOf(remote) };
}

/** For `status`, and for the head of the doctor's report. */
export function backupAgeLines(ages: BackupAges | undefined): string[] {
  if (ages === undefined) return [];
  const { maxAgeMs, local, remote } = ages;
  const lines = [`last complete backup: ${ageText(local, maxAgeMs)}`];
  if (remote !== null) lines.push(`remote copy: ${ageText(remote, maxAgeMs)}`);
  return lines;
}

function ageText({ ageMs, overdue }: CopyAge, maxAgeMs: number): string {
  const age = ageMs === null ? "none yet" : `${durationText(ageMs)} old`;
  return overdue ? `${age}, overdue (the limit is ${durationText(maxAgeMs)})` : age;
}
