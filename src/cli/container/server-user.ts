import fs from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import type { Machine } from "../../run/container/machine.ts";
import { withFilePaths } from "../../run/container/named-files.ts";
import type { ContainerPlan } from "../../run/container/translate.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { NODE_IDENTITY_FILE } from "../../run/node/security/settings.ts";
import { prepareDirectory } from "./files.ts";

/** The group of the image's user, and of root. */
const GROUP = 0;
/** container/bin/start-server sets it. */
const DESCRIPTOR_VARIABLE = "PREPARED_FILES_FD";

/** The files that prepare.ts has read for the servers, whose user may be unable to: their paths and contents in base64. */
export type PreparedFiles = ReadonlyMap<string, string>;

/** Undefined if the privileged step was skipped. */
export function receiveFiles(): PreparedFiles | undefined {
  const descriptor = process.env[DESCRIPTOR_VARIABLE];
  if (descriptor === undefined) return undefined;
  delete process.env[DESCRIPTOR_VARIABLE];
  const text = fs.readFileSync(Number(descriptor), "utf8");
  fs.closeSync(Number(descriptor));
  return new Map(JSON.parse(text) as [string, string][]);
}

export function withFiles(machine: Machine, files: PreparedFiles): Machine {
  return {
    ...machine,
    exists: (path) => files.has(path) || machine.exists(path),
    read: (path) => ifUnreadable(path, files) ?? machine.read(path),
  };
}

/** Returns the plan with copies in the place of the files that this user cannot read. */
export function withCopies(plan: ContainerPlan, files: PreparedFiles): ContainerPlan {
  const notices = new Set<string>();
  const result = withFilePaths(plan, (path) => {
    const bytes = ifUnreadable(path, files);
    if (bytes === undefined) return path;
    const copy = join(plan.runDirectory, "copies", join("/", path));
    prepareDirectory(dirname(copy), 0o750);
    fs.writeFileSync(copy, bytes, { mode: 0o640 });
    notices.add(`User ${process.getuid?.()} cannot read ${path}: a copy is used until the next start`);
    return copy;
  });
  return { ...result, notices: [...plan.notices, ...notices] };
}

/** The health check and the commands may run as another user than the servers, and reach their files as their group. */
export function shareWithGroup(runDirectory: string): void {
  const share = (path: string): void => {
    const file = fs.lstatSync(path, { throwIfNoEntry: false });
    if (file?.gid !== GROUP || file.uid !== process.getuid?.() || file.isSymbolicLink()) return;
    fs.chmodSync(path, file.mode | (file.isDirectory() ? 0o050 : file.isSocket() ? 0o060 : 0o040));
  };
  const configs = fs.readdirSync(join(runDirectory, "config")).map((name) => join("config", name));
  for (const name of [".", "broker.sock", "member.sock", "console.token", NODE_IDENTITY_FILE, "config", ...configs])
    share(join(runDirectory, name));
}

function ifUnreadable(path: string, files: PreparedFiles): Buffer | undefined {
  const content = files.get(path);
  if (content === undefined) return undefined;
  try {
    fs.accessSync(path, fs.constants.R_OK);
    return undefined;
  } catch (error) {
    ignoreOperational(error);
    return Buffer.from(content, "base64");
  }
}
