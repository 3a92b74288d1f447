import { isDeepStrictEqual } from "node:util";
import type { Manifest, TopicCopy } from "../backup/format/manifest.ts";
import { tombstonesLine } from "../backup/losses.ts";
import { configsText } from "../backup/rules/defaults.ts";
import type { BackupResult } from "../backup/save/backup.ts";
import { STANDBY_CONFIG } from "../kafka/protocol/extensions.ts";
import type { Cut } from "./journal.ts";

/** Judges the cut that a backup run has reached, without I/O. */

export function cutOf(manifest: Manifest, run: BackupResult, previous: Cut | undefined): Cut {
  const reason = doubtAbout(manifest, run);
  return {
    ...manifest,
    completeMs: run.reachedCut ? manifest.startedMs : previous?.completeMs,
    transactions: { whole: reason === undefined, reason },
    problems: [...run.problems],
  };
}

function doubtAbout(manifest: Manifest, { reachedCut, transactions }: BackupResult): string | undefined {
  if (!reachedCut) return "the source did not deliver all partitions and groups";
  if (currentCopies(manifest).some(({ configs }) => STANDBY_CONFIG in configs)) return "the source is itself a standby";
  return transactions?.reason;
}

export function isWhole(cut: Cut | undefined): boolean {
  return cut?.transactions?.whole === true;
}

export function currentCopies({ topics }: Manifest): TopicCopy[] {
  return topics.filter(({ retiredMs }) => retiredMs === undefined);
}

/** The topics whose records or groups differ between two cuts. */
export function changedTopics(earlier: Cut, later: Cut): string[] {
  const stateOf = (copy: TopicCopy | undefined): unknown => [
    copy?.partitions.map(({ next }) => next),
    [...(copy?.groups ?? []), ...(copy?.zookeeperGroups ?? [])]
      .map(({ group, partition, offset }) => `${partition} ${offset} ${group}`)
      .toSorted(),
  ];
  return currentCopies(later)
    .filter((copy) => !isDeepStrictEqual(stateOf(copy), stateOf(earlier.topics[copy.number - 1])))
    .map(({ name }) => name);
}

/** What the source has, and the cut cannot bring to a standby. */
export function omissionsOf(cut: Cut): string[] {
  const incomplete = currentCopies(cut).filter(({ partitions }) => partitions.some((one) => one.mayLackTombstones));
  return [
    ...(cut.reports ?? []).flatMap(({ warnings }) => warnings),
    ...incomplete.map(({ name }) => tombstonesLine(name)),
    ...Object.entries(cut.brokerConfigs ?? {}).map(
      ([id, configs]) => `The dynamic configs of the source's broker ${id} are not copied: ${configsText(configs)}.`,
    ),
  ];
}
