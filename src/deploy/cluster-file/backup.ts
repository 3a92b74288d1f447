import { must } from "../../lib/assert.ts";
import { ALL_SERVICES, dataDirectories } from "../layout.ts";
import type { ClusterFile } from "./schema.ts";
import type { YamlSource } from "./source.ts";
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
  const { host, directory, schedule = DEFAULT_SCHEDULE, keep, remote, rcloneConfig } = section;
  const refuse = (key: string, message: string): void => source.addProblem(["backup", key], message);

  const node = spec.nodes.find(({ id, address }) => [String(id), address].includes(host));
  if (node === undefined) refuse("host", `there is no host ${host}: give the id or the address of one under hosts`);

  if (node?.brokers === 0)
    refuse("host", `host ${host} has no broker, whose settings and login a backup uses: choose another host`);
  const maxAge = section.maxAge ?? DEFAULT_MAX_AGES.get(schedule);
  if (maxAge === undefined)
    refuse("schedule", "this schedule needs a line such as maxAge: 3h, which says when a backup is overdue");

  if (remote !== undefined && rcloneConfig === undefined)
    refuse("remote", "this needs a line such as rcloneConfig: rclone.conf, with the file that defines the remote");
  if (remote === undefined && rcloneConfig !== undefined)
    refuse("rcloneConfig", "this needs a line such as remote: offsite:kafka, which says where the copy goes");

  const clusterPaths = [spec.paths.install, ...ALL_SERVICES.flatMap((service) => dataDirectories(spec, service))];
  const overlapping = clusterPaths.find((path) => contains(path, directory) || contains(directory, path));
  if (overlapping !== undefined)
    refuse("directory", `${directory} would mix backups with the files in ${overlapping}: choose another directory`);

  source.throwIfInvalid();
  return {
    hostId: must(node, "backup host").id,
    directory,
    schedule,
    keep,
    maxAge: must(maxAge, "maxAge"),
    wholeTransactions: section.wholeTransactions ?? false,
    remote: remote === undefined ? undefined : { path: remote, configFile: must(rcloneConfig, "rcloneConfig") },
  };
}

function contains(outer: string, inner: string): boolean {
  return `${inner}/`.startsWith(`${outer}/`);
}
