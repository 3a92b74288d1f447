import { isClosedByTakeOver, isSetByTakeOver } from "../../../kafka/marks/closed.ts";
import { hasRestoreMark } from "../../../kafka/marks/marks.ts";
import { reservationOf } from "../../../kafka/marks/replacement.ts";
import { CLOSING_CONFIG } from "../../../kafka/marks/standby.ts";
import { ZERO_UUID } from "../../../codec/model.ts";
import { decidesKeptRecords } from "../../../kafka/config/topic-config.ts";
import { ErrorCode, errorName } from "../../../kafka/protocol/error-codes.ts";
import { must } from "../../../lib/assert.ts";
import { someOf } from "../../../lib/text/wording.ts";
import type { TopicSettings } from "../cluster-reads.ts";
import type { Manifest, TopicCopy } from "../format/manifest.ts";
import { doubtsLogStart, passOnHolds, updateHolds } from "../prune/holds.ts";
import { effectiveConfigs, wasDescribed, type Configs } from "../topic-configs.ts";
import type { Transfer } from "../transfer.ts";
import { readApart } from "./attempts.ts";
import { findBeingRestored } from "./being-restored.ts";
import type { TopicConfigs } from "./configs.ts";
import { compareCopies, comparisonTime, isSameTopic, sourceOf, type Evidence } from "./continuity.ts";
import { skipDeleted, type Work } from "./copy-partition.ts";
import type { Cut, CutTopic } from "./cut.ts";
import { keepsStarts } from "./restored-starts.ts";
import type { Topology } from "./topology.ts";

/** Brings the manifest's topics up to date with the cluster's, and finds what there is to copy. */

export interface SurveyedTopics {
  readonly copies: readonly TopicCopy[];
  readonly work: readonly Work[];
  /** Whether `copies` has every topic that the run is to copy. */
  readonly isComplete: boolean;
}

const DELETE_RETENTION_MS_DEFAULT = 86_400_000;

export async function surveyTopics(
  transfer: Transfer,
  manifest: Manifest,
  cut: Cut,
  configs: TopicConfigs,
): Promise<SurveyedTopics> {
  const { problems, options } = transfer;
  const { startedMs } = manifest;
  const problemsBefore = problems.length;
  const latest = new Map(manifest.topics.map((copy) => [copy.name, copy]));
  const beingRestored = await findBeingRestored(transfer, manifest, cut.topics, configs);
  for (const { name } of beingRestored) noticeBeingRestored(transfer, name);
  const topics = cut.topics.filter((topic) => !beingRestored.has(topic));
  const isAbandonedCopy = ({ number }: TopicCopy): boolean => options.abandonedCopies?.has(number) === true;
  const continued = new Map([...latest].filter(([, copy]) => !isAbandonedCopy(copy)));
  const allEvidence = await compareCopies(transfer, { ...cut, topics }, continued);
  if (options.topics === undefined) await retireDeleted(transfer, manifest, cut.topology);
  const copies: TopicCopy[] = [];
  const work: Work[] = [];
  for (const topic of topics) {
    const { name, bounds } = topic;
    const earlier = latest.get(name);
    const evidence = must(allEvidence.get(name), "the topic's evidence");
    const isAbandoned = earlier !== undefined && isAbandonedCopy(earlier);
    const isSame =
      earlier !== undefined &&
      !isAbandoned &&
      isSameTopic(earlier, topic, evidence) &&
      (options.feedsStandby !== true || keepsStarts(earlier, topic));
    if (isSame === undefined || bounds.length === 0) {
      const reason = evidence.find((one) => typeof one === "object")?.message ?? "LEADER_NOT_AVAILABLE";
      problems.push(`Topic ${name} was not copied: ${reason}.`);
      continue;
    }
    const wasReplaced = evidence.includes("replaced");
    for (const [index, partition] of earlier?.partitions.entries() ?? [])
      if (evidence[index] === "different" && !wasReplaced) partition.wasTruncated = true;
    if (isAbandoned) earlier.retiredMs ??= startedMs;
    const copy = isSame ? must(earlier, "the copy") : beginCopy(manifest, topic, isAbandoned ? undefined : earlier);
    if (!isSame && !isAbandoned && earlier !== undefined && earlier.prunedMs === undefined)
      transfer.notice(newCopyLine(name, options.directory, wasReplaced));
    copies.push(copy);
    // A partition that was created since an earlier run began at 0, and may have lost records already.
    const isRecent = isSame || (earlier === undefined && latest.size > 0 && options.topics === undefined);
    for (const [index, { start }] of bounds.entries())
      copy.partitions[index] ??= { next: isRecent ? 0 : Math.max(0, start), complete: false, files: [] };
    const doubtedStart = doubtsLogStart(copy);
    const tombstonesMs = updateConfigs(transfer, copy, topic, configs);
    const topicId = cut.topology.hasTopicIds ? topic.id : undefined;
    for (const one of findWork(transfer, copy, topic, isSame ? evidence : [], startedMs - tombstonesMs))
      work.push({ ...one, topicId });
    updateHolds(copy, doubtedStart);
    copy.seenMs = startedMs;
    copy.retiredMs = undefined;
    if (topic.id !== ZERO_UUID) copy.topicId = topic.id;
  }
  return { copies, work, isComplete: problems.length === problemsBefore };
}

