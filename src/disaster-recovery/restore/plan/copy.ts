import { withKeys } from "../../rules/merge.ts";
import type { Configs } from "../../backup/topic-configs.ts";
import { closedMark, hasRestoreMark, isClosedByRestore, unfinishedBy } from "../../../kafka/marks/marks.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { must } from "../../../lib/assert.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { storedOffset, type SelectedTopic } from "../select/selection.ts";
import { configWarnings, keptConfigs } from "./config-warnings.ts";
import { acceptedConfigs, changesBetween, ownConfigs, replicasOf } from "./configs.ts";
import type { PlacedOffset } from "./groups.ts";
import { groupOffsetIn, layoutOf } from "./layout.ts";
import type { Planning } from "./actions.ts";
import type { FoundTopic, TargetSurvey } from "./survey.ts";

/** The rules for a topic that gets its original offsets. It has its own configs from the start, and is closed until the end. */

/** A topic that the client's writer has begun is also finished by it. */
export function withItsWay({ topics }: TargetSurvey, topic: SelectedTopic): SelectedTopic {
  const found = topics.get(topic.name);
  if (topic.way !== "keep-offsets" || found === undefined || isClosedByRestore(found.overrides)) return topic;
  const hasOtherRecords = found.used.length > 0 && found.holdsSelection !== true;
  return hasOtherRecords || hasRestoreMark(found.overrides) ? { ...topic, way: "restore" } : topic;
}

/** Records from different snapshots must not be mixed, because one may lack the tombstone for a value of the other. */
function markOf({ restoreId, copy, partitions }: SelectedTopic, origin: "created" | "existing"): string {
  const sources = partitions.map(({ skipsDeleted }, index) => [
    skipsDeleted,
    copy.partitions[index]?.compactedEnd?.offset,
  ]);
  return closedMark(restoreId, origin, JSON.stringify(sources));
}

/** Why this run cannot go on in a topic that has `odradek.standby`. */
export function closedConflictOf(topic: SelectedTopic, found: FoundTopic): string | undefined {
  const { name, restoreId, way } = topic;
  const origin = unfinishedBy(restoreId, found.overrides);
  if (origin === undefined || !isClosedByRestore(found.overrides))
    return `${name} is closed by a standby or by another restore`;
  if (way !== "keep-offsets") return `${name} was begun with its original offsets, which this run cannot write`;
  const goesOn = found.overrides[STANDBY_CONFIG] === markOf(topic, origin) && found.holdsSelection === true;
  return goesOn
    ? undefined
    : `${name} is half restored, with other options or before the backup changed. Nobody else has written to it`;
}

/** Returns the configs that the topic has in the end, and its groups' offsets. */
export function planCopy(planning: Planning, topic: SelectedTopic): { configs: Configs; offsets: PlacedOffset[] } {
  const { survey, plan, options } = planning;
  const { name, copy } = topic;
  const found = survey.topics.get(name);
  const isFinished = found !== undefined && found.used.length > 0 && !isClosedByRestore(found.overrides);
  const partitions = layoutOf(planning, topic);
  const configs = isFinished ? planFinished(planning, topic, found) : planClosed(planning, topic, found);
  for (const [partition, selected] of isFinished ? [] : topic.partitions.entries()) {
    const reached = found?.used.find((one) => one.partition === partition)?.end ?? 0;
    // It is too high if an interrupted run has stopped before a gap.
    const records = Math.min(selected.records, Math.max(0, must(partitions[partition], "its layout").end - reached));
    plan.forecast.counts.records += records;
    plan.forecast.counts.bytes += selected.estimateBytes(records);
  }
  const stored = [
    ...copy.groups.map((group) => storedOffset(group, options)),
    ...(copy.zookeeperGroups ?? []).map((group) => ({ ...group, metadata: "", inZooKeeper: true as const })),
  ];
  const offsets = stored.flatMap((one): PlacedOffset | [] => {
    const layout = partitions[one.partition];
    if (layout === undefined) return [];
    const offset = groupOffsetIn(layout, one.offset);
    const foundEnd = isFinished ? Infinity : -1;
    return { ...one, topic: name, offset, foundEnd, wasUnfilled: false, overwrites: !isFinished };
  });
  return { configs, offsets };
}

function planFinished(planning: Planning, topic: SelectedTopic, found: FoundTopic): Configs {
  const { plan, options } = planning;
  const layouts = layoutOf(planning, topic);
  if (found.used.some(({ partition, start }) => start > (layouts[partition]?.start ?? 0)))
    plan.notices.push(
      `Topic ${topic.name} was restored before, and has deleted records since. To get those, use --as.`,
    );
  const own = ownConfigs(planning, "restore", found.overrides, {});
  const changes = changesBetween(found.overrides, own);
  if (changes.length > 0) plan.steps.push({ kind: "prepare-topic", topic: topic.name, changes });
  pushAll(plan.notices, keptConfigs({ ...found, topic, replicas: found.replicationFactor }, options));
  return own;
}

function planClosed(planning: Planning, topic: SelectedTopic, found: FoundTopic | undefined): Configs {
  const { survey, plan } = planning;
  const { name, partitions, restoreId } = topic;
  const origin = found === undefined ? "created" : (unfinishedBy(restoreId, found.overrides) ?? "existing");
  const present = found && withKeys(found.overrides, (key) => key !== STANDBY_CONFIG);
  const own = ownConfigs(
    planning,
    topic.way,
    origin === "created" ? undefined : present,
    acceptedConfigs(planning, topic),
  );
  const [mark, replicas] = [markOf(topic, origin), replicasOf(survey, topic)];
  const configs = { ...own, [STANDBY_CONFIG]: mark };
  if (found === undefined)
    plan.steps.push({ kind: "create-topic", topic: name, partitions: partitions.length, replicas, configs });
  else {
    const changes = changesBetween(found.overrides, configs);
    if (changes.length > 0) plan.steps.push({ kind: "prepare-topic", topic: name, changes });
    if (found.partitions < partitions.length)
      plan.steps.push({ kind: "add-partitions", topic: name, partitions: partitions.length });
  }
  plan.steps.push({ kind: "copy-topic", topic, mark, replicas, partitions: layoutOf(planning, topic) });
  const outcome = {
    topic,
    replicas,
    overrides: own,
    effective: { ...survey.defaults, ...own },
  };
  if (origin === "existing") pushAll(plan.forecast.notices, keptConfigs(outcome, planning.options));
  pushAll(plan.forecast.notices, configWarnings(outcome, survey.wallMs, "before"));
  return own;
}
