import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { maxOf, pushAll, sumOf } from "../../../lib/collections/lists.ts";
import type { PartitionCopy } from "../../backup/format/manifest.ts";
import {
  effectiveConfigs,
  hasCompaction,
  hasDeletion,
  restorableConfigs,
  type Configs,
} from "../../backup/topic-configs.ts";
import { mayDeleteMore } from "../../rules/defaults.ts";
import { withKeys } from "../../rules/merge.ts";
import { ofSameType, positionKey } from "../select/past-runs.ts";
import { SelectedRecords, type GroupPosition } from "../select/selected-records.ts";
import { positionsOf, type SelectedTopic } from "../select/selection.ts";
import type { Planning, ReplaceAction } from "./actions.ts";
import { configWarnings, exceededLimits } from "./config-warnings.ts";
import { changesBetween, NO_LIMITS } from "./configs.ts";
import { RETENTION_LIMITS } from "./mistakes.ts";
import type { Replacement } from "./replacement.ts";
import type { Application } from "./streams.ts";
import type { FoundReplacement, PresentTopic, TargetSurvey } from "./survey.ts";

/** Decides what a replacement changes beside the topic's records, which is as little as it can. */

const POLICY = "cleanup.policy";
const EMPTY_PARTITION: PartitionCopy = { next: 0, complete: true, files: [], sourceStart: 0 };

export function planReplacements(planning: Planning, applications: readonly Application[]): void {
  const { plan, survey, options } = planning;
  const isRewound = (name: string): boolean =>
    survey.replacements.some(({ replacement }) => replacement.topic === name && replacement.kind === "rewound");
  const rewoundApplications = new Set(
    applications.filter(({ internal }) => internal.some(isRewound)).map(({ group }) => group),
  );
  for (const found of survey.replacements) {
    const { topic, present, stage } = found;
    const replicas = replicasAfter(found, survey.replicasMax);
    const configs = { ...configsAfter(found, survey, replicas), ...(options.keepRecords === true && NO_LIMITS) };
    const action: ReplaceAction = { ...found, kind: "replace", configs, replicas, rewoundApplications };
    plan.topics.push(action);
    if (stage === "opened") continue;
    const effective = { ...effectiveConfigs(topic.copy), ...survey.defaults, ...configs };
    pushAll(plan.notices, configWarnings({ topic, replicas, overrides: configs, effective }, survey.wallMs));
    const { counts } = plan.forecast;
    counts.records += sumOf(topic.partitions, ({ records }) => records) + newerRecordsOf(found);
    counts.bytes += sumOf(topic.partitions, ({ bytes }) => bytes);
    const coordinated = mergedPositions(action, present).filter(({ inZooKeeper }) => inZooKeeper !== true);
    counts.groups += new Set(coordinated.map(({ group }) => group)).size;
  }
}

/** How many of the topic's own records follow the backup's. For a recreated topic, markers count too. */
export function newerRecordsOf({ replacement, present, uncopied }: FoundReplacement): number {
  if (replacement.kind === "recreated")
    return sumOf(present.partitions, ({ sourceStart = 0, next }) => next - sourceStart);
  return sumOf(uncopied.partitions, (selected) => selected?.records ?? 0);
}

/** A topic keeps the partitions that have been added since its backup. Another topic's records need that topic's partitions. */
export function withPresentPartitions(
  replacement: Replacement,
  topic: SelectedTopic,
  present: PresentTopic,
): SelectedTopic {
  const { copy, partitions } = topic;
  const isSameTopic = replacement.continuesCopy || replacement.kind === "emptied";
  const added = isSameTopic ? present.partitions.slice(copy.partitions.length) : [];
  return {
    ...topic,
    partitions: [...partitions, ...added.map(() => new SelectedRecords([]))],
    copy: { ...copy, partitions: [...copy.partitions, ...added.map(() => EMPTY_PARTITION)] },
  };
}

/** A producer may have created the present topic, with fewer replicas than the deleted one had. */
export function replicasAfter({ replacement, topic, present }: FoundReplacement, replicasMax: number): number {
  const ofDeleted = replacement.kind === "recreated" ? Math.min(topic.copy.replicationFactor, replicasMax) : 0;
  return Math.max(ofDeleted, present.replicationFactor);
}

