import { closedMark, hasRestoreMark, isClosedByRestore, unfinishedBy } from "../../../kafka/marks/marks.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { must } from "../../../lib/assert.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { withKeys } from "../../rules/merge.ts";
import type { GroupPosition } from "../select/selected-records.ts";
import { positionsOf, type SelectedTopic } from "../select/selection.ts";
import type { CopyAction, PlacedOffset, Planning, TopicAction } from "./actions.ts";
import { keptConfigs, noteConfigs } from "./config-warnings.ts";
import { acceptedConfigs, addedCount, changesBetween, configsAction, ownConfigs, replicasOf } from "./configs.ts";
import { groupOffsetIn, layoutOf } from "./layout.ts";
import type { FoundTopic, TargetSurvey } from "./survey.ts";

/** The rules for a topic that gets its original offsets. It has its own configs from the start, and is closed until the end. */

/** A topic that an earlier run has begun to renumber is finished that way. */
export function withWriter({ topics }: TargetSurvey, topic: SelectedTopic): SelectedTopic {
  const found = topics.get(topic.name);
  if (topic.way !== "keep-offsets" || found === undefined || isClosedByRestore(found.overrides)) return topic;
  const hasOtherRecords = found.used.length > 0 && found.holdsSelection !== true;
  return hasOtherRecords || hasRestoreMark(found.overrides) ? { ...topic, way: "renumber" } : topic;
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

/** Returns its groups' offsets. */
export function planCopy(planning: Planning, topic: SelectedTopic): PlacedOffset[] {
  const { survey, plan, options } = planning;
  const found = survey.topics.get(topic.name);
  const isFinished = found !== undefined && found.used.length > 0 && !isClosedByRestore(found.overrides);
  const partitions = layoutOf(topic);
  plan.topics.push(isFinished ? planFinished(planning, topic, found) : planClosed(planning, topic, found));
  for (const [partition, selected] of isFinished ? [] : topic.partitions.entries()) {
    const reached = found?.used.find((one) => one.partition === partition)?.end ?? 0;
    // It is too high if an interrupted run has stopped before a gap.
    const records = Math.min(selected.records, Math.max(0, must(partitions[partition], "its layout").end - reached));
    plan.forecast.counts.records += records;
    plan.forecast.counts.bytes += selected.estimateBytes(records);
  }
  return placeOffsets(topic, positionsOf(topic.copy, options), isFinished);
}

/** `isOpen`: whether applications may have used the restored topic already. */
export function placeOffsets(topic: SelectedTopic, stored: readonly GroupPosition[], isOpen: boolean): PlacedOffset[] {
  const layouts = layoutOf(topic);
  const state = { topic: topic.name, foundEnd: isOpen ? Infinity : -1, wasUnfilled: false, overwrites: !isOpen };
  return stored.flatMap((one): PlacedOffset | [] => {
    const layout = layouts[one.partition];
    return layout === undefined ? [] : { ...one, ...state, offset: groupOffsetIn(layout, one.offset) };
  });
}

function planFinished(planning: Planning, topic: SelectedTopic, found: FoundTopic): TopicAction {
  const { plan, options } = planning;
  const layouts = layoutOf(topic);
  if (found.used.some(({ partition, start }) => start > (layouts[partition]?.start ?? 0)))
    plan[options.topics === undefined ? "notices" : "problems"].push(
      `Topic ${topic.name} was restored before, and has deleted records since. To get those, use --as.`,
    );
  const configs = ownConfigs(planning, "renumber", found.overrides, {});
  pushAll(plan.notices, keptConfigs({ ...found, topic, replicas: found.replicationFactor }, options));
  return configsAction(topic, found, configs, []);
}

function planClosed(planning: Planning, topic: SelectedTopic, found: FoundTopic | undefined): CopyAction {
  const { survey } = planning;
  const origin = found === undefined ? "created" : (unfinishedBy(topic.restoreId, found.overrides) ?? "existing");
  const present = found && withKeys(found.overrides, (key) => key !== STANDBY_CONFIG);
  const configs = ownConfigs(
    planning,
    topic.way,
    origin === "created" ? undefined : present,
    acceptedConfigs(planning, topic),
  );
  const [mark, replicas] = [markOf(topic, origin), replicasOf(survey, topic)];
  noteConfigs(planning, origin, { topic, replicas, overrides: configs, effective: { ...survey.defaults, ...configs } });
  const action = creationOf({ topic, configs, mark }, replicas);
  if (found === undefined) return action;
  const changes = changesBetween(found.overrides, { ...configs, [STANDBY_CONFIG]: mark });
  const onlyIf = { topicId: found.id, mark: found.overrides[STANDBY_CONFIG] ?? "" };
  return { ...action, setUp: { kind: "alter", changes, onlyIf, partitions: addedCount(found, topic) } };
}

/** For a topic that is missing. */
export function creationOf(action: Pick<CopyAction, "topic" | "configs" | "mark">, replicas: number): CopyAction {
  const partitions = layoutOf(action.topic);
  const configs = { ...action.configs, [STANDBY_CONFIG]: action.mark };
  const setUp = { kind: "create", partitions: partitions.length, replicas, configs } as const;
  return { ...action, kind: "copy", partitions, setUp };
}
