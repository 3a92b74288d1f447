import type { PastRun } from "../../backup/format/history.ts";
import type { Manifest, TopicCopy } from "../../backup/format/manifest.ts";
import type { BackupMetadata } from "../../backup/format/metadata.ts";
import { hasNothingToSplit } from "../../backup/transactions.ts";
import type { BackupReader } from "../../backup/transfer.ts";
import { streamsOwnerOf } from "../../../kafka/protocol/streams-topics.ts";
import { minOf } from "../../../lib/collections/lists.ts";
import { counted, someOf, timeText } from "../../../lib/text/wording.ts";
import { copyAsOf, findPastRun, findWholeRun, withStart } from "./past-runs.ts";
import { backupRefusal } from "./refusal.ts";
import type { SelectedRecords } from "./selected-records.ts";
import { positionsOf, type Backup, type SelectedTopic } from "./selection.ts";

/** What a backup knows of the time that `--until` names. */
export interface Moment {
  readonly untilMs: number;
  /** The history's last run at or before that time, or else its first. */
  readonly run: PastRun | undefined;
  /** The partitions end where the run ended them, and not by their timestamps. */
  readonly endsWithRun: boolean;
}

/** Undefined without `--until`. */
export async function findMoment(backup: Backup): Promise<Moment | undefined> {
  const { reader, manifest } = backup;
  const { directory, topics, untilMs, wholeTransactions } = backup.options;
  if (untilMs === undefined) return undefined;
  const named = manifest.topics.filter(({ name }) => topics?.includes(name) ?? true);
  if (wholeTransactions === true && !hasNothingToSplit({ ...manifest, topics: named })) {
    const run = await findWholeRun(backup, untilMs);
    if (run === undefined)
      throw backupRefusal(
        `${directory} knows no run with whole transactions from before ` +
          `${timeText(untilMs)}. Use --no-whole-transactions, and check the last transactions before you start the applications`,
      );
    reader.notice(`The last run with whole transactions before --until is from ${timeText(run.startedMs)}.`);
    return { untilMs: run.startedMs, run, endsWithRun: true };
  }
  if (untilMs >= manifest.startedMs) return { untilMs, run: undefined, endsWithRun: false };
  const firstMs = minOf((manifest.history ?? []).map(({ offset }) => offset));
  const run = await findPastRun(backup, Math.max(untilMs, firstMs));
  return { untilMs, run, endsWithRun: false };
}

/** Throws ERR_BACKUP unless the backup has each offset of `--until-offset`, and each partition has an offset or a time. */
export function requireChosenEnds({ manifest, options }: Backup, copies: readonly TopicCopy[]): void {
  const { untilMs, untilOffsets } = options;
  if (untilOffsets === undefined) return;
  const endsOf = (topics: readonly TopicCopy[]): [name: string, end: number][] =>
    topics.flatMap(({ name, partitions }) =>
      partitions.map(({ next }, at): [string, number] => [`${name}-${at}`, next]),
    );
  const known = new Map(endsOf(manifest.topics));
  const problems = Object.keys(untilOffsets).flatMap((name) =>
    known.has(name) ? [] : `The backup has no partition ${name}.`,
  );
  const ends = endsOf(copies);
  for (const [name, end] of ends.filter(([one, next]) => (untilOffsets[one] ?? 0) > next))
    problems.push(`The backup of ${name} ends at offset ${end}. Give at most that offset, or run a backup first.`);
  const unnamed = ends.map(([name]) => name).filter((name) => untilMs === undefined && !(name in untilOffsets));
  if (unnamed.length > 0)
    problems.push(`Give an offset for ${someOf(unnamed)} too, or add --until to end the rest at a time.`);
  if (problems.length > 0) throw backupRefusal("of --until-offset:", problems);
}

/** The manifest itself has the state of the last run that found a topic. */
function runFor({ untilMs, run, endsWithRun }: Moment, copy: TopicCopy): PastRun | "manifest" | "unknown" {
  if (copy.seenMs <= untilMs && !(endsWithRun && copy.retiredMs === undefined)) return "manifest";
  return run === undefined || run.startedMs > untilMs ? "unknown" : run;
}

/** The internal topics of the Kafka Streams applications whose groups are in the backup. */
export function streamsStateOf({ topics }: Manifest): Set<string> {
  const groups = new Set(topics.flatMap((copy) => copy.groups.map(({ group }) => group)));
  return new Set(topics.map(({ name }) => name).filter((name) => streamsOwnerOf(name, groups) !== undefined));
}

/** An application's state must be that of its group's offsets, which are a run's. Otherwise it would process records twice. */
export function endsAtRun(moment: Moment, copy: TopicCopy, isStreamsState: boolean): boolean {
  return moment.endsWithRun || (isStreamsState && runFor(moment, copy) !== "unknown");
}

/** The copy with the log starts and groups of that time. If those are unknown, it has the oldest known groups, and no start. */
export function copyAtMoment(moment: Moment | undefined, copy: TopicCopy): TopicCopy {
  if (moment === undefined) return copy;
  const run = runFor(moment, copy);
  if (run === "manifest") return copy;
  if (run !== "unknown") return copyAsOf(run, moment.endsWithRun ? asComplete(copy) : copy);
  return {
    ...(moment.run === undefined ? copy : copyAsOf(moment.run, copy)),
    partitions: copy.partitions.map((partition) => withStart(partition, 0, moment.untilMs)),
  };
}

