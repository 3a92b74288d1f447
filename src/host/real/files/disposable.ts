import { resolve, sep } from "node:path";
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";

/**
 * Directories that are thrown away with their cluster. Nothing in them is read after a crash of the machine, so their
 * files are never synced: on macOS each sync flushes the whole drive. Threads that start later inherit the set.
 */
const KEY = "odradek.disposableDirectories";
const directories = (getEnvironmentData(KEY) as Set<string> | undefined) ?? new Set<string>();

/** Returns the function that undoes it. */
export function markDisposable(directory: string): () => void {
  const path = resolve(directory);
  setEnvironmentData(KEY, directories.add(path));
  return () => void directories.delete(path);
}

/** The disposable directory that is or holds the path. */
export function disposableDirectoryOf(path: string): string | undefined {
  for (const directory of directories) if ((resolve(path) + sep).startsWith(directory + sep)) return directory;
  return undefined;
}

export function needsSync(path: string): boolean {
  return disposableDirectoryOf(path) === undefined;
}
