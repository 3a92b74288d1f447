import type { Admin } from "../../admin/admin.ts";
import type { TopicDescription } from "../../kafka/client/admin/cluster-admin.ts";
import { REPLACED_MARK } from "../../kafka/marks/closed.ts";
import { hasRestoreMark } from "../../kafka/marks/marks.ts";
import { STANDBY_CONFIG } from "../../kafka/marks/standby.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { assertSeesGaps } from "../../kafka/protocol/tool-client-ids.ts";
import { must } from "../../lib/assert.ts";
import { sumOf } from "../../lib/collections/lists.ts";
import { ignoreOperational, OperationalError } from "../../lib/error.ts";
import { joined } from "../../lib/text/printable.ts";
import { counted, lineIf, someOf } from "../../lib/text/wording.ts";
import type { Contents } from "../backup/check.ts";
import { readSettings } from "../backup/cluster-reads.ts";
import { storedRecordsOf } from "../backup/copies.ts";
import { requireManifest, type TopicCopy } from "../backup/format/manifest.ts";
import { effectiveConfigs } from "../backup/topic-configs.ts";
import { Transfer } from "../backup/transfer.ts";
import { carryOut, planSelection, prepareRestore } from "./execute/replace.ts";
import { isSavedTopic } from "./survey/saved-topic.ts";
import { configWarnings } from "./plan/config-warnings.ts";
import { describeGaps, describeMargin } from "./plan/old-ends.ts";
import { NOTHING_ADDED } from "./plan/actions.ts";
import { selectTopics } from "./select/select.ts";
import type { SelectedTopic, Selection } from "./select/selection.ts";
import { readSelectedManifest } from "./select/whole-cut.ts";
import {
  describeChanges,
  lostRecordsLines,
  replacementLine,
  separateTopicOf,
  separationReason,
  unorderedLines,
} from "./plan/describe-replacement.ts";
import { copyAtTime } from "./survey/deletion-time.ts";
import { findNew, findUnfinished, type ReplaceOptions, type Search } from "./survey/replacements.ts";
import { removeStaged, stageNewerRecords } from "./execute/stage-records.ts";
import { partitionerOf, sampleKeys, type Partitioner } from "./survey/partitioners.ts";
import { decideOldEnds, withReplacedEnds } from "./execute/replaced-ends.ts";
import { release, reserve, type Replacement } from "./survey/reservations.ts";
import {
  hasConflictingIds,
  lacksRecordsUntil,
  refilledCopy,
  withEpochsOf,
  withMergedGroups,
  withPresentParts,
  type PresentTopic,
} from "./plan/replacement.ts";
import { closeTopic, deleteTopic, readSaved, reopenTopic, saveTopic, undoCommand } from "./execute/save-topic.ts";
import { planMoves, sequelOf } from "./plan/newer-records.ts";
import { findObstacles, readGroups, readPresentTopic } from "./survey/present-topic.ts";

/**
 * A restore replaces a topic in these steps: it reserves the name, closes the topic, saves it, deletes it, restores it like a
 * missing one, and releases the name. A later run sees from the cluster and the saved directory which step is next.
 */

export interface RestoreResult {
  /** The topics and partitions that were selected, and of the rest what this run added. */
  readonly restored: Contents;
  /** The directory in which each replaced topic is saved. */
  readonly replaced: Readonly<Record<string, string>>;
  readonly notices: readonly string[];
  readonly problems: readonly string[];
}

interface Job {
  readonly replacement: Replacement;
  readonly isResumed: boolean;
  /** The topic to replace, while it exists. */
  readonly old: TopicDescription | undefined;
  readonly isSaved: boolean;
  /** Whether another topic has its name by now, which only this restore can have created. */
  readonly isCreated: boolean;
  readonly present: PresentTopic;
  readonly selection: Selection;
  readonly topic: SelectedTopic;
  readonly partitioner: Partitioner | undefined;
  readonly separatesKeys: boolean;
}

/**
 * Fills a cluster from a backup, or goes on with a restore that stopped. It changes nothing before the files that it uses have
 * been verified, the cluster has been found free of conflicts, and the user has agreed to any replacement.
 */
