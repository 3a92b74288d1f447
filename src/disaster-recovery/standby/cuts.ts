import { isDeepStrictEqual } from "node:util";
import { standbyMarkOf } from "../../kafka/marks/standby.ts";
import { withProblems, type Manifest, type TopicCopy } from "../backup/format/manifest.ts";
import { missingValuesOf } from "../backup/prune/holds.ts";
import { configsText } from "../rules/defaults.ts";
import { streamsOwnerOf } from "../../kafka/protocol/streams-topics.ts";
import type { BackupResult } from "../backup/save/backup.ts";
import type { CutManifest } from "./journal.ts";
import { mayKeepFirstRecords, withStartsAfter } from "./plan/starts.ts";
import { checkForRollback } from "./rollback.ts";
import type { SourceRun } from "./source-run.ts";

/** Judges the cut that a backup run has reached, without I/O. */

export function cutOf(manifest: Manifest, run: SourceRun, previous: CutManifest | undefined): CutManifest {
  const reason = doubtAbout(manifest, run)?.reason;
  return {
    ...withProblems(manifest, run.problems),
    wholeCut: undefined,
    topics: manifest.topics.map((copy) => withStartsAfter(previous?.topics[copy.number - 1], copy)),
    offsetsTopicEnds: run.offsetsTopicEnds.map((end, index) => end ?? previous?.offsetsTopicEnds?.[index] ?? 0),
    completeMs: run.reachedCut ? manifest.startedMs : previous?.completeMs,
    transactions: { whole: reason === undefined, reason },
    rollbackCheck: checkForRollback(manifest, run, previous),
    streamsTopicsLeft: manifest.selection && streamsTopicsLeft(manifest, run),
  };
}

function streamsTopicsLeft(manifest: Manifest, { unselected, groups }: SourceRun): string[] {
  const moved = new Set<string | undefined>(movedGroups(manifest));
  const all = groups.union(moved);
  return unselected.filter((topic) => moved.has(streamsOwnerOf(topic, all))).toSorted();
}

export function movedGroups(cut: CutManifest): string[] {
  return [...new Set(currentCopies(cut).flatMap(({ groups }) => groups.map(({ group }) => group)))];
}

export function mayLackTombstones({ partitions }: TopicCopy): boolean {
  return partitions.some((one) => one.mayLackTombstones);
}

/** Whether a topic that is filled from this copy may get records that the source no longer has. */
export function hasSurplus(copy: TopicCopy): boolean {
  return mayLackTombstones(copy) || missingValuesOf(copy).length > 0 || mayKeepFirstRecords(copy);
}

interface Doubt {
  readonly reason: string;
  /** The source's brokers cannot pause transactions, so waiting brings no whole cut. */
  readonly cannotPause?: boolean;
}

function doubtAbout(manifest: Manifest, { reachedCut, cannotPause }: BackupResult): Doubt | undefined {
  if (!reachedCut) return { reason: "the source did not deliver all partitions and groups" };
  if (hasOnlyFollowedTopics(manifest)) return { reason: "the source is itself a standby", cannotPause: true };
  const reason = manifest.transactions?.reason;
  const mayHaveAny = manifest.topics.some(({ partitions }) =>
    partitions.some((one) => one.transactionsEnd !== undefined),
  );
  return reason !== undefined && mayHaveAny ? { reason, cannotPause } : undefined;
}

/** Whether the run's cut is not whole, but that of a later run may be. */
export function mayBecomeWhole(manifest: Manifest, run: BackupResult): boolean {
  const doubt = doubtAbout(manifest, run);
  return doubt !== undefined && doubt.cannotPause !== true;
}

/** A mark on only some topics says nothing about the others. A notice names those topics. */
function hasOnlyFollowedTopics(manifest: Manifest): boolean {
  const copies = currentCopies(manifest);
  return copies.length > 0 && copies.every((copy) => standbyMarkOf(copy) !== undefined);
}

export function isWhole(cut: CutManifest | undefined): boolean {
  return cut?.transactions?.whole === true;
}

export function currentCopies({ topics }: Manifest): TopicCopy[] {
  return topics.filter(({ retiredMs }) => retiredMs === undefined);
}

/** The topics of which the directory has records that the cut lacks. */
export function topicsBeyond(manifest: Manifest, cut: CutManifest): string[] {
  const isAhead = ({ number, partitions }: TopicCopy): boolean =>
    partitions.some(
      ({ last }, index) => (last?.offset ?? -1) >= (cut.topics[number - 1]?.partitions[index]?.next ?? 0),
    );
  return currentCopies(manifest)
    .filter(isAhead)
    .map(({ name }) => name);
}

/** The topics whose records or groups differ between two cuts. */
export function changedTopics(earlier: CutManifest, later: CutManifest): string[] {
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
export function omissionsOf(cut: CutManifest): string[] {
  return [
    ...cut.reports.flatMap(({ warnings }) => warnings),
    ...Object.entries(cut.brokerConfigs ?? {}).map(
      ([id, configs]) => `The dynamic configs of the source's broker ${id} are not copied: ${configsText(configs)}.`,
    ),
  ];
}
