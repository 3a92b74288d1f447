import type { ClusterSpec } from "../cluster-file/spec.ts";
import {
  BACKUP_SERVICE_PATH,
  BACKUP_TIMER,
  BACKUP_TIMER_PATH,
  BACKUP_UNIT,
  BACKUP_UNIT_MARK,
  backupHome,
  FILE_BYTES_MAX,
  rcloneConfigPath,
} from "../layout.ts";
import { textOf, type Answers } from "../remote/ask.ts";
import { bash, type Script } from "../remote/script.ts";

/** What a server has of the backup timer. An interrupted deploy may have left only a part. */
export interface InstalledTimer {
  readonly service: string | undefined;
  readonly timer: string | undefined;
  readonly rcloneConfig: string | undefined;
  /** The fingerprints of the releases in `backupHome`. */
  readonly releases: readonly string[];
  /** Whether the timer is enabled and started. */
  readonly isUp: boolean;
  readonly hasLastRunFailed: boolean;
  /** Whether the operator has written units with these names. Deploy then leaves them alone. */
  readonly isForeign: boolean;
}

/** A part of the server's survey, whose functions it uses. */
export function askForTimer(spec: ClusterSpec): Script {
  return bash`
    if [ -e ${BACKUP_SERVICE_PATH} ] || [ -e ${backupHome(spec)} ]; then
      say backup true
      say backupService read_file ${BACKUP_SERVICE_PATH} ${FILE_BYTES_MAX}
      say backupTimer read_file ${BACKUP_TIMER_PATH} ${FILE_BYTES_MAX}
      say backupRclone read_file ${rcloneConfigPath(spec)} ${FILE_BYTES_MAX}
      say backupReleases inside ${backupHome(spec)} ls
      timer_up() { systemctl is-enabled ${BACKUP_TIMER} && systemctl is-active ${BACKUP_TIMER}; }
      say backupUp timer_up
      say backupFailed systemctl is-failed ${BACKUP_UNIT}
    fi`;
}

export function installedTimerOf(answers: Answers): InstalledTimer | undefined {
  if (!answers.has("backup")) return undefined;
  const service = answers.get("backupService")?.toString();
  return {
    service,
    timer: answers.get("backupTimer")?.toString(),
    rcloneConfig: answers.get("backupRclone")?.toString(),
    releases: textOf(answers, "backupReleases")?.match(/.+/g) ?? [],
    isUp: answers.has("backupUp"),
    hasLastRunFailed: answers.has("backupFailed"),
    isForeign: service !== undefined && !service.includes(BACKUP_UNIT_MARK),
  };
}
