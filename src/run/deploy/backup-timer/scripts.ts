import { must } from "../../../lib/assert.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { provideDirectory } from "../companions/directory.ts";
import {
  BACKUP_SERVICE_PATH,
  BACKUP_TIMER,
  BACKUP_TIMER_PATH,
  BACKUP_UNIT,
  backupHome,
  rcloneConfigPath,
} from "../layout.ts";
import type { NodeFile } from "../node-files/files.ts";
import { bash, lines, type Script } from "../remote/script.ts";
import { claimInstallation, keepOwnRelease, step, WORKPLACE } from "../roll/scripts.ts";

/** A backup that is stopped goes on at its next run. */
const STOP = bash`
  halt ${BACKUP_TIMER}
  halt ${BACKUP_UNIT}
  systemctl reset-failed ${BACKUP_UNIT} 2>/dev/null || true`;

/** The timer stops first and starts last, so the next deploy notices if this script was cut off. */
export function installTimerScript(
  spec: ClusterSpec,
  files: readonly NodeFile[],
  fingerprint: string | undefined,
): Script {
  const { user } = spec;
  const { directory, remote } = must(spec.backup, "backup section");
  const write = ({ role, path, content, mode }: NodeFile): Script => {
    const owner = role === "secret" ? `${user}:${user}` : "root:root";
    return bash`printf %s ${content} | put_file ${path} ${mode.toString(8)} ${owner}`;
  };
  return step(spec, [
    claimInstallation(spec),
    WORKPLACE,
    STOP,
    provideDirectory(spec, directory),
    remote === undefined && bash`rm -f ${rcloneConfigPath(spec)}`,
    lines(files.map(write)),
    bash`systemctl daemon-reload`,
    keepOwnRelease(backupHome(spec), fingerprint),
    bash`
      systemctl enable --quiet ${BACKUP_TIMER}
      launch ${BACKUP_TIMER}`,
  ]);
}

export function stopTimerScript(spec: ClusterSpec): Script {
  return step(spec, [STOP]);
}

/** The service's file goes last, because that is what a survey looks for. */
export function removeTimerScript(spec: ClusterSpec): Script {
  return step(spec, [
    claimInstallation(spec),
    WORKPLACE,
    STOP,
    keepOwnRelease(backupHome(spec)),
    bash`
      if [ -e ${BACKUP_TIMER_PATH} ]; then systemctl disable --quiet ${BACKUP_TIMER}; fi
      rm -f ${rcloneConfigPath(spec)} /var/lib/systemd/timers/stamp-${BACKUP_TIMER} ${BACKUP_TIMER_PATH} ${BACKUP_SERVICE_PATH}
      systemctl daemon-reload`,
  ]);
}
