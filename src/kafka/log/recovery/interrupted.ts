import type { DirectoryEntry } from "../../../host/disk.ts";
import { assert } from "../../../lib/assert.ts";
import { minOf } from "../../../lib/collections/lists.ts";
import { batchLastOffset } from "../../records/batch.ts";
import { parseSegmentFile, segmentFileName, stageSuffix, type SegmentFile } from "../files/names.ts";
import type { LogContext } from "../log-context.ts";
import { scanBatches } from "../segments/scan.ts";

const WINDOW_BYTES = 1024 * 1024;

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
  for (const file of files) if (file.stage === "deleted") await disk.remove(pathOf(directory, file));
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
  for (const swap of committedLogs) await completeSwap(context, directory, swap);
  return segmentFilesIn(disk.readDirectorySync(directory)).filter((file) => file.stage === "live");
}

/** Replaces the segments that the swap file covers. Its indexes are rebuilt later. */
async function completeSwap({ disk, log }: LogContext, directory: string, swap: SegmentFile): Promise<void> {
  assert(swap.kind === "log" && swap.stage === "swap", "only a committed swap may replace segments");
  let endOffset = swap.offset;
  const file = await disk.open(pathOf(directory, swap), "read");
  try {
    await scanBatches(file, 0, file.sizeSync(), { bodies: "none", windowBytes: WINDOW_BYTES }, (buffer, at) => {
      endOffset = batchLastOffset(buffer, at) + 1;
    });
  } finally {
    await file.close();
  }
  log.info("Completing interrupted segment swap", { log: directory, baseOffset: swap.offset });
  // Even an empty swap file replaces the segment of its own name.
  const coveredTo = Math.max(endOffset, swap.offset + 1);
  const replaced = segmentFilesIn(disk.readDirectorySync(directory))
    .filter(isOfLiveSegment)
    .filter(({ offset }) => offset >= swap.offset && offset < coveredTo);
  for (const old of replaced) if (old.kind !== "log") await disk.remove(pathOf(directory, old));
  for (const old of replaced) if (old.kind === "log") await disk.remove(pathOf(directory, old));
  await disk.rename(pathOf(directory, swap), pathOf(directory, { ...swap, stage: "live" }));
}

function isOfLiveSegment({ stage, kind }: SegmentFile): boolean {
  return stage === "live" && kind !== "snapshot";
}

function pathOf(directory: string, { offset, kind, stage }: SegmentFile): string {
  return `${directory}/${segmentFileName(offset, kind)}${stageSuffix(stage)}`;
}
