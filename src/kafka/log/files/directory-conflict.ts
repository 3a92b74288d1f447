import type { Disk } from "../../../host/disk.ts";
import { OperationalError } from "../../../lib/error.ts";

/**
 * Why a log cannot take the directory `name`, or undefined if it can. Only the disk knows which names it treats as
 * equal. The caller must take the directory in the same turn.
 */
export function directoryConflict(disk: Disk, logDirectory: string, name: string): OperationalError | undefined {
  const path = `${logDirectory}/${name}`;
  if (disk.statSync(path)?.kind !== "directory" || disk.readDirectorySync(path).length === 0) return undefined;
  const other = otherSpelling(disk, logDirectory, name);
  return new OperationalError(
    "ERR_LOG_EXISTS",
    other === undefined
      ? `${path} already contains a log that was not there when this broker started. ` +
          "Restart the broker to load it, or move it elsewhere"
      : `${name} would share the directory of ${other}, because the disk of ${logDirectory} ignores case. ` +
          "Use topic names that differ by more than case, or put log.dirs on a case-sensitive disk",
  );
}

/** For a name that exists in `parent`: the name under which it is stored, if that differs in case. */
export function otherSpelling(disk: Disk, parent: string, name: string): string | undefined {
  const names = disk.readDirectorySync(parent).map((entry) => entry.name);
  return names.includes(name) ? undefined : names.find((one) => one.toLowerCase() === name.toLowerCase());
}
