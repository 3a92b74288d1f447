import type { TopicDescription } from "../../../kafka/client/admin/cluster-admin.ts";
import { decodeClosed } from "../../../kafka/marks/closed.ts";
import { hasRestoreMark } from "../../../kafka/marks/marks.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { must } from "../../../lib/assert.ts";
import { counted, timeText } from "../../../lib/text/wording.ts";
import { storedRecordsOf } from "../../backup/copies.ts";
import type { TopicCopy } from "../../backup/format/manifest.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { isRepartitionTopic } from "../../../kafka/protocol/streams-topics.ts";
import { findObstacle } from "../../writer/epochs.ts";
import { deletedCopyOf, displacedCopyOf } from "../plan/mistakes.ts";
import type { Replacement } from "../plan/replacement.ts";
import type { LiveTopic, PresentTopic } from "../plan/survey.ts";
import { chooseCopies } from "../select/choose-copies.ts";
import { streamsStateOf } from "../select/moment.ts";
import { refusal } from "../select/refusal.ts";
import { selectTopics } from "../select/select.ts";
import type { Backup, RestoreOptions } from "../select/selection.ts";
import { findDeletion } from "./deletion-time.ts";
import {
  hasTransactionalProducer,
  isRestoredTopic,
  isUnusedSinceRestore,
  readExisting,
  readPresentTopic,
  wasRenumbered,
} from "./present-topic.ts";
import { chooseSavedDirectory, isSavedTopic } from "./saved-topic.ts";
import { surveyTopics } from "./topics.ts";

/** Finds out what has happened to the named topics, and which of them only a replacement can help. Changes nothing. */

export interface Search extends Backup {
  readonly transfer: Transfer;
  readonly isSource: boolean;
  readonly listed: readonly TopicDescription[];
}

type Decision = Pick<Replacement, "kind" | "timeMs" | "hasHoles"> & { readonly copy: TopicCopy };

const NEEDS_TIME = "it has been restored since its last backup, so only --until replaces it";
const REFILLS_OTHERS = "this run refills other topics. Restore it in a run of its own";

export interface Diagnosis {
  readonly replacements: Replacement[];
  /** By topic, why it is not replaced although it needs that. */
  readonly shortfalls: Map<string, string>;
}

/** A topic is replaced only if the user has named it, and has asked for nothing else. */
export function mayReplace({ topics, newName, metadataOnly, partitions, append, replacing }: RestoreOptions): boolean {
  if (topics === undefined || replacing === undefined) return false;
  return [newName, metadataOnly, partitions, append].every((option) => option === undefined);
}

