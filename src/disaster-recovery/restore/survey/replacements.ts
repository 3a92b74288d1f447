import { isDeepStrictEqual } from "node:util";
import { dirname } from "node:path/posix";
import type { TopicDescription } from "../../../kafka/client/admin/cluster-admin.ts";
import { REPLACED_MARK } from "../../../kafka/marks/closed.ts";
import { hasRestoreMark } from "../../../kafka/marks/marks.ts";
import { reservationOf } from "../../../kafka/marks/replacement.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { must } from "../../../lib/assert.ts";
import { OperationalError } from "../../../lib/error.ts";
import { joined } from "../../../lib/text/printable.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { counted, timeText } from "../../../lib/text/wording.ts";
import { readSettings } from "../../backup/cluster-reads.ts";
import { storedRecordsOf } from "../../backup/copies.ts";
import type { Manifest, TopicCopy } from "../../backup/format/manifest.ts";
import type { BackupReader, Transfer } from "../../backup/transfer.ts";
import { findObstacle } from "../../writer/epochs.ts";
import { planSelection } from "../execute/replace.ts";
import { surveyLiveTopics } from "./live-topics.ts";
import type { LiveTopic } from "../plan/survey.ts";
import { chooseCopies } from "../select/choose-copies.ts";
import { selectTopics } from "../select/select.ts";
import type { RestoreOptions } from "../select/selection.ts";
import { findTimeBeforeDeletion } from "./deletion-time.ts";
import { readReservations, type Replacement } from "./reservations.ts";
import { deletedCopyOf, displacedCopyOf, type PresentTopic } from "../plan/replacement.ts";
import { isSavedTopic } from "./saved-topic.ts";
import { firstWritable } from "../execute/save-topic.ts";
import {
  hasTransactionalProducer,
  isRestoredTopic,
  isUnusedSinceRestore,
  readPresentTopic,
  readSizes,
  wasRenumbered,
} from "./present-topic.ts";

/** Finds out which of the named topics a restore has to replace. Changes nothing. */

export interface Replacing {
  /** The directory in which each replaced topic gets a folder. */
  readonly saveTo?: string | undefined;
  /** Without `saveTo`, the topics are saved here or inside the backup. */
  readonly workingDirectory: string;
  /** Rejects unless the user agrees. */
  readonly confirm: (question: string) => Promise<void>;
}

export interface ReplaceOptions extends RestoreOptions {
  /** Without it, no topic is replaced. */
  readonly replacing?: Replacing | undefined;
}

export interface Search {
  readonly transfer: Transfer;
  readonly manifest: Manifest;
  readonly options: ReplaceOptions;
  readonly isSource: boolean;
  readonly listed: readonly TopicDescription[];
}

type Decision = Pick<Replacement, "kind" | "timeMs"> & { readonly copy: TopicCopy };

const SAVED_FOLDER = "replaced";
/** Leaves room for the time in the name of a folder or a topic. */
const NAME_LENGTH_MAX = 200;

/** Those that an earlier run has begun. Throws ERR_RESTORE if one is in the way of this restore. */
export async function findUnfinished({ transfer, manifest, options, listed }: Search): Promise<Replacement[]> {
  const { topics, newName, copy, untilMs } = options;
  const saveTo = options.replacing?.saveTo;
  const written = newName === undefined ? (topics ?? manifest.topics.map(({ name }) => name)) : [newName];
  if (options.metadataOnly === true) return [];
  const begun = [...(await readReservations(transfer.admin, listed)).values()];
  return begun
    .filter(({ topic }) => written.includes(topic))
    .map((replacement) => {
      const { backupId, kind, timeMs, saved } = replacement;
      const hasSameTime = untilMs === undefined || (kind === "rewound" && untilMs === timeMs);
      const hasSameCopy = backupId === manifest.id && (copy ?? replacement.copy) === replacement.copy;
      const hasSameCut =
        replacement.wholeTransactions === (options.wholeTransactions === true) &&
        isDeepStrictEqual(options.untilOffsets ?? replacement.untilOffsets, replacement.untilOffsets);
      if (!hasSameCopy || !hasSameTime || !hasSameCut || !mayReplace(options)) throw unfinishedError(replacement);
      return saveTo === undefined
        ? replacement
        : { ...replacement, saved: saveTo + saved.slice(saved.lastIndexOf("/")) };
    });
}

