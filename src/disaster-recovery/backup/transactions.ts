import { sumOf } from "../../lib/collections/lists.ts";
import { counted, durationText } from "../../lib/text/wording.ts";
import type { Manifest, StoredCut } from "./format/manifest.ts";
import { recordsIn } from "./format/snapshots.ts";
import { lastWholeCut } from "./format/whole-cut.ts";

/** Whether the transactions in a backup are whole, in the words that a backup, a check and a restore share. */

export type Transactions = NonNullable<Manifest["transactions"]>;

export const NOT_ASKED = "the last run did not pause them";

export function transactionsOf({ transactions }: Manifest): Transactions {
  return transactions ?? { whole: false, reason: NOT_ASKED };
}

export function hasCopiedTransactions({ topics }: Manifest): boolean {
  return topics.some(({ partitions }) => partitions.some((copy) => copy.hasTransactions === true));
}

/** The oldest manifests do not say whether they have transactions. */
export function hasNothingToSplit(manifest: Manifest): boolean {
  return manifest.transactions !== undefined && !hasCopiedTransactions(manifest);
}

export function transactionsLine({ whole, reason }: Transactions): string {
  return whole
    ? "The backup's transactions are whole."
    : `The backup's last transactions are not known to be whole: ${reason}.`;
}

export interface WholeCutSummary {
  readonly time: string;
  readonly ageMs: number;
  /** How many records the backup has copied since. */
  readonly laterRecords: number;
}

/** When the run began that `restore --whole-transactions` would bring back. Undefined if there is none. */
export function lastWholeRunMs(manifest: Manifest): number | undefined {
  return hasCopiedTransactions(manifest) ? lastWholeCut(manifest)?.startedMs : manifest.completeMs;
}

/** How many records the backup has copied since the cut, by topic. Leaves out the topics that have none. */
export function recordsAfter(cut: StoredCut, { topics }: Manifest): Map<string, number> {
  const positions = new Map(
    cut.topics.map(({ number, partitions }) => [number, sumOf(partitions, (one) => one.position)]),
  );
  const later = new Map<string, number>();
  for (const { number, name, partitions } of topics) {
    const wasRetiredBefore = number <= cut.copies && !positions.has(number);
    if (wasRetiredBefore) continue;
    const copied = sumOf(partitions, ({ files, prunedRecords = 0 }) => prunedRecords + recordsIn(files));
    const records = copied - (positions.get(number) ?? 0);
    if (records > 0) later.set(name, (later.get(name) ?? 0) + records);
  }
  return later;
}

export function summarizeWholeCut(manifest: Manifest, nowMs: number): WholeCutSummary | undefined {
  const cut = lastWholeCut(manifest);
  if (cut === undefined) return undefined;
  return {
    time: new Date(cut.startedMs).toISOString(),
    ageMs: Math.max(0, nowMs - cut.startedMs),
    laterRecords: sumOf([...recordsAfter(cut, manifest).values()], (records) => records),
  };
}

export function wholeCutLine({ time, ageMs, laterRecords }: WholeCutSummary): string {
  const line = `The last cut with whole transactions is from ${time}, ${durationText(ageMs)} ago.`;
  return laterRecords === 0 ? line : `${line} It lacks ${counted(laterRecords, "later record")} of the backup.`;
}
