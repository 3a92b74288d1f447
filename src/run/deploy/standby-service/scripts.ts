import { must } from "../../../lib/assert.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import type { Instance } from "../companions/companion.ts";
import { provideDirectory } from "../companions/directory.ts";
import { sourceLoginDirectory, STANDBY_UNIT, STANDBY_UNIT_PATH } from "../layout.ts";
import type { FileUpdate } from "../node-files/changes.ts";
import { bash, type Script } from "../remote/script.ts";
import { claimInstallation, step } from "../roll/scripts.ts";

const STOP = bash`
  halt ${STANDBY_UNIT}
  systemctl reset-failed ${STANDBY_UNIT} 2>/dev/null || true`;

/** The follower stops first and starts last, so the next deploy notices if this script was cut off. It does not wait for the source. */
export function installFollowerScript(
  spec: ClusterSpec,
  { files, starts }: Pick<Instance, "files" | "starts">,
): Script {
  const { user } = spec;
  const login = sourceLoginDirectory(spec);
  const write = ({ file: { role, path, content, mode } }: FileUpdate): Script =>
    role === "secret"
      ? bash`printf %s ${content} | base64 -d | put_file ${path} ${mode.toString(8)} ${user}:${user}`
      : bash`printf %s ${content} | put_file ${path} ${mode.toString(8)} root:root`;
  const others = files.flatMap(({ file }) => ["!", "-path", file.path]);
  return step(spec, [
    claimInstallation(spec),
    STOP,
    provideDirectory(spec, must(spec.standby, "standby section").directory),
    bash`make_directory ${login}; claim ${login}`,
    ...files.map(write),
    bash`
      find ${login} -maxdepth 1 -type f ${others} -delete
      systemctl daemon-reload`,
    starts && bash`systemctl enable --quiet ${STANDBY_UNIT}; launch ${STANDBY_UNIT}`,
  ]);
}

/** The unit goes last, because that is what a survey looks for. */
export function removeFollowerScript(spec: ClusterSpec): Script {
  return step(spec, [
    claimInstallation(spec),
    STOP,
    bash`
      if [ -e ${STANDBY_UNIT_PATH} ]; then systemctl disable --quiet ${STANDBY_UNIT}; fi
      rm -rf ${sourceLoginDirectory(spec)} ${STANDBY_UNIT_PATH}
      systemctl daemon-reload`,
  ]);
}
