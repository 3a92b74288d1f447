import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import type { ClusterSpec, HostSpec } from "../cluster-file/spec.ts";
import { dataDirectories } from "../layout.ts";
import { servicesOf } from "../preflight/servers.ts";
import { bash, type Script } from "../remote/script.ts";
import type { ServerDirectory, ServerFacts } from "../survey/facts.ts";

/** A host with a directory that a service is to write backups to. */
export interface DirectoryHost {
  readonly node: HostSpec;
  readonly facts: ServerFacts;
  readonly directory: ServerDirectory;
  /** An entry of the directory that the service has not made. */
  readonly otherEntry: string | undefined;
  readonly isWritable: boolean;
}

export function provideDirectory({ user }: ClusterSpec, directory: string): Script {
  return bash`
    make_directory ${directory}
    can_write ${user} ${directory} || hand_over ${directory} ${user}
    can_write ${user} ${directory} || {
      echo ${`${user} can't write to ${directory}. Check its disk, and the modes of the directories above it.`} >&2
      exit 1
    }`;
}

export function checkDirectory(spec: ClusterSpec, host: DirectoryHost, section: string): Finding[] {
  const { path, missingMount, isTemporary } = host.directory;
  if (missingMount !== undefined)
    return [
      problem(
        "disk-not-mounted",
        `${path} belongs on the disk at ${missingMount}, which is not mounted. Backups would fill another disk.`,
        `If that disk is gone for good, change ${section}.directory in ${spec.file}. Otherwise mount it:`,
        `systemctl start ${shellWord(missingMount)}`,
      ),
    ];
  if (!host.isWritable && host.otherEntry !== undefined)
    return [
      problem(
        "foreign-directory",
        `${path} holds ${host.otherEntry}, so deploy does not give it to the user ${spec.user}.`,
        `Set ${section}.directory in ${spec.file} to a new or empty directory.`,
      ),
    ];
  const useOwnDisk = `Set ${section}.directory in ${spec.file} to a directory on a disk of its own.`;
  if (isTemporary)
    return [warning(`${section}-disk`, `${path} is temporary, so the system may delete the backups.`, useOwnDisk)];
  const neighbour = dataOnSameDisk(spec, host);
  if (neighbour === undefined) return [];
  const message = `${path} shares a disk with ${neighbour}. Backups can fill that disk, and are lost with it.`;
  return [warning(`${section}-disk`, message, useOwnDisk)];
}

function dataOnSameDisk(spec: ClusterSpec, { node, facts, directory }: DirectoryHost): string | undefined {
  const device = directory.space?.device;
  if (device === undefined) return undefined;
  const dataPaths = servicesOf(node).flatMap((service) => dataDirectories(spec, service));
  return facts.directories.findLast(({ path, space }) => dataPaths.includes(path) && space?.device === device)?.path;
}
