import { isDeepStrictEqual } from "node:util";
import { decodeClosed } from "../../../kafka/marks/closed.ts";
import { reservationOf } from "../../../kafka/marks/replacement.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { must } from "../../../lib/assert.ts";
import { ignoreOperational, OperationalError } from "../../../lib/error.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { describeBroker, valuesFrom } from "../../backup/cluster-reads.ts";
import type { TopicCopy } from "../../backup/format/manifest.ts";
import { bytesIn } from "../../backup/format/snapshots.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { withPresentPartitions } from "../plan/replace.ts";
import { lacksRecordsUntil, type Replacement } from "../plan/replacement.ts";
import type { FoundReplacement, PresentTopic, Reservation, TargetSurvey } from "../plan/survey.ts";
import { refusal } from "../select/refusal.ts";
import { selectTopics } from "../select/select.ts";
import type { Selection } from "../select/selection.ts";
import { copyAtTime } from "./deletion-time.ts";
import { mayReplace, type Search } from "./mistakes.ts";
import { readSavedUncopied, readUncopied, requirePlausibleUncopied } from "./newer-records.ts";
import { withOldEnds } from "./old-ends.ts";
import { partitionerOf, sampleKeys } from "./partitioners.ts";
import {
  readDisks,
  readExisting,
  readGroupsOf,
  readPresentTopic,
  readZooKeeperGroupsOf,
  requireConfigs,
} from "./present-topic.ts";
import { readReservations, requireStoppedOwners } from "./reservations.ts";
import { chooseSavedDirectory, readSaved, usableBytesAt } from "./saved-topic.ts";

/** Reads what a replacement needs: how far an earlier run has come, the present topic, and what takes its place. */

/** The reservations of this restore's topics, once their runs have stopped. Throws ERR_RESTORE if one is in the way. */
export async function findUnfinished({ transfer, manifest, options, listed }: Search): Promise<Reservation[]> {
  const { topics, newName, copy, untilMs } = options;
  const written = newName === undefined ? (topics ?? manifest.topics.map(({ name }) => name)) : [newName];
  if (options.metadataOnly === true) return [];
  const begun = (await readReservations(transfer.admin, listed)).filter(({ replacement }) =>
    written.includes(replacement.topic),
  );
  for (const { replacement } of begun) {
    const { backupId, kind, timeMs } = replacement;
    const hasSameTime = untilMs === undefined || (kind === "rewound" && untilMs === timeMs);
    const hasSameCopy = backupId === manifest.id && (copy ?? replacement.copy) === replacement.copy;
    const hasSameCut =
      replacement.wholeTransactions === (options.wholeTransactions === true) &&
      isDeepStrictEqual(options.untilOffsets ?? replacement.untilOffsets, replacement.untilOffsets);
    if (!hasSameCopy || !hasSameTime || !hasSameCut || !mayReplace(options)) throw unfinishedError(replacement);
  }
  await requireStoppedOwners(transfer, begun);
  return begun;
}

function unfinishedError({ topic, directory, saved, wholeTransactions }: Replacement): Error {
  const options = `--topic ${topic}${wholeTransactions ? " --whole-transactions" : ""}`;
  return refusal(
    `an unfinished restore is replacing topic ${topic}. Finish it first with odradek restore ` +
      `${shellWord(directory)} ${options}. If that is impossible, give it up by deleting topic ${reservationOf(topic)}. ` +
      `If ${topic} is still there, open it with odradek topics alter ${topic} --unset ${STANDBY_CONFIG}. If it is gone or half ` +
      `restored, ${saved} has what it was`,
  );
}

/** `reservation` is that of the run that has decided it, unless this one has. */
export async function surveyReplacement(
  search: Search,
  decided: Replacement,
  reservation?: Reservation,
): Promise<FoundReplacement> {
  const { transfer, options } = search;
  const { admin, host } = transfer;
  // The deletion that an earlier run had asked for may have ended meanwhile.
  const [listed] = await readExisting(admin, await admin.cluster.topics({ internal: false }), [decided.topic]);
  if (listed !== undefined) requireConfigs(listed);
  const found = listed && { topicId: listed.id, mark: listed.overrides[STANDBY_CONFIG] ?? "" };
  const stage = stageOf(decided, found, reservation !== undefined);
  const replacement =
    reservation === undefined ? decided : { ...decided, saved: await savedDirectoryAt(search, decided, stage) };
  const isGone = stage === "deleted" || stage === "filling";
  const saved = isGone ? await readSaved(host, replacement) : undefined;
  const standing = saved ? withSizes(saved) : await readPresentTopic(transfer, must(listed, "the topic"));
  const selected = await selectFor(search, replacement, reservation !== undefined);
  const topic = withPresentPartitions(replacement, must(selected.topics[0], "the selected topic"), standing);
  const replacing = { replacement, topic };
  const uncopied = await (saved
    ? readSavedUncopied(host, replacing, saved)
    : readUncopied(transfer, replacing, standing));
  if (reservation === undefined) requirePlausibleUncopied(topic, uncopied, options, host.clock.wallMs());
  const { groups, active } =
    stage === "present" ? await readGroupsOf(admin, topic) : { groups: standing.groups, active: [] };
  const zookeeperGroups =
    stage === "present" ? await readZooKeeperGroupsOf(transfer, standing) : standing.zookeeperGroups;
  const isRecreated = replacement.kind === "recreated";
  const replaced = { topicId: replacement.topicId, ends: standing.partitions.map(({ next }) => next), isRecreated };
  const topics = await withOldEnds(search, { ...selected, topics: [topic] }, replaced);
  const needsPartitioner = isRecreated && standing.partitions.length !== topic.partitions.length;
  return {
    replacement,
    stage,
    found,
    reservation,
    present: { ...standing, groups, zookeeperGroups },
    brokers: [...new Set(listed?.partitions.flatMap(({ replicas }) => replicas))],
    activeGroups: active,
    topic: must(topics[0], "the selected topic"),
    uncopied,
    partitioner: needsPartitioner ? partitionerOf(await sampleKeys(host, options.directory, topic.copy)) : undefined,
  };
}