export async function restore(admin: Admin, options: ReplaceOptions): Promise<RestoreResult> {
  assertSeesGaps(admin.client);
  const transfer = new Transfer(admin, options);
  const manifest = await readSelectedManifest(transfer, options);
  const isSource = (await admin.cluster.cluster()).clusterId === manifest.clusterId;
  const search = { transfer, manifest, options, isSource, listed: await admin.cluster.topics({ internal: false }) };
  const notIn = (list: readonly Replacement[]) =>
    options.topics?.filter((name) => list.every((one) => one.topic !== name));
  const unfinished = await findUnfinished(search);
  const replacements = [...unfinished, ...(await findNew(search, notIn(unfinished) ?? []))];
  for (const replacement of replacements) options.onPlan?.(replacementLine(replacement));

  const others = notIn(replacements);
  const prepared =
    others?.length === 0 ? undefined : await prepareRestore(transfer, manifest, { ...options, topics: others });
  const jobs: Job[] = [];
  for (const replacement of replacements)
    jobs.push(await prepareJob(search, replacement, unfinished.includes(replacement)));
  const unsaved = jobs.filter(({ isSaved }) => !isSaved);
  if (unsaved.length > 0) await presentPlan(search, unsaved);

  const parts: Contents[] = [];
  if (options.dryRun !== true) await saveTopics(transfer, unsaved);
  for (const job of jobs) parts.push(options.dryRun === true ? forecastOf(job) : await finishJob(search, job));
  if (prepared !== undefined) parts.push(await carryOut(prepared));
  const replaced = Object.fromEntries(replacements.map(({ topic, saved }) => [topic, saved]));
  return { restored: totalOf(parts), replaced, notices: transfer.notices, problems: transfer.problems };
}

/** Reads and verifies what takes the topic's place. */
async function prepareJob(search: Search, replacement: Replacement, isResumed: boolean): Promise<Job> {
  const { transfer, options } = search;
  const { admin, host } = transfer;
  const { topic: name, kind } = replacement;
  const listed = search.listed.find((one) => one.name === name);
  const old = listed?.id === replacement.topicId ? listed : undefined;
  const settings = old && must((await readSettings(admin, [name])).get(name), "the topic's configs");
  const isOpen =
    settings !== undefined && settings.code === ErrorCode.NONE && settings.overrides[STANDBY_CONFIG] !== REPLACED_MARK;
  const isSaved = old === undefined || (!isOpen && (await isSavedTopic(host.disk, replacement.saved)));
  const present = isSaved
    ? await readSaved(transfer, replacement)
    : await readPresentTopic(transfer, old, must(settings, "the topic's configs"));
  const selected = await selectFor(search, replacement, present, isResumed);
  const topic = withPresentParts(replacement, must(selected.topics[0], "the selected topic"), present);
  const selection = { ...selected, topics: [topic] };
  const hasOtherPartitions = kind === "recreated" && present.partitions.length !== topic.copy.partitions.length;
  const keys = hasOtherPartitions ? await sampleKeys(host, options.directory, topic.copy) : undefined;
  const partitioner = keys && partitionerOf(keys);
  const isCreated = listed !== undefined && old === undefined;
  const separatesKeys = hasOtherPartitions && partitioner === undefined;
  return { replacement, isResumed, old, isSaved, isCreated, present, selection, topic, partitioner, separatesKeys };
}