function unfinishedError({ topic, directory, saved, wholeTransactions }: Replacement): OperationalError {
  const options = `--topic ${topic}${wholeTransactions ? " --whole-transactions" : ""}`;
  return new OperationalError(
    "ERR_RESTORE",
    `nothing was restored, because an unfinished restore is replacing topic ${topic}. Finish it first with odradek restore ` +
      `${shellWord(directory)} ${options}. If that is impossible, give it up by deleting topic ${reservationOf(topic)}. ` +
      `If ${topic} is still there, open it with odradek topics alter ${topic} --unset ${STANDBY_CONFIG}. If it is gone or half ` +
      `restored, ${saved} has what it was`,
  );
}

/** A topic is replaced only if the user has named it, and has asked for nothing else. */
function mayReplace({ topics, newName, metadataOnly, partitions, append, replacing }: ReplaceOptions): boolean {
  if (topics === undefined || replacing === undefined) return false;
  return [newName, metadataOnly, partitions, append].every((option) => option === undefined);
}

/** Among the topics of `names`. */
export async function findNew(search: Search, names: readonly string[]): Promise<Replacement[]> {
  const { transfer, manifest, options, isSource } = search;
  const existing = search.listed.filter(({ name }) => names.includes(name));
  if (!mayReplace(options)) return [];
  for (const name of isSource ? names.filter((one) => existing.every((topic) => topic.name !== one)) : [])
    requireClearChoice(
      search,
      manifest.topics.findLast((copy) => copy.name === name),
    );
  if (existing.length === 0) return [];
  const topics = existing.map(({ name }) => name);
  const settings = await readSettings(transfer.admin, topics);
  const lives = await surveyLiveTopics(transfer, manifest, { ...options, topics });
  const isFromSaved = await isSavedTopic(transfer.host.disk, options.directory);
  const rewinds = isFromSaved || (options.untilMs ?? options.untilOffsets) !== undefined;
  // A refill after a recovery needs no consent, whatever other topics the command names.
  const isRefill = isSource && !rewinds && options.copy === undefined && lives.some(hasLostEnd);
  if (isRefill) return [];

  const replacements: Replacement[] = [];
  for (const topic of existing) {
    const found = must(settings.get(topic.name), "the topic's configs");
    const mark = found.overrides[STANDBY_CONFIG] ?? "";
    const isBeingFilled = hasRestoreMark(found.overrides) || (mark !== "" && mark !== REPLACED_MARK);
    if (found.code !== ErrorCode.NONE || isBeingFilled) continue;
    const present = await readPresentTopic(transfer, topic, found);
    const live = lives.find(({ name }) => name === topic.name);
    const decision = await (rewinds ? decideRewind(search, present) : decideByMistake(search, topic, present, live));
    if (decision === undefined) continue;
    const { copy } = decision;
    // An empty topic that somebody has prepared for the restore is filled as it is.
    const isEmpty = present.partitions.every(({ next }) => next === 0);
    const isPrepared = isEmpty && present.partitions.length <= copy.partitions.length && mark === "";
    if (isPrepared && copy.number === (await chooseCopy(search, topic.name)).number) continue;
    if (rewinds && !isFromSaved && (await isRestoredAlready(search, present))) {
      transfer.notice(
        `Topic ${topic.name} has been restored already. If that restore has left out too much, restore from the topic that it saved.`,
      );
      continue;
    }
    const obstacle = await findObstacle(transfer.admin);
    if (obstacle !== undefined) {
      transfer.notice(`Topic ${topic.name} exists, and cannot be replaced, because ${obstacle}.`);
      continue;
    }
    requirePastTime(search, topic.name);
    // The survey passes over a topic whose copies have no records.
    const hasAllOffsets = live?.partitions.every(({ intact }) => intact.includes(copy)) ?? copy.topicId === topic.id;
    if (isSource && !isFromSaved && !hasAllOffsets) await requireCopyOfTime(search, present, copy);
    const hasStoredTransactions = copy.partitions.some(({ hasTransactions }) => hasTransactions === true);
    replacements.push({
      ...decision,
      topic: topic.name,
      topicId: topic.id,
      backupId: manifest.id,
      directory: options.directory,
      copy: copy.number,
      copies: manifest.topics.length,
      continuesCopy: isSource && !isFromSaved && hasAllOffsets,
      hasTransactions: hasStoredTransactions || (await hasTransactionalProducer(transfer.admin, present)),
      wholeTransactions: options.wholeTransactions === true,
      saved: await savedDirectoryOf(search, topic.name, isFromSaved),
      untilOffsets: options.untilOffsets,
      chosenMargin: options.offsetGap,
    });
  }
  return replacements;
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
  const problem =
    `nothing was restored, because a producer may have created the later copy of topic ${copy.name} by accident. ` +
    "Choose one, and get the other with --as if you need it:";
  throw new OperationalError("ERR_RESTORE", joined([problem, ...choices], "\n  "));
}