/** Throws ERR_RESTORE if something else than a replacement has changed the topic. */
function stageOf(
  { topic, topicId, owner, progress }: Replacement,
  found: FoundReplacement["found"],
  isBegun: boolean,
): FoundReplacement["stage"] {
  if (found?.topicId === topicId) return "present";
  if (!isBegun)
    throw new OperationalError("ERR_RESTORE", `topic ${topic} was deleted during the restore. Run it again`);
  // 0.12.0 noted no progress.
  const reached = owner === undefined ? "filled" : progress;
  if (reached !== undefined && found === undefined) return "deleted";
  if (reached !== undefined && decodeClosed(found?.mark)?.kind === "restore") return "filling";
  if (reached === "filled" && found?.mark === "") return "opened";
  const advice =
    reached === undefined
      ? `That restore has changed nothing, so delete topic ${reservationOf(topic)}`
      : `Copy what you need from ${topic}, delete it, but not ${reservationOf(topic)}`;
  throw refusal(
    `somebody else has deleted or created topic ${topic} since a restore reserved it. ` +
      `${advice}, and run this command again`,
  );
}

/** Each run saves into a directory of its own, because an earlier one may only be paused. */
async function savedDirectoryAt(
  { transfer, options, isSource }: Search,
  { topic, saved }: Replacement,
  stage: FoundReplacement["stage"],
): Promise<string> {
  if (stage === "present") return chooseSavedDirectory(transfer.host, options, { topic, isSource });
  const saveTo = options.replacing?.saveTo;
  return saveTo === undefined ? saved : saveTo + saved.slice(saved.lastIndexOf("/"));
}

function withSizes(saved: TopicCopy): PresentTopic {
  return {
    ...saved,
    partitions: saved.partitions.map((partition) => ({ ...partition, bytes: bytesIn(partition.files) })),
  };
}

async function selectFor(search: Search, replacement: Replacement, isResumed: boolean): Promise<Selection> {
  const { reader, manifest, options } = search;
  const { topic, kind, timeMs } = replacement;
  const stored = must(manifest.topics[replacement.copy - 1], "the copy");
  const selected = {
    ...options,
    topics: [topic],
    copy: stored.number,
    untilMs: kind === "rewound" ? timeMs : undefined,
    untilOffsets: replacement.untilOffsets,
    hasAcceptedCuts: isResumed,
    offsetGap: replacement.chosenMargin,
    // The first run has judged the backup. And an emptied topic still has what the backup's last run has missed.
    ...((isResumed || kind === "emptied") && {
      allowIncomplete: true,
      wholeTransactions: replacement.wholeTransactions,
    }),
  };
  if (lacksRecordsUntil(replacement, stored) && replacement.hasTransactions && selected.wholeTransactions === undefined)
    throw refusal(
      `--until may end within a transaction of topic ${topic}. Add --whole-transactions to ` +
        "return to the last backup run before that time, or --no-whole-transactions to keep every record up to it",
    );
  if (kind !== "emptied") return selectTopics({ reader, manifest, options: selected }, "keep-offsets");
  const before = await copyAtTime(search, stored, must(timeMs, "the time before the deletion"));
  // A snapshot lacks what the mistaken compaction has removed.
  const withoutSnapshots = before.partitions.map((partition) => ({ ...partition, snapshots: undefined }));
  const copy = replacement.hasHoles === true ? { ...before, partitions: withoutSnapshots } : before;
  const topics = manifest.topics.with(stored.number - 1, copy);
  return selectTopics({ reader, manifest: { ...manifest, topics }, options: selected }, "keep-offsets");
}

/** Undefined unless a topic has yet to be saved and deleted. */
export async function surveyReplacing(
  { admin, host }: Transfer,
  found: readonly FoundReplacement[],
): Promise<TargetSurvey["replacing"]> {
  const first = found.find(({ stage }) => stage === "present");
  if (first === undefined) return undefined;
  const { controllerId } = await admin.cluster.cluster();
  // The deletion itself fails too if it is forbidden, but only after the save.
  const configs =
    controllerId < 0 ? undefined : await describeBroker(admin, String(controllerId)).catch(ignoreOperational);
  return {
    canDelete: valuesFrom(configs ?? [])["delete.topic.enable"] !== "false",
    savingBytes: await usableBytesAt(host, first.replacement.saved),
    brokersBytes: (await readDisks(admin)).usableBytes,
  };
}
