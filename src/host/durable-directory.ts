import { errorCode } from "../lib/error.ts";
import type { Disk } from "./disk.ts";

/** Some ancestors are somebody else's, and older: those that may not be opened, or that have nothing to sync, as an automounter's. */
const NOT_OURS: ReadonlySet<string | undefined> = new Set(["EACCES", "EPERM", "EINVAL"]);

export async function syncAncestor(disk: Disk, path: string): Promise<void> {
  try {
    await disk.syncDirectory(path);
  } catch (error) {
    if (!NOT_OURS.has(errorCode(error))) throw error;
  }
}

/**
 * Makes a directory, with its parents, and their names durable. Those that are there already are synced too: whoever
 * made them may have been killed before it could.
 */
export async function makeDirectoryDurably(disk: Disk, path: string): Promise<void> {
  await disk.makeDirectory(path);
  for (let at = path; at.includes("/") && at !== "/";) {
    at = at.slice(0, at.lastIndexOf("/")) || "/";
    await syncAncestor(disk, at);
  }
}