/** The topic's own configs, except for limits that would delete restored records which the backup's configs keep. */
function configsAfter(
  { replacement, topic, present }: FoundReplacement,
  survey: TargetSurvey,
  replicas: number,
): Configs {
  const own = restorableConfigs(present, replicas);
  const isRecreated = replacement.kind === "recreated";
  const configs: Record<string, string> = { ...(isRecreated && restorableConfigs(topic.copy, replicas)), ...own };
  const [before, usual] = [{ ...present.inherited, ...configs }, effectiveConfigs(topic.copy)];
  const set = (key: string, value: string): void => {
    if (key in topic.copy.configs || value !== survey.defaults[key]) configs[key] = value;
    else Reflect.deleteProperty(configs, key);
  };
  const endsCompaction = hasCompaction(before) && usual[POLICY] !== undefined && !hasCompaction(usual);
  const policy = (endsCompaction ? usual : before)[POLICY] ?? "delete";
  if (endsCompaction) set(POLICY, policy);

  const sizes = topic.partitions.map(({ oldestMs, bytes }, index) => ({
    oldestMs,
    bytes: bytes + (present.partitions[index]?.bytes ?? 0),
  }));
  const exceeded = exceededLimits(sizes, { ...before, [POLICY]: policy }, survey.wallMs);
  for (const key of RETENTION_LIMITS) {
    const wasNotChosen = isRecreated && !(key in own) && hasDeletion(before);
    // A topic without deletion has had no limit.
    const limit = hasDeletion(before) && hasDeletion(usual) ? (usual[key] ?? "-1") : "-1";
    if ((exceeded.includes(key) || wasNotChosen) && mayDeleteMore(key, before[key] ?? "-1", limit)) set(key, limit);
  }
  return configs;
}

/** Whether somebody has changed the topic between the survey and its save. The new topic would lose that change. */
export function hasChanged(present: PresentTopic, saved: PresentTopic): boolean {
  const [before, after] = [present, saved].map((topic) => withKeys(topic.configs, (key) => key !== STANDBY_CONFIG));
  return present.partitions.length !== saved.partitions.length || changesBetween(before ?? {}, after ?? {}).length > 0;
}

/** The offsets that the groups get. The deletion takes all offsets along, so those that stay are among them. */
export function mergedPositions(action: ReplaceAction, present: PresentTopic): GroupPosition[] {
  const { replacement, present: surveyed, rewoundApplications } = action;
  const { kind, continuesCopy, hasHoles } = replacement;
  const { copy } = action.topic;
  const groups = ofSameType(copy.groups, present.groups);
  const [stored, found] = [positionsOf({ ...copy, groups }), positionsOf(present)];
  const known = new Map(stored.map((one) => [positionKey(one), one]));
  const storedOrStart = (one: GroupPosition): GroupPosition =>
    known.getOrInsert(positionKey(one), {
      ...one,
      offset: copy.partitions[one.partition]?.sourceStart ?? 0,
      metadata: "",
    });
  if (!continuesCopy) {
    // The present offsets mean other records. A recreated topic's newer records may go to any partition.
    const all = kind === "recreated" ? [...stored, ...found] : found;
    for (const one of new Map(all.map((position) => [positionKey({ ...position, partition: 0 }), position])).values())
      for (const partition of copy.partitions.keys()) storedOrStart({ ...one, partition });
    return [...known.values()];
  }
  return found.map((one) => {
    const earlier = storedOrStart(one);
    const { sourceStart = 0, next = 0 } = copy.partitions[one.partition] ?? {};
    // A broker that is killed before the save may forget a log's start.
    const starts = [surveyed, present].map(({ partitions }) => partitions[one.partition]?.sourceStart ?? 0);
    // The topic has all of the backup's records from here on.
    const lostEnd = maxOf([...starts, hasHoles === true ? next : 0]);
    const mayHaveMissed = Math.max(earlier.offset, sourceStart) < lostEnd || rewoundApplications.has(one.group);
    return mayHaveMissed && earlier.offset < one.offset ? earlier : one;
  });
}
