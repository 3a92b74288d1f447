import { must } from "../../../lib/assert.ts";
import { readHostDirectory } from "./host-directory.ts";
import type { ClusterFile } from "./schema.ts";
import type { YamlSource } from "../../../lib/config/yaml-source.ts";
import type { BackupSpec, ClusterSpec } from "./spec.ts";

const DEFAULT_SCHEDULE = "hourly";
/** Only systemd knows how often any other schedule fires. */
const DEFAULT_MAX_AGES = new Map([
  ["hourly", "3h"],
  ["daily", "36h"],
  ["weekly", "8d"],
]);

/** Fills in the defaults of the section `backup`, and adds its problems to `source`. */
export function readBackup(
  section: NonNullable<ClusterFile["backup"]>,
  spec: ClusterSpec,
  source: YamlSource,
): BackupSpec {
  const { directory, schedule = DEFAULT_SCHEDULE, keep, remote, rcloneConfig } = section;
  const refuse = (key: string, message: string): void => source.addProblem(["backup", key], message);

  const node = readHostDirectory("backup", section, spec, source);
  const maxAge = section.maxAge ?? DEFAULT_MAX_AGES.get(schedule);
  if (maxAge === undefined)
    refuse("schedule", "this schedule needs a line such as maxAge: 3h, which says when a backup is overdue");

  if (remote !== undefined && rcloneConfig === undefined)
    refuse("remote", "this needs a line such as rcloneConfig: rclone.conf, with the file that defines the remote");
  if (remote === undefined && rcloneConfig !== undefined)
    refuse("rcloneConfig", "this needs a line such as remote: offsite:kafka, which says where the copy goes");

  source.throwIfInvalid();
  return {
    hostId: must(node, "backup host").id,
    directory,
    schedule,
    keep,
    maxAge: must(maxAge, "maxAge"),
    wholeTransactions: section.wholeTransactions ?? true,
    remote: remote === undefined ? undefined : { path: remote, configFile: must(rcloneConfig, "rcloneConfig") },
  };
}
