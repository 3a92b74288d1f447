import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import process from "node:process";
import { withFilePaths } from "../../container/named-files.ts";
import type { ContainerPlan } from "../../container/translate.ts";
import { USER_FILE_BYTES_MAX } from "../../host/disk.ts";
import { ignoreOperational, OperationalError, toError } from "../../lib/error.ts";
import { unshiftAll } from "../../lib/lists.ts";
import { installationDirectory } from "../../node/installed/files.ts";
import { prepareDirectory } from "./files.ts";

/** Mounts of secrets and of the run directory are often open only to root's group. */
const GROUP = 0;
const LINKS_MAX = 40;

/**
 * The image starts as root, so that it can use a host's folder of any owner. This gives the data to the servers' user,
 * and becomes that user for good. Returns the plan with copies in the place of the files that this user cannot read.
 */
export function leaveRoot(plan: ContainerPlan): ContainerPlan {
  // Outside the image, the program runs as whoever starts it.
  const claimData = join(installationDirectory(), "bin/claim-data");
  if (process.getuid?.() !== 0 || !fs.existsSync(claimData)) return plan;
  const user = Number(execFileSync(claimData, plan.dataDirectories, { encoding: "utf8" }));
  const contents = new Map<string, Buffer | undefined>();
  withFilePaths(plan, (path) => {
    if (!hasForeignLink(path)) contents.set(path, readSmallFile(path));
    return path;
  });
  become(user);

  const copied = new Set<string>();
  const result = withFilePaths(plan, (path) => {
    const bytes = contents.get(path);
    if (bytes === undefined || readSmallFile(path) !== undefined) return path;
    const copy = join(plan.runDirectory, "copies", join("/", path));
    prepareDirectory(dirname(copy), 0o700);
    fs.writeFileSync(copy, bytes, { mode: 0o600 });
    copied.add(path);
    return copy;
  });
  const notices = [...copied].map((path) => `User ${user} cannot read ${path}: a copy is used until the next start`);
  return { ...result, notices: [...plan.notices, ...notices] };
}

/** Root without CAP_DAC_OVERRIDE runs the health check and the commands, and reaches the servers' files as their group. */
export function shareWithRoot(runDirectory: string): void {
  const share = (path: string): void => {
    const file = fs.lstatSync(path, { throwIfNoEntry: false });
    if (file?.gid !== GROUP || file.uid !== process.getuid?.() || file.isSymbolicLink()) return;
    fs.chmodSync(path, file.mode | (file.isDirectory() ? 0o050 : file.isSocket() ? 0o060 : 0o040));
  };
  const configs = fs.readdirSync(join(runDirectory, "config")).map((name) => join("config", name));
  for (const name of [".", "broker.sock", "member.sock", "console.token", "config", ...configs])
    share(join(runDirectory, name));
}

/** Whether the path leads through a link that is not root's, by which a user could have root read any file. */
export function hasForeignLink(path: string): boolean {
  const names = path.split("/");
  let [directory, links] = ["/", 0];
  try {
    for (let name = names.shift(); name !== undefined; name = names.shift()) {
      const next = join(directory, name);
      const file = fs.lstatSync(next);
      if (!file.isSymbolicLink()) {
        directory = next;
        continue;
      }
      if (file.uid !== 0 || ++links > LINKS_MAX) return true;
      const target = fs.readlinkSync(next);
      if (isAbsolute(target)) directory = "/";
      unshiftAll(names, target.split("/"));
    }
  } catch (error) {
    ignoreOperational(error);
  }
  return false;
}

function become(user: number): void {
  try {
    process.setgid?.(GROUP);
    process.setuid?.(user);
  } catch (cause) {
    throw new OperationalError(
      "ERR_CONFIG",
      `the servers do not run as root, and this container may not change its user (${toError(cause).message}): ` +
        `run it with user: "${user}", or --user ${user}`,
      { cause },
    );
  }
}

function readSmallFile(path: string): Buffer | undefined {
  try {
    const file = fs.statSync(path);
    return file.isFile() && file.size <= USER_FILE_BYTES_MAX ? fs.readFileSync(path) : undefined;
  } catch (error) {
    return ignoreOperational(error);
  }
}
