import type { DirectoryEntry } from "../../../host/disk.ts";
import { assert } from "../../../lib/assert.ts";
import { minOf } from "../../../lib/collections/lists.ts";
import { parseSegmentFile, segmentFileName, stageSuffix, type SegmentFile } from "../files/names.ts";
import type { LogContext } from "../log-context.ts";
import { verifiedEndOfSwap } from "./verify-swap.ts";

/** Ascending by offset. */
export function segmentFilesIn(entries: readonly DirectoryEntry[]): SegmentFile[] {
  const files = entries.map((entry) => (entry.kind === "file" ? parseSegmentFile(entry.name) : undefined));
  return files.filter((file) => file !== undefined).toSorted((a, b) => a.offset - b.offset);
}

/** Completes or undoes the deletions, rolls and segment swaps that a shutdown interrupted. Returns the remaining files. */
export async function completeInterrupted(
  context: LogContext,
  directory: string,
  files: readonly SegmentFile[],
): Promise<readonly SegmentFile[]> {
  if (files.every((file) => file.stage === "live")) return files;
  const { disk } = context;
  const logs = files.filter((file) => file.kind === "log");
  const live = new Set(logs.filter((log) => log.stage === "live").map((log) => log.offset));
  const renamed = new Set(logs.filter((log) => !live.has(log.offset)).map((log) => log.offset));
  // These go first: an index without any `.log` file would show that a segment has been lost.
  for (const file of files)
    if (isOfLiveSegment(file) && renamed.has(file.offset)) await disk.remove(pathOf(directory, file));
  const cleaned = files.filter((file) => file.stage === "cleaned");
  const firstCleaned = minOf(cleaned.map((file) => file.offset));
  const swaps = files.filter((file) => file.stage === "swap");
  // A swap is committed only when all its files have left the `.cleaned` stage; the first segment is renamed last.
  const isCommitted = (swap: SegmentFile): boolean => swap.offset < firstCleaned;
  const committedLogs = swaps.filter((swap) => swap.kind === "log" && isCommitted(swap));
  for (const swap of swaps.filter((one) => !committedLogs.includes(one))) {
    const isLogLive = isCommitted(swap) && !committedLogs.some(({ offset }) => offset === swap.offset);
    // The `.log` is already live but this index is not. Remove the offset index to force a rebuild of all indexes.
    if (isLogLive) {
      await disk.remove(pathOf(directory, { offset: swap.offset, kind: "index", stage: "live" }));
      await disk.syncDirectory(directory);
    }
    await disk.remove(pathOf(directory, swap));
  }
  for (const file of cleaned) await disk.remove(pathOf(directory, file));
  for (const swap of committedLogs) await settleSwap(context, directory, swap);
  // These go last, because a swap is verified against them.
  for (const file of files) if (file.stage === "deleted") await disk.remove(pathOf(directory, file));
  return segmentFilesIn(disk.readDirectorySync(directory)).filter((file) => file.stage === "live");
}

/**
 * Replaces the segments that the swap file covers. Its indexes are rebuilt later. A file that cannot be verified replaces
 * no segment. Source: Log.completeSwapOperations, which verifies only the checksums.
 */
async function settleSwap({ disk, log }: LogContext, directory: string, swap: SegmentFile): Promise<void> {
  assert(swap.kind === "log" && swap.stage === "swap", "only a committed swap may replace segments");
  const path = pathOf(directory, swap);
  const files = segmentFilesIn(disk.readDirectorySync(directory)).filter(({ offset }) => offset >= swap.offset);
  const logs = files.filter(({ kind }) => kind === "log");
  const live = logs.filter(({ stage }) => stage === "live");
  const deleted = logs.filter(({ stage }) => stage === "deleted");
  const sourcesAt = (offset: number): string[] =>
    [live, deleted]
      .flatMap((sources) => sources.findLast((source) => source.offset <= offset) ?? [])
      .map((source) => pathOf(directory, source));
  const endOffset = await verifiedEndOfSwap(disk, { path, baseOffset: swap.offset }, sourcesAt);

  // A swap removes its sources oldest first.
  const hasAllSources = live[0]?.offset === swap.offset;
  if (endOffset === undefined && hasAllSources) {
    log.warn("Discarding a damaged swap file; the segments that it was made from stay", { file: path });
    await disk.remove(path);
    return disk.syncDirectory(directory);
  }
  log.info("Completing interrupted segment swap", { log: directory, baseOffset: swap.offset });
  // An empty or unverified file takes only its own name. If it is damaged, the rebuild of its indexes finds that.
  const coveredTo = Math.max(endOffset ?? 0, swap.offset + 1);
  const replaced = files.filter(isOfLiveSegment).filter(({ offset }) => offset < coveredTo);
  for (const old of replaced) if (old.kind !== "log") await disk.remove(pathOf(directory, old));
  for (const old of replaced.filter(({ kind }) => kind === "log")) {
    await disk.remove(pathOf(directory, old));
    // Even after a power cut, the source that verifies the swap must be the last to go.
    await disk.syncDirectory(directory);
  }
  await disk.rename(path, pathOf(directory, { ...swap, stage: "live" }));
}

function isOfLiveSegment({ stage, kind }: SegmentFile): boolean {
  return stage === "live" && kind !== "snapshot";
}

function pathOf(directory: string, { offset, kind, stage }: SegmentFile): string {
  return `${directory}/${segmentFileName(offset, kind)}${stageSuffix(stage)}`;
}
