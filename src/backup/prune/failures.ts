import { isOperational, plainMessage, toError } from "../../lib/error.ts";
import { DamagedFile } from "../format/manifest.ts";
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
