import { PastRun } from "../../backup/format/history.ts";
import { lastWholeCut } from "../../backup/format/whole-cut.ts";
import type { TransactionChoices } from "../../backup/transaction-choices.ts";
import { recordsAfter, transactionsOf } from "../../backup/transactions.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import { findPastRun, findWholeRun } from "./past-runs.ts";
import type { Backup, SelectedTopic } from "./selection.ts";

export interface Split extends TransactionChoices {
  /** Why the selected records may end within a transaction. */
  readonly reason: string;
}

/** Undefined if the topics get no transactional records, or exactly those that a run with whole transactions had. */
export async function findSplit(backup: Backup, selected: readonly SelectedTopic[]): Promise<Split | undefined> {
  const { manifest } = backup;
  const { untilMs, untilOffsets } = backup.options;
  const cut = lastWholeCut(manifest);
  // No option changes where the copy of a topic ends that was gone by then.
  const topics = selected.filter(
    (topic) => isCutShort(topic) || (topic.copy.retiredMs ?? Infinity) > (cut?.startedMs ?? manifest.startedMs),
  );
  if (topics.every(({ partitions }) => partitions.every(({ transactionsEnd }) => transactionsEnd === 0)))
    return undefined;
  const { whole: isLastWhole, reason = "the last run did not finish" } = transactionsOf(manifest);
  const isCut = topics.some(isCutShort);
  if (isLastWhole && !isCut) return undefined;
  if (cut !== undefined && hasTransactionsOf(PastRun.ofWholeCut(cut), topics)) return undefined;
  if (untilOffsets !== undefined && isCut) {
    const fits = (run: PastRun): boolean => run.whole && hasTransactionsOf(run, topics);
    if ((await findPastRun(backup, Infinity, fits)) !== undefined) return undefined;
    return { reason: "--until-offset may end within one", newestMs: untilMs ?? manifest.startedMs, whole: undefined };
  }
  if (untilMs === undefined) {
    const later = cut === undefined ? undefined : recordsAfter(cut, manifest);
    const laterRecords = sumOf(topics, ({ copy }) => later?.get(copy.name) ?? 0);
    return { reason, newestMs: manifest.startedMs, whole: cut && { timeMs: cut.startedMs, laterRecords } };
  }
  const run = await findWholeRun(backup, untilMs);
  if (run !== undefined && hasTransactionsOf(run, topics)) return undefined;
  return {
    reason: isCut ? "--until may end within one" : reason,
    newestMs: Math.min(untilMs, manifest.startedMs),
    whole: run && { timeMs: run.startedMs },
  };
}

function isCutShort({ partitions }: SelectedTopic): boolean {
  return partitions.some(({ nextTransaction }) => nextTransaction !== Infinity);
}

function hasTransactionsOf(run: PastRun, topics: readonly SelectedTopic[]): boolean {
  return topics.every(({ copy, partitions }) =>
    partitions.every(({ transactionsEnd, nextTransaction }, index) => {
      const end = run.boundOf(copy, index, "end") ?? 0;
      return transactionsEnd <= end && end <= nextTransaction;
    }),
  );
}

export function describeTransactions(
  { manifest, options }: Backup,
  topics: readonly SelectedTopic[],
  split: Split | undefined,
): string {
  const doubt = "The restored transactions are not known to be whole";
  if (split !== undefined) return `${doubt}: ${split.reason}.`;
  if (topics.some((topic) => topic.copy.retiredMs !== undefined && !isCutShort(topic)))
    return `${doubt}: an earlier copy of a topic may end within one.`;
  const current = manifest.topics.filter(({ retiredMs }) => retiredMs === undefined);
  if (options.topics !== undefined && topics.length < current.length)
    return `${doubt}: --topic may leave out a part of them.`;
  return "The restored transactions are whole.";
}
