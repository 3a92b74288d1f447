import { existsSync } from "node:fs";
import { stat } from "node:fs/promises";
import { basename } from "node:path";
import process from "node:process";
import { ignoreHidden, listedProcess, openFiles, processEntries, procText, type ListedProcess } from "./processes.ts";

export interface ClusterPids {
  /** The supervisor's process. */
  readonly pid: number;
  /** Process ids of the running nodes, by node id. */
  readonly nodes: Readonly<Record<string, number>>;
}

export interface LockContent extends ClusterPids {
  /** The supervisor's `process.platform`. */
  readonly system: string;
}

/**
 * Translates the ids recorded in a lock file, which are those of the supervisor's pid namespace, into ours. Returns
 * undefined unless a process that we can see holds the lock and knows itself by the recorded id.
 */
export async function verifiedPids(lockPath: string, recorded: LockContent): Promise<ClusterPids | undefined> {
  // Other systems have no pid namespaces, but share folders with Linux in a container or a virtual machine.
  if (process.platform !== "linux") {
    const { pid, nodes, system } = recorded;
    return system === process.platform ? { pid, nodes } : undefined;
  }
  const supervisor = await findHolder(lockPath, recorded.pid);
  if (supervisor?.pid === undefined) return undefined;
  if (supervisor.sameNamespace) return { pid: supervisor.pid, nodes: recorded.nodes };
  const nodes: Record<string, number> = {};
  for (const entry of await processEntries()) {
    const child = await listedProcess(entry);
    if (child?.pid === undefined || child.parentEntry !== supervisor.entry) continue;
    for (const [node, pid] of Object.entries(recorded.nodes)) if (pid === child.ownPid) nodes[node] = child.pid;
  }
  return { pid: supervisor.pid, nodes };
}

async function findHolder(lockPath: string, ownPid: number): Promise<ListedProcess | undefined> {
  for (const entry of [String(ownPid), ...(await processEntries())]) {
    const listed = await listedProcess(entry);
    if (listed?.ownPid === ownPid && (await holdsLock(entry, lockPath))) return listed;
  }
  return undefined;
}

async function holdsLock(entry: string, lockPath: string): Promise<boolean> {
  for (const { descriptor, target } of await openFiles(entry)) {
    // The directory may be mounted elsewhere for that process, so only the inode identifies the file.
    if (basename(target) !== basename(lockPath)) continue;
    if (!(await isSameFile(`/proc/${entry}/fd/${descriptor}`, lockPath))) continue;
    // Some sandboxes list no locks, and there the open file has to suffice.
    if (!existsSync("/proc/locks")) return true;
    const info = await procText(`${entry}/fdinfo/${descriptor}`);
    if (/^lock:.* WRITE /m.test(info)) return true;
  }
  return false;
}

async function isSameFile(...paths: readonly [string, string]): Promise<boolean> {
  const [one, other] = await Promise.all(paths.map((path) => stat(path, { bigint: true }).catch(ignoreHidden)));
  return one !== undefined && one.dev === other?.dev && one.ino === other.ino;
}