function asComplete(copy: TopicCopy): TopicCopy {
  return { ...copy, partitions: copy.partitions.map((partition) => ({ ...partition, complete: true })) };
}

/** The offset before which the partition's records are known to be from before that time. */
export function copiedEndAt(moment: Moment, copy: TopicCopy, partition: number): number {
  const run = runFor(moment, copy);
  if (run === "manifest") return Infinity;
  return run === "unknown" ? 0 : (run.boundOf(copy, partition, "end") ?? 0);
}

/** Leaves out the topics and partitions that the metadata of that time lacks, unless they have records from then. */
export function withoutLaterParts(
  { reader, options }: Backup,
  topics: SelectedTopic[],
  earlier: BackupMetadata | undefined,
): SelectedTopic[] {
  if (earlier === undefined) return topics;
  const names = new Set(earlier.manifest.topics.map(({ name }) => name));
  const counts = new Map(earlier.manifest.topics.map(({ number, partitions }) => [number, partitions.length]));
  const lastFilled = ({ partitions }: SelectedTopic): number => partitions.findLastIndex(({ end }) => end > 0);
  const isLater = (topic: SelectedTopic): boolean =>
    options.topics === undefined && !names.has(topic.name) && lastFilled(topic) < 0;
  const later = topics.filter(isLater).map(({ name }) => name);
  if (later.length > 0)
    reader.notice(`These topics were first found after --until, and are left out: ${someOf(later)}.`);
  return topics.flatMap((topic) => {
    if (isLater(topic)) return [];
    const count = counts.get(topic.copy.number) ?? Infinity;
    const hasGrownSince = count < topic.partitions.length && lastFilled(topic) < count;
    if (!hasGrownSince) return topic;
    reader.notice(`Topic ${topic.name} gets the ${counted(count, "partition")} that it had at that time.`);
    const { partitions, groups, zookeeperGroups } = topic.copy;
    const copy = {
      ...topic.copy,
      partitions: partitions.slice(0, count),
      groups: groups.filter(({ partition }) => partition < count),
      zookeeperGroups: zookeeperGroups?.filter(({ partition }) => partition < count),
    };
    return { ...topic, copy, partitions: topic.partitions.slice(0, count) };
  });
}

/** Says where the result differs from the cluster of that time. Throws ERR_BACKUP if nothing dates some of the records. */
export function judgeMoment(
  reader: BackupReader,
  moment: Moment,
  topics: readonly SelectedTopic[],
  stored: readonly TopicCopy[],
): void {
  const unknown = topics.filter(({ copy }) => runFor(moment, copy) === "unknown");
  const known = topics.filter(({ copy }) => typeof runFor(moment, copy) === "object");
  const oldestMs = moment.run?.startedMs ?? minOf(unknown.map(({ copy }) => copy.seenMs));
  const undatable = partitionsWhere(unknown, ({ isCutUndated }) => isCutUndated);
  if (undatable.length > 0)
    throw backupRefusal(
      `records of ${someOf(undatable)} have no timestamps, and the backup knows no run ` +
        `before ${timeText(oldestMs)} that could date them. Give --until that time or a later one, or choose other topics with --topic`,
    );
  const undated = partitionsWhere(known, ({ isCutUndated }) => isCutUndated);
  if (undated.length > 0)
    reader.notice(
      `Records of ${someOf(undated)} have no timestamps, so they end where the run of ${timeText(oldestMs)} ended.`,
    );
  const late = partitionsWhere(topics, ({ hasLateRecords, isCutUndated }) => hasLateRecords && !isCutUndated);
  if (late.length > 0)
    reader.notice(
      `The timestamps of ${someOf(late)} are out of order. A partition ends before its first record after --until, ` +
        "so some older records behind that one are left out.",
    );
  if (groupsIn(known).length > 0)
    reader.notice(
      `In a topic that is gone, groups get the offsets that they had at the run of ${timeText(oldestMs)}. ` +
        "One that had none begins at the start.",
    );
  const ahead = groupsIn(unknown);
  if (ahead.length > 0)
    reader.notice(
      `The backup has no offsets from before ${timeText(oldestMs)}, so ${someOf(ahead)} cannot return to --until, and may ` +
        "skip records that were unread then. To read them, run odradek groups reset before you start the consumers.",
    );
  const trimmed = unknown.filter(({ copy, partitions }) => {
    const now = stored.find(({ number }) => number === copy.number);
    return partitions.some(({ skipsDeleted, records, prunedRecords }, index) => {
      const { sourceStart = 0, files = [] } = now?.partitions[index] ?? {};
      return skipsDeleted && records > 0 && sourceStart > Math.max(prunedRecords, files[0]?.offset ?? 0);
    });
  });
  if (trimmed.length > 0)
    reader.notice(
      `The backup does not know which records of ${someOf(trimmed.map(({ copy }) => copy.name))} had been deleted ` +
        "by the time of --until, so it restores all that it has.",
    );
}

function partitionsWhere(topics: readonly SelectedTopic[], applies: (records: SelectedRecords) => boolean): string[] {
  return topics.flatMap(({ copy, partitions }) =>
    partitions.flatMap((records, index) => (applies(records) ? `${copy.name}-${index}` : [])),
  );
}

function groupsIn(topics: readonly SelectedTopic[]): string[] {
  return [...new Set(topics.flatMap(({ copy }) => positionsOf(copy)).map(({ group }) => group))];
}