/** Among the topics of `names`. */
export async function diagnoseTopics(
  search: Search,
  names: readonly string[],
  lives: readonly LiveTopic[],
): Promise<Diagnosis> {
  const { transfer, manifest, options, isSource } = search;
  const diagnosis: Diagnosis = { replacements: [], shortfalls: new Map() };
  if (!mayReplace(options)) return diagnosis;
  const existing = await readExisting(transfer.admin, search.listed, names);
  for (const name of isSource ? names.filter((one) => existing.every((topic) => topic.name !== one)) : [])
    requireClearChoice(
      search,
      manifest.topics.findLast((copy) => copy.name === name),
    );
  const isFromSaved = await isSavedTopic(transfer.host.disk, options.directory);
  const streamsState = streamsStateOf(manifest);
  const rewinds = isFromSaved || (options.untilMs ?? options.untilOffsets) !== undefined;
  const refilled = isSource && !rewinds && options.copy === undefined ? lives.filter(hasLostEnd) : [];

  for (const topic of existing.filter(({ name }) => !refilled.some((live) => live.name === name))) {
    const closed = decodeClosed(topic.overrides[STANDBY_CONFIG]);
    const isBeingFilled = hasRestoreMark(topic.overrides) || (closed !== undefined && closed.kind !== "replacement");
    if (topic.code !== ErrorCode.NONE || isBeingFilled) continue;
    const present = await readPresentTopic(transfer, topic);
    const live = lives.find(({ name }) => name === topic.name);
    const decision = await (rewinds ? decideRewind(search, present) : decideByMistake(search, present, live));
    if (typeof decision === "string") diagnosis.shortfalls.set(topic.name, decision);
    if (decision === undefined && closed !== undefined)
      transfer.problems.push(
        `An earlier restore has left topic ${topic.name} closed. Open it with odradek topics alter ${topic.name} --unset ${STANDBY_CONFIG}`,
      );
    if (typeof decision !== "object") continue;
    const { copy } = decision;
    // An empty topic that somebody has prepared for the restore is filled as it is.
    const isEmpty = present.partitions.every(({ next }) => next === 0);
    const isPrepared = isEmpty && present.partitions.length <= copy.partitions.length && closed === undefined;
    if (isPrepared && copy.number === (await chooseCopy(search, topic.name)).number) continue;
    if (rewinds && !isFromSaved && (await isRestoredAlready(search, present))) {
      transfer.notice(
        `Topic ${topic.name} has been restored already. If that restore has left out too much, restore from the topic that it saved.`,
      );
      continue;
    }
    // A refill after a recovery needs no consent, whatever other topics the command names.
    const obstacle = refilled.length > 0 ? REFILLS_OTHERS : await findObstacle(transfer.admin, "checksConditions");
    if (obstacle !== undefined) {
      diagnosis.shortfalls.set(topic.name, obstacle);
      continue;
    }
    requirePastTime(search, topic.name);
    // The survey passes over a topic whose copies have no records.
    const hasAllOffsets = live?.partitions.every(({ intact }) => intact.includes(copy)) ?? copy.topicId === topic.id;
    if (isSource && !isFromSaved && !hasAllOffsets) await requireCopyOfTime(search, present, copy);
    const hasStoredTransactions = copy.partitions.some(({ hasTransactions }) => hasTransactions === true);
    diagnosis.replacements.push({
      ...decision,
      topic: topic.name,
      topicId: topic.id,
      backupId: manifest.id,
      directory: options.directory,
      copy: copy.number,
      continuesCopy: isSource && !isFromSaved && hasAllOffsets,
      isStreamsState: streamsState.has(topic.name),
      hasTransactions: hasStoredTransactions || (await hasTransactionalProducer(transfer.admin, present)),
      wholeTransactions: options.wholeTransactions === true,
      saved: await chooseSavedDirectory(transfer.host, options, { topic: topic.name, isSource }),
      untilOffsets: options.untilOffsets,
      chosenMargin: options.offsetGap,
    });
  }
  return diagnosis;
}

/** Throws if the copy that would be restored may be of a topic that a producer has created by accident. */
function requireClearChoice({ manifest, options }: Search, copy: TopicCopy | undefined): void {
  if (copy === undefined || options.copy !== undefined || options.untilMs !== undefined) return;
  const displaced = displacedCopyOf(manifest, copy);
  if (displaced === undefined) return;
  const choices = [displaced, copy].map(
    (one) =>
      `--copy ${one.number}: ${counted(storedRecordsOf(one), "record")} in ${counted(one.partitions.length, "partition")}, ` +
      `last backed up at ${timeText(one.seenMs)}`,
  );
  const reason = `a producer may have created the later copy of topic ${copy.name} by accident.`;
  throw refusal(`${reason} Choose one, and get the other with --as if you need it:`, choices);
}

function requirePastTime({ transfer, options: { untilMs } }: Search, topic: string): void {
  const nowMs = transfer.host.clock.wallMs();
  if (untilMs === undefined || untilMs <= nowMs) return;
  throw refusal(
    `topic ${topic} cannot return to ${timeText(untilMs)}, which is in the future. ` +
      `It is ${timeText(nowMs)} now. Check the zone of --until`,
  );
}

