import { errorCode } from "../lib/error.ts";
import type { Disk } from "./disk.ts";

/**
 * Errors to ignore for an ancestor that we did not create: it may be unreadable or not support fsync (an automount).
 */
const IGNORED_ERRORS: ReadonlySet<string | undefined> = new Set(["EACCES", "EPERM", "EINVAL"]);

export async function syncAncestor(disk: Disk, path: string): Promise<void> {
  try {
    await disk.syncDirectory(path);
  } catch (error) {
    if (!IGNORED_ERRORS.has(errorCode(error))) throw error;
  }
}

/**
 * Creates a directory and its parents, and makes their entries durable. Existing ancestors are synced too: the process
 * that created them may have been killed before it synced them.
 */
export async function makeDirectoryDurably(disk: Disk, path: string): Promise<void> {
  await disk.makeDirectory(path);
  if (disk.needsSync?.(path) === false) return;
  for (let at = path; at.includes("/") && at !== "/";) {
    at = at.slice(0, at.lastIndexOf("/")) || "/";
    await syncAncestor(disk, at);
  }
}