function noticeBeingRestored(transfer: Transfer, topic: string): void {
  transfer.notice(`Topic ${topic} is left out until its restore has finished. The backup already has its records.`);
}

function newCopyLine(topic: string, directory: string, wasReplaced: boolean): string {
  const result = "since the last run, so it is copied again. The earlier copy is kept.";
  if (wasReplaced) return `A restore has replaced topic ${topic} ${result}`;
  const advice = `If partitions were lost, refill them with odradek restore ${directory} --topic ${topic}`;
  return `Topic ${topic} was recreated or truncated ${result} ${advice}`;
}

/** A topic is deleted if no broker lists it, and the controller says so when it is asked by name. */
async function retireDeleted(transfer: Transfer, manifest: Manifest, { topics, silent }: Topology): Promise<void> {
  const absent = manifest.topics.filter(({ name, retiredMs }) => retiredMs === undefined && !topics.has(name));
  if (absent.length === 0) return;
  const names = absent.map(({ name }) => name);
  const keep = (which: string, reason: string): void =>
    void transfer.problems.push(`Topic ${which} was not copied. It is not listed, but may still exist: ${reason}.`);
  if (silent.length > 0) return keep(someOf(names), `broker ${someOf(silent)} does not respond`);
  const asked = [...names, ...names.map(reservationOf)];
  const response = await readApart(transfer, ({ client }) =>
    client.retry({ again: () => false }, () => client.metadata(asked, { from: "controller" })),
  );
  if (response instanceof Error) return keep(someOf(names), response.message);
  const codes = new Map(response.topics.map(({ name, errorCode }) => [name, errorCode]));
  for (const copy of absent) {
    const code = codes.get(copy.name) ?? ErrorCode.UNKNOWN_SERVER_ERROR;
    if (codes.get(reservationOf(copy.name)) === ErrorCode.NONE) noticeBeingRestored(transfer, copy.name);
    else if (code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) {
      copy.retiredMs = manifest.startedMs;
      transfer.notice(`Topic ${copy.name} is no longer in the cluster. The backup keeps its records.`);
    } else keep(copy.name, `the controller returned ${code === ErrorCode.NONE ? "it" : errorName(code)}`);
  }
}

function beginCopy(manifest: Manifest, topic: CutTopic, earlier: TopicCopy | undefined): TopicCopy {
  const copy = newCopy(manifest.topics.length + 1, topic.name);
  manifest.topics.push(copy);
  if (earlier === undefined) return copy;
  // For a run that cannot read the configs.
  if (earlier.topicId === topic.id) {
    copy.configs = earlier.configs;
    copy.inherited = earlier.inherited;
  }
  passOnHolds(earlier, copy, topic.id);
  earlier.retiredMs ??= manifest.startedMs;
  return copy;
}

