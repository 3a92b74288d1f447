import { readdir, readFile, readlink } from "node:fs/promises";
import { ignoreCodes } from "../../lib/error.ts";

/** The processes that /proc lists. Those of other users hide their files. Source: proc(5), pid_namespaces(7). */

export interface ListedProcess {
  /** Its directory's name in /proc. */
  readonly entry: string;
  readonly parentEntry: string;
  /** The id that the process knows itself by. */
  readonly ownPid: number;
  /** The id that this process can signal it by; undefined if there is none, or it can't be determined. */
  readonly pid: number | undefined;
  /** Whether it is in this process's pid namespace. */
  readonly sameNamespace: boolean;
}

/** There may be no /proc, and a process may have exited or be another user's. */
export const ignoreHidden = ignoreCodes("ENOENT", "ESRCH", "EINVAL", "EACCES", "EPERM");

/** A file below /proc; empty if it is hidden. */
export async function procText(path: string): Promise<string> {
  return (await readFile(`/proc/${path}`, "utf8").catch(ignoreHidden)) ?? "";
}

export async function processEntries(): Promise<string[]> {
  return ((await readdir("/proc").catch(ignoreHidden)) ?? []).filter((name) => /^[0-9]+$/.test(name));
}

/** Undefined if the process has exited. */
export async function listedProcess(entry: string): Promise<ListedProcess | undefined> {
  const [listed, self] = await Promise.all([identity(entry), identity("self")]);
  if (listed === undefined) return undefined;
  const ownPid = listed.pids.at(-1) ?? 0;
  const sameNamespace = listed.pids.length === self?.pids.length && listed.namespace === self.namespace;
  // /proc may have been mounted for an outer pid namespace, and then its entries are not our ids.
  const pid = self?.pids.length === 1 ? Number(entry) : sameNamespace ? ownPid : undefined;
  return { entry, parentEntry: listed.parentEntry, ownPid, pid, sameNamespace };
}

interface Identity {
  /** Its id in each pid namespace, from that of /proc to its own. */
  readonly pids: readonly number[];
  readonly parentEntry: string;
  readonly namespace: string;
}

async function identity(entry: string): Promise<Identity | undefined> {
  const status = await procText(`${entry}/status`);
  const field = (name: string): string | undefined => new RegExp(`^${name}:\\s+(.+)$`, "m").exec(status)?.[1];
  const pids = (field("NSpid") ?? field("Pid"))?.split(/\s+/).map(Number);
  if (pids === undefined) return undefined;
  const namespace = (await readlink(`/proc/${entry}/ns/pid`).catch(ignoreHidden)) ?? "";
  return { pids, parentEntry: field("PPid") ?? "", namespace };
}

export interface OpenFile {
  readonly descriptor: string;
  /** A path as that process sees it, or a name such as `socket:[123]`. */
  readonly target: string;
}

export async function openFiles(entry: string): Promise<OpenFile[]> {
  const directory = `/proc/${entry}/fd`;
  return Promise.all(
    ((await readdir(directory).catch(ignoreHidden)) ?? []).map(async (descriptor) => ({
      descriptor,
      target: (await readlink(`${directory}/${descriptor}`).catch(ignoreHidden)) ?? "",
    })),
  );
}
