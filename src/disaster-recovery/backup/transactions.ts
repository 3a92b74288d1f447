import { sumOf } from "../../lib/collections/lists.ts";
import { counted, durationText } from "../../lib/text/wording.ts";
import type { Manifest } from "./format/manifest.ts";
import { recordsIn } from "./format/snapshots.ts";
import { lastWholeCut } from "./format/whole-cut.ts";

/** Whether the transactions in a backup are whole, in the words that a backup, a check and a restore share. */

export type Transactions = NonNullable<Manifest["transactions"]>;

export const NOT_ASKED = "the last run had no --whole-transactions";

export function transactionsOf({ transactions }: Manifest): Transactions {
  return transactions ?? { whole: false, reason: NOT_ASKED };
}

export function hasCopiedTransactions({ topics }: Manifest): boolean {
  return topics.some(({ partitions }) => partitions.some((copy) => copy.hasTransactions === true));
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

export function summarizeWholeCut(manifest: Manifest, nowMs: number): WholeCutSummary | undefined {
  const cut = lastWholeCut(manifest);
  if (cut === undefined) return undefined;
  const numbers = new Set(cut.topics.map(({ number }) => number));
  const since = manifest.topics.filter(({ number }) => numbers.has(number) || number > cut.copies);
  const copied = sumOf(
    since.flatMap(({ partitions }) => partitions),
    ({ files, prunedRecords = 0 }) => prunedRecords + recordsIn(files),
  );
  return {
    time: new Date(cut.startedMs).toISOString(),
    ageMs: Math.max(0, nowMs - cut.startedMs),
    laterRecords:
      copied -
      sumOf(
        cut.topics.flatMap(({ partitions }) => partitions),
        ({ position }) => position,
      ),
  };
}

export function wholeCutLine({ time, ageMs, laterRecords }: WholeCutSummary): string {
  const line = `The last cut with whole transactions is from ${time}, ${durationText(ageMs)} ago.`;
  return laterRecords === 0 ? line : `${line} It lacks ${counted(laterRecords, "later record")} of the backup.`;
}