/** Returns how long the topic keeps a tombstone. */
function updateConfigs(
  transfer: Transfer,
  copy: TopicCopy,
  { name, partitions }: CutTopic,
  { settings, moving }: TopicConfigs,
): number {
  const stored = effectiveConfigs(copy);
  const described = settings.get(name);
  const hasMoved = described !== undefined && isClosedByTakeOver(described.overrides);
  const found = hasMoved ? beforeClosing(described, copy) : described;
  if (hasMoved && !(CLOSING_CONFIG in stored))
    transfer.warn(
      `A take-over has closed topic ${name}, so its ${CLOSING_CONFIG} is unknown. Set it on each copy that needs more than the default.`,
    );
  // The temporary configs of an unfinished refill must not replace the topic's own.
  const keepsStored = hasRestoreMark(found?.overrides ?? {}) && wasDescribed(copy);
  const { overrides, effective } =
    found === undefined || keepsStored ? { overrides: copy.configs, effective: stored } : found;
  copy.replicationFactor = moving.get(name) ?? must(partitions[0], "the first partition").replicas.length;
  const inherited = Object.entries(effective).filter(([key]) => decidesKeptRecords(key) && !(key in overrides));
  copy.configs = overrides;
  copy.inherited = Object.fromEntries(inherited);
  const isCompacted = [stored, effective].some((configs) => configs["cleanup.policy"]?.includes("compact") === true);
  if (isCompacted) copy.wasCompacted = true;
  return isCompacted ? Number(effective["delete.retention.ms"] ?? DELETE_RETENTION_MS_DEFAULT) : Infinity;
}

/** The configs with which a take-over has closed a topic are not the topic's own, so the copy keeps those that it has. */
function beforeClosing(found: TopicSettings, copy: TopicCopy): TopicSettings {
  const withEarlier = (configs: Configs, earlier: Configs): Configs =>
    Object.fromEntries([
      ...Object.entries(configs).filter(([key]) => !isSetByTakeOver(found.overrides, key)),
      ...Object.entries(earlier).filter(([key]) => isSetByTakeOver(found.overrides, key)),
    ]);
  return {
    ...found,
    overrides: withEarlier(found.overrides, copy.configs),
    effective: withEarlier(found.effective, effectiveConfigs(copy)),
  };
}

/** Marks each partition as complete or not. Tombstones from before `tombstonesSinceMs` may be gone. */
function findWork(
  transfer: Transfer,
  topicCopy: TopicCopy,
  topic: CutTopic,
  evidence: readonly Evidence[],
  tombstonesSinceMs: number,
): Work[] {
  return topicCopy.partitions.flatMap((copy, index) => {
    const source = sourceOf(transfer, topicCopy, topic, index);
    const { code = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, start = 0, end = 0 } = topic.bounds[index] ?? {};
    const found = evidence[index];
    copy.reason = typeof found === "object" ? found.message : code === ErrorCode.NONE ? undefined : errorName(code);
    if (copy.reason === undefined) skipDeleted(transfer, source, start);
    if (found !== "idle") {
      const { leaderEpoch = -1 } = source;
      const isComparable = copy.reason === undefined && leaderEpoch >= 0;
      copy.compared = isComparable ? { leaderEpoch, atMs: comparisonTime(transfer.host.clock.wallMs()) } : undefined;
    }
    const completedMs = copy.completedMs ?? topicCopy.seenMs;
    copy.complete = copy.reason === undefined && copy.next >= end;
    copy.completedMs = copy.complete || copy.last === undefined ? undefined : completedMs;
    if (copy.complete || copy.reason !== undefined) return [];
    return { ...source, end, mayMissTombstones: copy.last !== undefined && completedMs < tombstonesSinceMs };
  });
}

function newCopy(number: number, name: string): TopicCopy {
  return {
    number,
    name,
    topicId: null,
    seenMs: 0,
    replicationFactor: 1,
    configs: {},
    inherited: {},
    partitions: [],
    groups: [],
  };
}
