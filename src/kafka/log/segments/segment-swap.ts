import type { Disk } from "../../../host/disk.ts";
import type { Segment } from "./segment.ts";

export interface SwapSteps {
  /** Whether the log's files may still be changed. */
  isOpen(): boolean;
  /** Synchronously replaces the source segments with `cleaned` in the log, and marks their files as deleted. */
  swap(): void;
}

/**
 * Replaces the source segments with a complete, durable `.cleaned` segment, so that a crash at any point leaves either
 * the old records or the new ones:
 * 1. Rename the new files to `.swap`. Once that is durable, recovery completes the swap; until then it rolls it back.
 * 2. Mark the sources as deleted, and make that durable.
 * 3. Rename the new files to their live names.
 * The caller must prevent concurrent truncation, retention and close. Returns false if the log was abandoned before
 * step 2. Source: Log.replaceSegments.
 */
export async function swapSegments(
  disk: Disk,
  directory: { readonly path: string },
  cleaned: Segment,
  steps: SwapSteps,
): Promise<boolean> {
  cleaned.moveTo("swap");
  await disk.syncDirectory(directory.path);
  if (!steps.isOpen()) return false;
  steps.swap();
  await disk.syncDirectory(directory.path);
  // If the log was abandoned just now, the next startup completes the swap, provided that the log still exists.
  if (!steps.isOpen()) return true;
  cleaned.moveTo("live");
  await disk.syncDirectory(directory.path);
  return true;
}
