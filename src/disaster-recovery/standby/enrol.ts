import { isDeepStrictEqual } from "node:util";
import { readManifest } from "../backup/format/manifest.ts";
import { Store } from "../backup/save/store.ts";
import { selectorOf, type TopicSelection } from "../backup/selection.ts";
import type { Host } from "../../host/host.ts";
import { standbyMarkOf } from "../../kafka/marks/standby.ts";
import { flatName } from "../../kafka/protocol/topic-name.ts";
import { producerIdsToSkip, skipProducerIds } from "../../kafka/znodes/generation.ts";
import { createStandbyRecord, removeStandbyRecord, type StandbyRecord } from "../../kafka/znodes/standby.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import { someOf } from "../../lib/text/wording.ts";
import { findObstacle } from "../writer/epochs.ts";
import { readAcls } from "./apply/access.ts";
import { followedTopics, surveyTopics } from "./apply/survey.ts";
import { operatorsIn } from "./plan/access.ts";
import { clusterIdOf, recordsOf, standbyError, type Source, type Standby } from "./site.ts";

/** Makes a cluster the standby of another, or of some of its topics. */

export interface Enrolling {
  readonly host: Host;
  readonly directory: string;
  readonly topics?: TopicSelection;
  readonly maxLagMs: number;
}

interface Enrolment {
  readonly record: StandbyRecord;
  /** The records whose place it takes. */
  readonly replaced: readonly StandbyRecord[];
}

/** Brokers read all records for their metrics, so the oldest finished ones are forgotten. */
const FINISHED_MAX = 32;

/** The record of this directory. A cluster that has taken over as a whole also counts for any other that names no topics. */
export async function findEnrolled(
  { host, directory, topics }: Enrolling,
  standby: Standby,
): Promise<StandbyRecord | undefined> {
  const records = await recordsOf(standby);
  const ofWhole = records.find((one) => one.topics === undefined && one.state !== "following");
  if (topics === undefined && ofWhole !== undefined) return ofWhole;
  const manifest = await readManifest(host.disk, directory);
  return records.find(({ id }) => id === manifest?.id);
}

/** Throws ERR_STANDBY if a cluster cannot begin to follow, as when the two were mixed up. Changes only the directory. */
export async function prepareEnrolment(options: Enrolling, source: Source, standby: Standby): Promise<Enrolment> {
  const { host, directory, topics, maxLagMs } = options;
  const sourceId = await clusterIdOf(source);
  if (sourceId === (await clusterIdOf(standby)))
    throw standbyError(`the source and the standby are both cluster ${sourceId}. Check their addresses`);
  await requireSupport(standby);
  const listed = await source.admin.cluster.topics({ internal: false });
  const names = listed.map(({ name }) => name).filter(selectorOf(topics));
  const unknown = topics?.filter((text) => !names.some(selectorOf([text]))) ?? [];
  if (unknown.length > 0)
    throw standbyError(`--topic ${someOf(unknown)} matches no topic of the source. Nothing was changed`);
  const records = await recordsOf(standby);
  const rivals = records.filter((other) => other.state !== "taken-over" && overlaps(other, topics, names));
  for (const rival of rivals) await requireReplaceable(options, standby, rival);
  await (topics === undefined ? requireNoRecords(standby, names) : requireFreeNames(standby, names));
  const finishedMoves = records.filter((one) => one.state === "taken-over" && one.topics !== undefined);
  const record: StandbyRecord = {
    id: await prepareDirectory(options, sourceId),
    directory,
    topics,
    state: "following",
    source: sourceId,
    hasCut: false,
    maxLagMs,
    reportedMs: host.clock.wallMs(),
    cutMs: undefined,
    doubt: undefined,
    progress: undefined,
    problems: [],
    notices: [],
    differences: [],
    // The cluster may have got ACLs of a source since the first follower began.
    operators: rivals[0]?.operators ?? operatorsIn((await readAcls(standby)) ?? []),
    takeOver: undefined,
  };
  const forgotten = finishedMoves.toSorted((a, b) => b.reportedMs - a.reportedMs).slice(FINISHED_MAX);
  return { record, replaced: [...rivals, ...forgotten].filter(({ id }) => id !== record.id) };
}

export async function enrol({ admin, zookeeper }: Standby, { record, replaced }: Enrolment): Promise<void> {
  // A producer of the source keeps its ID when it moves here. Sharing it would make its writes look like duplicates.
  await zookeeper.run(skipProducerIds(0, producerIdsToSkip(admin.client.host.random)));
  for (const { id } of replaced) await zookeeper.run(removeStandbyRecord(id));
  await zookeeper.run(createStandbyRecord(record));
}

