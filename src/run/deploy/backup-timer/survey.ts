import type { Disk } from "../../../host/disk.ts";
import { isOperational, plainMessage, toError } from "../../../lib/error.ts";
import { decodeText } from "../../../lib/text/text-file.ts";
import type { BackupSpec, ClusterSpec } from "../cluster-file/spec.ts";
import type { DirectoryHost } from "../companions/directory.ts";
import { must } from "../../../lib/assert.ts";
import { FILE_BYTES_MAX } from "../layout.ts";
import { ask, textOf } from "../remote/ask.ts";
import { bash, type Script } from "../remote/script.ts";
import { userPaths } from "../remote/user-paths.ts";
import type { SiteFacts } from "../survey/facts.ts";
import { SYSTEMD_PATH, surveyDirectories } from "../survey/server.ts";
import type { Site } from "../survey/survey.ts";
import { FOLDER_PREFIX } from "./units.ts";

/** What preflight and planning need to know of the host that is to take the backups. */
export interface BackupHost extends DirectoryHost {
  readonly backup: BackupSpec;
  /** What systemd-analyze prints about the schedule. Undefined if it refuses it. */
  readonly calendar: string | undefined;
  readonly hasRclone: boolean;
  /** From the operator's machine. Without a remote, it has neither field. */
  readonly rcloneConfig: { readonly text?: string; readonly error?: string };
}

/**
 * Undefined without the section, or if the host can't be read. This is not part of every survey, so that a backup disk that
 * hangs does not stop `status` or `restart`.
 */
export async function surveyBackupHost(
  { spec, fleet, host }: Site,
  survey: SiteFacts,
): Promise<BackupHost | undefined> {
  const { backup } = spec;
  if (backup === undefined) return undefined;
  const node = must(
    spec.nodes.find(({ id }) => id === backup.hostId),
    "backup host",
  );
  const facts = survey.servers.find(({ place }) => place.id === node.id)?.facts;
  if (facts === undefined) return undefined;
  const ssh = await fleet.login(node);
  const [answers, [directory], rcloneConfig] = await Promise.all([
    ask(ssh, questions(spec, backup)),
    surveyDirectories(ssh, spec, [backup.directory]),
    readRcloneConfig(host.disk, backup),
  ]);
  return {
    backup,
    node,
    facts,
    directory: must(directory, "backup directory"),
    otherEntry: textOf(answers, "other") || undefined,
    isWritable: answers.has("writable"),
    calendar: textOf(answers, "calendar"),
    hasRclone: answers.has("rclone"),
    rcloneConfig,
  };
}

function questions(spec: ClusterSpec, { directory, schedule }: BackupSpec): Script {
  return bash`
    ${userPaths(spec)}
    say other inside ${directory} find . -mindepth 1 -maxdepth 1 ! -name lost+found ! -name ${`${FOLDER_PREFIX}*`} -printf %f -quit
    say writable can_write ${spec.user} ${directory}
    say calendar systemd-analyze calendar -- ${schedule}
    find_rclone() { PATH=${spec.environment.kafka.get("PATH") ?? SYSTEMD_PATH} type -P rclone; }
    say rclone find_rclone`;
}

async function readRcloneConfig(disk: Disk, { remote }: BackupSpec): Promise<BackupHost["rcloneConfig"]> {
  if (remote === undefined) return {};
  try {
    return { text: decodeText(await disk.readFile(remote.configFile, FILE_BYTES_MAX), remote.configFile) };
  } catch (error) {
    if (!isOperational(error)) throw error;
    return { error: plainMessage(toError(error)) };
  }
}