/** Throws if the time may be after an earlier restore, whose result no run has copied. The copy would undo that restore. */
async function requireCopyOfTime(
  { transfer, manifest, options }: Search,
  present: PresentTopic,
  copy: TopicCopy,
): Promise<void> {
  const { untilMs = -Infinity, directory } = options;
  if (untilMs <= copy.seenMs || options.copy !== undefined || !(await isRestoredTopic(transfer.admin, present))) return;
  if (manifest.topics.some(({ topicId }) => topicId === present.topicId)) return;
  throw refusal(
    `topic ${present.name} has been restored since its last backup, which does not know ` +
      `what it held at ${timeText(untilMs)}. Back it up into ${directory}, and run this command again. ` +
      `To return to the backup of ${timeText(copy.seenMs)} instead, add --copy ${copy.number}`,
  );
}

function hasLostEnd({ partitions }: LiveTopic): boolean {
  return partitions.some(({ loss, doubtful }) => loss !== undefined || doubtful !== undefined);
}

/** The same command may be repeated, for example because it was killed just before its end. */
async function isRestoredAlready(search: Search, present: PresentTopic): Promise<boolean> {
  const { transfer, isSource, listed } = search;
  if (!(await isUnusedSinceRestore(transfer.admin, present))) return false;
  const selection = await selectTopics(quietlyFor(search, present.name), "keep-offsets");
  const { topics } = await surveyTopics(transfer, selection, { isSource, listed, live: [] });
  return topics.get(present.name)?.holdsSelection === true;
}

/** The selection that is restored prints the notices. */
function quietlyFor({ reader: { host }, manifest, options }: Backup, topic: string): Backup {
  return { reader: { host, notice: () => {} }, manifest, options: { ...options, topics: [topic] } };
}

async function decideRewind(search: Search, present: PresentTopic): Promise<Decision> {
  return { kind: "rewound", timeMs: search.options.untilMs, copy: await chooseCopy(search, present.name) };
}

/** A text says why the topic cannot get back the records that it lacks. */
async function decideByMistake(
  search: Search,
  present: PresentTopic,
  live: LiveTopic | undefined,
): Promise<Decision | string | undefined> {
  const { transfer, manifest, options, isSource } = search;
  const { admin } = transfer;
  const isRestored = await isRestoredTopic(admin, present);
  const own = live?.copies.find(({ topicId }) => topicId === present.topicId);
  const current = own ?? live?.copies[0];
  // Kafka Streams deletes a repartition topic's records once it has processed them.
  const isPurged = isRepartitionTopic(present.name);
  if (current !== undefined && isSource && !isPurged && (options.copy ?? current.number) === current.number) {
    const deletion = await findDeletion(search, current, present);
    // What an earlier restore has left out, it has left out on purpose. Only a later backup knows what the topic is to hold.
    const isUncopied = isRestored && own === undefined;
    if (deletion !== undefined && !isUncopied) return { kind: "emptied", ...deletion, copy: current };
    if (deletion !== undefined && options.copy === undefined) return NEEDS_TIME;
  }
  if (isRestored && options.copy === undefined) {
    const mayLackRecords =
      isSource && current === undefined && present.partitions.some(({ sourceStart = 0 }) => sourceStart > 0);
    return mayLackRecords ? NEEDS_TIME : undefined;
  }
  const copy =
    options.copy === undefined ? deletedCopyOf(manifest, present, live) : await chooseCopy(search, present.name);
  const hasRecordsOfCopy = live?.copies.some(({ number }) => number === copy?.number) === true;
  if (copy === undefined || hasRecordsOfCopy || (live !== undefined && !isSource)) return undefined;
  if (isRestored) return { kind: "rewound", copy };
  if (await wasRenumbered(admin, present)) return undefined;
  if (isSource) requireClearChoice(search, copy);
  return { kind: "recreated", copy };
}

async function chooseCopy(search: Search, topic: string): Promise<TopicCopy> {
  const [copy] = await chooseCopies(quietlyFor(search, topic));
  return must(copy, "a copy of a topic that the user has named");
}
