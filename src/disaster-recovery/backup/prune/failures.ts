import { isOperational, plainMessage, toError } from "../../../lib/error.ts";
import { DamagedFile, recordFilePath, type PartitionCopy } from "../format/manifest.ts";
import type { Transfer } from "../transfer.ts";

/** A `catch` handler for work that only saves space. The backup is whole without it, unless it has met a damaged file. */
export function reportFailure(transfer: Transfer, what: string): (error: unknown) => void {
  return (error) => {
    if (!isOperational(error)) throw error;
    const line = `Failed to ${what}: ${plainMessage(toError(error))}.`;
    if (error instanceof DamagedFile)
      transfer.problems.push(`${line} Replace the file from another copy, or back up into a new directory.`);
    else transfer.notice(`${line} The next run tries again.`);
  };
}

/** A `catch` handler for reading a snapshot. The partition's own files have all its records, so it can be taken again. */
export function dropDamagedSnapshot(
  transfer: Transfer,
  directory: string,
  partition: PartitionCopy,
): (error: unknown) => void {
  return (error) => {
    if (!(error instanceof DamagedFile)) throw error;
    const { snapshots = [] } = partition;
    const damaged = snapshots.find(({ files }) => files.some((file) => recordFilePath(directory, file) === error.file));
    if (damaged === undefined) throw error;
    partition.snapshots = snapshots.filter((snapshot) => snapshot !== damaged);
    transfer.notice(`${error.message}. This snapshot is dropped, and no record is lost. Check the disk.`);
  };
}