/** A follower of a whole cluster also sets its users, ACLs and defaults, so it has no other beside it. */
function overlaps(other: StandbyRecord, topics: TopicSelection, names: readonly string[]): boolean {
  return topics === undefined || other.topics === undefined || names.some(selectorOf(other.topics));
}

/** A follower without topics gives way to one that repeats it, or once it is gone. */
async function requireReplaceable(
  { host, directory, topics }: Enrolling,
  standby: Standby,
  rival: StandbyRecord,
): Promise<void> {
  requireFollowing(rival);
  const isRepeated = isDeepStrictEqual(rival.topics, topics);
  const isGone = rival.directory === directory || host.clock.wallMs() > rival.reportedMs + rival.maxLagMs;
  if ((isRepeated || isGone) && (await followedTopics(standby, rival)).length === 0) return;
  const what = rival.topics === undefined ? "the whole of" : `--topic ${someOf(rival.topics)} of`;
  const copied = rival.topics === undefined ? "topics and the copied users, ACLs and quotas" : "topics";
  throw standbyError(
    `this cluster follows ${what} cluster ${rival.source} through another directory` +
      `${rival.directory === undefined ? "" : `, ${rival.directory}`}. Nothing was changed. ` +
      (isRepeated
        ? `Name that one. If it is lost, delete the followed ${copied} on the standby, and they are copied again`
        : "Two followers need different topics, which both name with --topic"),
  );
}

/** Even an empty topic may belong to an application of a cluster that is in use. */
async function requireFreeNames(standby: Standby, names: readonly string[]): Promise<void> {
  const wanted = new Set(names.map(flatName));
  const taken = [...(await surveyTopics(standby)).keys()].filter((name) => wanted.has(flatName(name)));
  if (taken.length > 0)
    throw standbyError(
      `this cluster already uses the names ${someOf(taken)}. Nothing was changed. ` +
        "Leave those topics out of --topic, or delete them here if nobody needs them",
    );
}

async function requireNoRecords(standby: Standby, names: readonly string[]): Promise<void> {
  const topics = await surveyTopics(standby, names);
  const taken = [...topics]
    .filter(([, found]) => found.isEmpty === false || standbyMarkOf(found) !== undefined)
    .map(([name]) => name);
  if (taken.length > 0)
    throw standbyError(
      `the cluster that is to become the standby already has records in ${someOf(taken)}. Nothing was changed. ` +
        "Check that --from names the source. Then delete these topics on the standby, or name others with --topic",
    );
}

/** Returns the backup's ID. Refuses a directory with other contents. Only one with a manifest may hold the journal's files. */
async function prepareDirectory(options: Enrolling, sourceId: string): Promise<string> {
  const { host, directory, topics } = options;
  const store = await Store.open(host, directory, sourceId, {});
  try {
    const { manifest } = store;
    const isUnused = manifest.versions.length + manifest.topics.length === 0 && manifest.selection === undefined;
    if (isUnused) manifest.selection = topics && [...topics];
    requireSelection(options, manifest.selection);
    await store.checkpoint();
    return manifest.id;
  } finally {
    await store.close();
  }
}

async function requireSupport({ admin }: Standby): Promise<void> {
  const obstacle = await findObstacle(admin);
  if (obstacle !== undefined)
    throw standbyError(
      `a standby needs this release of Odradek on all its brokers, and a super user's login, but ${obstacle}. ` +
        "Nothing was changed. Also check which cluster --from names",
    );
}

/** A topic that left the selection would look deleted. */
export function requireSelection({ directory, topics }: Enrolling, stored: TopicSelection): void {
  if (isDeepStrictEqual(topics, stored)) return;
  const options = stored?.map((text) => `--topic ${shellWord(text)}`).join(" ") ?? "all topics";
  throw standbyError(`${directory} is for ${options}. Name the same topics, or use a new directory for others`);
}

export function requireFollowing({ state, source }: StandbyRecord): void {
  if (state === "taking-over")
    throw standbyError(
      "this cluster no longer follows, because a take-over has begun. If that has stopped, run it again",
    );
  if (state === "taken-over")
    throw standbyError(
      `this cluster has taken over from cluster ${source}, and no longer follows. Nothing was changed`,
    );
}
