import { durationText, someOf } from "../../../lib/text/wording.ts";
import type { CutPartition, Manifest, PartitionCopy } from "../format/manifest.ts";
import { cutPartitions, hadRecords } from "../format/whole-cut.ts";
import { endsBefore, expiredFiles, isCopyExpired } from "./expiry.ts";
import type { Prunable } from "./plan.ts";
import { matureSnapshot } from "./snapshot-rules.ts";

/** How long pruning waits for a newer whole cut. A cluster may never give one, and the disk must not fill up for that. */
const WAIT_MS_MAX = 3 * 86_400_000;

/**
 * Returns the copies that may be pruned now, and notes in the manifest that its last whole cut is spared or given up.
 * `stepMs` has passed since the run before.
 */
export function spareWholeCut(
  manifest: Manifest,
  copies: readonly Prunable[],
  {
    keepMs,
    stepMs,
    waitMs = WAIT_MS_MAX,
  }: { readonly keepMs: number; readonly stepMs: number; readonly waitMs?: number },
): { readonly copies: readonly Prunable[]; readonly notice?: string } {
  const { wholeCut } = manifest;
  const ends = cutPartitions(manifest);
  const needed = new Set(copies.filter((prunable) => takesFromCut(prunable, ends.get(prunable.copy.number), keepMs)));
  if (wholeCut === undefined || needed.size === 0) return { copies };
  const cut = `last cut with whole transactions, from ${new Date(wholeCut.startedMs).toISOString()}`;
  const names = someOf(Array.from(needed, ({ copy }) => copy.name));
  const advice = "Each run says why its own transactions are not known to be whole.";
  wholeCut.sparedForMs = wholeCut.sparedForMs === undefined ? 0 : wholeCut.sparedForMs + stepMs;
  const leftMs = waitMs - wholeCut.sparedForMs;
  if (leftMs <= 0) {
    manifest.wholeCut = undefined;
    return { copies, notice: `To prune ${names}, the backup has given up its ${cut}. ${advice}` };
  }
  return {
    copies: copies.filter((prunable) => !needed.has(prunable)),
    notice:
      `Pruning leaves out ${names}, to keep the backup's ${cut}. ` +
      `That cut is given up in ${durationText(leftMs)}. ${advice}`,
  };
}

function takesFromCut({ kind, copy }: Prunable, ends: readonly CutPartition[] | undefined, keepMs: number): boolean {
  if (ends === undefined || kind === "nothing") return false;
  if (kind === "whole-copy") return isCopyExpired(copy, keepMs);
  return copy.partitions.some((partition, index) => {
    const end = ends[index];
    return end?.last !== undefined && takesFromPartition(partition, end, keepMs);
  });
}

function takesFromPartition(partition: PartitionCopy, end: CutPartition, keepMs: number): boolean {
  // A later snapshot lacks the values that records behind the cut have replaced.
  if ((matureSnapshot(partition, keepMs)?.sourceEnd ?? 0) > end.next) return true;
  const expired = expiredFiles(partition, keepMs);
  return expired > 0 && hadRecords(end) && !endsBefore(partition, expired - 1, end.sourceStart ?? 0);
}