async function selectFor(
  search: Search,
  replacement: Replacement,
  present: PresentTopic,
  isResumed: boolean,
): Promise<Selection> {
  const { transfer, manifest, options } = search;
  const { topic, kind, timeMs } = replacement;
  const stored = must(manifest.topics[replacement.copy - 1], "the copy");
  const selected = {
    ...options,
    topics: [topic],
    copy: stored.number,
    untilMs: kind === "rewound" ? timeMs : undefined,
    untilOffsets: replacement.untilOffsets,
    hasAcceptedCuts: isResumed,
    offsetGap: replacement.chosenMargin ?? replacement.offsetGap,
    // The first run has judged the backup. And an emptied topic still has what the backup's last run has missed.
    ...((isResumed || kind === "emptied") && {
      allowIncomplete: true,
      wholeTransactions: replacement.wholeTransactions,
    }),
  };
  if (lacksRecordsUntil(replacement, stored) && replacement.hasTransactions && selected.wholeTransactions === undefined)
    throw new OperationalError(
      "ERR_RESTORE",
      `nothing was restored, because --until may end within a transaction of topic ${topic}. Add --whole-transactions to ` +
        "return to the last backup run before that time, or --no-whole-transactions to keep every record up to it",
    );
  if (kind !== "emptied") return selectTopics(transfer, "keep-offsets", manifest, selected);
  const backup = { reader: transfer, manifest, directory: options.directory };
  const copy = refilledCopy(await copyAtTime(backup, stored, must(timeMs, "the time before the deletion")), present);
  return selectTopics(
    transfer,
    "keep-offsets",
    { ...manifest, topics: manifest.topics.with(stored.number - 1, copy) },
    selected,
  );
}

/** Throws unless the topics can be replaced, and the user agrees. */
async function presentPlan(search: Search, jobs: readonly Job[]): Promise<void> {
  const { transfer, options } = search;
  const { admin, host } = transfer;
  const { offsets, active } = await readGroups(
    admin,
    jobs.map(({ topic }) => topic),
  );
  for (const job of jobs) {
    const { replacement, topic } = job;
    const present = { ...job.present, groups: offsets.get(topic.name) ?? [] };
    const restored = { ...topic, copy: withMergedGroups(replacement, topic.copy, present) };
    for (const line of describeChanges({ ...job, present, restored })) options.onPlan?.(line);
    const planned = await withReplacedEnds(search, job.selection, replacement, present);
    // The topic's own records fill the offsets between the copy's end and the old one.
    const keepsOwnOffsets = replacement.kind === "emptied" || lacksRecordsUntil(replacement, topic.copy);
    for (const line of (keepsOwnOffsets ? describeMargin : describeGaps)(planned, planned.topics))
      options.onPlan?.(line);
    const { configs: overrides, replicationFactor: replicas } = topic.copy;
    const outcome = { topic, replicas, overrides, effective: effectiveConfigs(topic.copy) };
    if (options.keepRecords !== true)
      for (const line of configWarnings(outcome, host.clock.wallMs(), "before")) options.onPlan?.(line);
  }
  const obstacles = [
    ...(await findObstacles(
      admin,
      jobs.flatMap(({ old }) => old ?? []),
    )),
    ...lineIf(
      active.length > 0,
      `These groups have members, which would skip restored records: ${someOf(active)}. Stop them.`,
    ),
  ];
  const names = someOf(jobs.map(({ topic }) => topic.name));
  if (obstacles.length > 0)
    throw new OperationalError(
      "ERR_RESTORE",
      joined([`nothing was restored, because ${names} cannot be replaced now:`, ...obstacles], "\n  "),
    );
  if (options.dryRun !== true)
    await must(options.replacing, "a way to ask").confirm(`Replace ${counted(jobs.length, "topic")} (${names})?`);
}

/** Saves all before it deletes any. After a failure, the topics are as they were. */
async function saveTopics(transfer: Transfer, jobs: readonly Job[]): Promise<void> {
  const reserved: Job[] = [];
  try {
    for (const job of jobs) {
      if (!job.isResumed) await reserve(transfer.admin, job.replacement);
      reserved.push(job);
      await closeTopic(transfer, must(job.old, "the topic"), job.replacement);
    }
    for (const { replacement } of jobs) await saveTopic(transfer, replacement);
  } catch (error) {
    for (const job of reserved) {
      const { topic } = job.replacement;
      const isUndone = await giveUp(transfer, job).catch(ignoreOperational);
      transfer.notice(
        isUndone === true
          ? `Topic ${topic} is as it was, and takes writes again.`
          : `Topic ${topic} has all its records, but may refuse writes. Run the same command again.`,
      );
    }
    throw error;
  }
}