function requirePastTime({ transfer, options: { untilMs } }: Search, topic: string): void {
  const nowMs = transfer.host.clock.wallMs();
  if (untilMs === undefined || untilMs <= nowMs) return;
  throw new OperationalError(
    "ERR_RESTORE",
    `nothing was restored, because topic ${topic} cannot return to ${timeText(untilMs)}, which is in the future. ` +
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
  throw new OperationalError(
    "ERR_RESTORE",
    `nothing was restored, because topic ${present.name} has been restored since its last backup, which does not know ` +
      `what it held at ${timeText(untilMs)}. Back it up into ${directory}, and run this command again. ` +
      `To return to the backup of ${timeText(copy.seenMs)} instead, add --copy ${copy.number}`,
  );
}

function hasLostEnd({ partitions }: LiveTopic): boolean {
  return partitions.some(({ loss, doubtful }) => loss !== undefined || doubtful !== undefined);
}

/** The same command may be repeated, for example because it was killed just before its end. */
async function isRestoredAlready({ transfer, manifest, options }: Search, present: PresentTopic): Promise<boolean> {
  if (!(await isUnusedSinceRestore(transfer.admin, present))) return false;
  const selected = { ...options, topics: [present.name] };
  const selection = await selectTopics(quietReader(transfer), "keep-offsets", manifest, selected);
  return (await planSelection(transfer, selection, [])).sending.plan.refusals.length === 0;
}

/** The selection that is restored prints the notices. */
function quietReader({ host }: Transfer): BackupReader {
  return { host, notice: () => {} };
}

async function decideRewind(search: Search, present: PresentTopic): Promise<Decision> {
  return { kind: "rewound", timeMs: search.options.untilMs, copy: await chooseCopy(search, present.name) };
}

async function decideByMistake(
  search: Search,
  topic: TopicDescription,
  present: PresentTopic,
  live: LiveTopic | undefined,
): Promise<Decision | undefined> {
  const { transfer, manifest, options, isSource } = search;
  const { admin } = transfer;
  // What an earlier restore has left out, it has left out on purpose. Only a later backup knows what the topic is to hold.
  const isRestored = await isRestoredTopic(admin, present);
  const own = live?.copies.find(({ topicId }) => topicId === present.topicId);
  const current = isRestored ? own : (own ?? live?.copies[0]);
  if (current !== undefined && isSource && (options.copy ?? current.number) === current.number) {
    const backup = { reader: transfer, manifest, directory: options.directory };
    const timeMs = await findTimeBeforeDeletion(backup, current, present, () => readSizes(admin, topic));
    if (timeMs !== undefined) return { kind: "emptied", timeMs, copy: current };
  }
  if (isRestored && options.copy === undefined) {
    if (isSource && current === undefined && present.partitions.some(({ sourceStart = 0 }) => sourceStart > 0))
      transfer.notice(`Topic ${topic.name} has been restored since its last backup, so only --until replaces it.`);
    return undefined;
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

async function chooseCopy({ transfer, manifest, options }: Search, topic: string): Promise<TopicCopy> {
  const [copy] = await chooseCopies(quietReader(transfer), manifest, { ...options, topics: [topic] });
  return must(copy, "a copy of a topic that the user has named");
}

/** A backup's disk lasts, also on a backup host or in a pod. But another cluster's topic does not belong there. */
async function savedDirectoryOf(
  { transfer: { host }, options, isSource }: Search,
  topic: string,
  isFromSaved: boolean,
): Promise<string> {
  const { directory, replacing } = options;
  const { saveTo, workingDirectory } = must(replacing, "the options of a replacement");
  // The operator deletes a saved topic as a whole, so the next one goes beside it.
  const nearby = isFromSaved ? dirname(directory) : directory;
  const places = isSource ? [nearby, workingDirectory] : [workingDirectory, nearby];
  const writable = saveTo ?? (await firstWritable(host, places));
  if (writable === undefined)
    throw new OperationalError(
      "ERR_RESTORE",
      `nothing was restored, because topic ${topic} must be saved before it is replaced, and neither ${places.join(" nor ")} ` +
        "is writable. Name another directory with --save-to",
    );
  const time = timeText(host.clock.wallMs()).slice(0, 19).replaceAll(/[-:]/g, "").replace("T", "-");
  const isFolderOfSaved = saveTo !== undefined || (isFromSaved && writable === nearby);
  const first = `${isFolderOfSaved ? writable : `${writable}/${SAVED_FOLDER}`}/${topic.slice(0, NAME_LENGTH_MAX)}-${time}`;
  let saved = first;
  for (let number = 2; (await host.disk.stat(saved)) !== undefined; number++) saved = `${first}-${number}`;
  return saved;
}