async function giveUp(transfer: Transfer, { replacement, old }: Job): Promise<boolean> {
  if (!(await reopenTopic(transfer, must(old, "the topic")))) return false;
  await release(transfer.admin, replacement.topic);
  await transfer.host.disk.removeDirectory(replacement.saved).catch(ignoreOperational);
  return true;
}

async function finishJob(search: Search, job: Job): Promise<Contents> {
  const { transfer } = search;
  const { admin, host } = transfer;
  const { replacement, partitioner } = job;
  const { topic: name, saved: root } = replacement;
  const saved = await readSaved(transfer, replacement);
  const placed = { ...job.topic, oldEnds: await decideOldEnds(search, job, saved) };
  const moves = planMoves(replacement, placed, saved, partitioner);
  const mayFollow = !hasConflictingIds(replacement);
  const count = job.topic.partitions.length;
  const staged = mayFollow ? await stageNewerRecords(host, { root, copy: saved }, moves, count) : undefined;
  const sequel = sequelOf(replacement, placed, saved, staged?.logs ?? []);
  const copy = withEpochsOf(saved, withMergedGroups(replacement, job.topic.copy, saved));
  const topic = { ...placed, copy, sequel };

  if (!job.isCreated) await deleteTopic(transfer, replacement);
  const prepared = await planSelection(transfer, { ...job.selection, topics: [topic] }, []);
  // Applications may have changed a topic that an earlier run has opened.
  const isDone = job.isCreated && prepared.sending.plan.refusals.length > 0 && !(await isClosed(admin, name));
  const problems = transfer.problems.length;
  const parts = [isDone ? { ...forecastOf(job), ...NOTHING_ADDED } : await carryOut(prepared)];
  if (transfer.problems.length > problems && (await isClosed(admin, name))) return totalOf(parts);
  if (staged === undefined && storedRecordsOf(saved) > 0)
    parts.push(await restoreSeparately(search, replacement, saved));
  await removeStaged(host, root);
  await release(admin, name);
  for (const line of lostRecordsLines(replacement, topic, saved)) transfer.notice(line);
  for (const line of unorderedLines(replacement, staged?.unordered ?? [])) transfer.notice(line);
  transfer.notice(`The replaced topic ${name} is saved in ${root}. To put it back, run ${undoCommand(replacement)}`);
  return totalOf(parts);
}

async function isClosed(admin: Admin, topic: string): Promise<boolean> {
  return hasRestoreMark((await readSettings(admin, [topic])).get(topic)?.overrides ?? {});
}

async function restoreSeparately(
  { transfer, options }: Search,
  replacement: Replacement,
  saved: TopicCopy,
): Promise<Contents> {
  const { topic, saved: directory } = replacement;
  const newName = separateTopicOf(replacement);
  const { timeoutMs, bytesPerSecond, onProgress } = options;
  const selected = { directory, topics: [topic], newName, wholeTransactions: false, allowIncomplete: true };
  const manifest = await requireManifest(transfer.host.disk, directory);
  const own = new Transfer(transfer.admin, { ...selected, timeoutMs, bytesPerSecond, onProgress });
  const added = await carryOut(await prepareRestore(own, manifest, { ...own.options, ...selected }));
  const reason = separationReason(replacement);
  const line =
    `Topic ${newName} has the ${counted(storedRecordsOf(saved), "newer record")} of ${topic}, because ${reason}. ` +
    "No group reads it yet, and it has no ACLs of its own.";
  transfer.report({ notices: [line], problems: own.problems });
  return added;
}

function forecastOf({ topic: { partitions, copy } }: Job): Contents {
  return {
    ...NOTHING_ADDED,
    topics: 1,
    partitions: partitions.length,
    records: sumOf(partitions, ({ records }) => records),
    bytes: sumOf(partitions, ({ bytes }) => bytes),
    groups: new Set(copy.groups.map(({ group }) => group)).size,
  };
}

function totalOf(parts: readonly Contents[]): Contents {
  const total = { topics: 0, partitions: 0, ...NOTHING_ADDED };
  for (const key of Object.keys(total) as (keyof Contents)[]) total[key] = sumOf(parts, (part) => part[key]);
  return total;
}
