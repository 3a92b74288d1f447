import {
  encodeMark,
  hasRestoreMark,
  markInProducerId,
  unfinishedBy,
  type Numbering,
} from "../../../kafka/marks/marks.ts";
import { standbyMarkOf } from "../../../kafka/marks/standby.ts";
import { assert, must } from "../../../lib/assert.ts";
import { counted } from "../../../lib/text/wording.ts";
import { endPositionOf } from "../../backup/copies.ts";
import type { SelectedTopic } from "../select/selection.ts";
import { targetOf } from "../select/target-partition.ts";
import type { PlacedOffset, Planning, RenumberAction } from "./actions.ts";
import { keepsAllRecords } from "./configs.ts";
import { closedConflictOf } from "./copy.ts";
import { conflictWith, offsetOf, placeBehind, placeFirst, type Placement } from "./placement.ts";
import type { TargetSurvey, UsedPartition } from "./survey.ts";
import { planOpenWrite } from "./temporary-configs.ts";

/** Decides whether a topic can be restored whole, and which records a topic that is renumbered still lacks. */

/** A partition that has records goes on from its own files in the backup, unless it may have stopped within a snapshot. */
export function matchEarlierRuns(survey: TargetSurvey, topic: SelectedTopic): SelectedTopic {
  const { withoutSnapshots } = topic;
  if (withoutSnapshots === undefined || topic.way !== "renumber") return topic;
  const stored = [...topic.copy.partitions];
  const partitions = [...topic.partitions];
  for (const used of survey.topics.get(topic.name)?.used ?? []) {
    const [compacted, all] = [partitions[used.partition], withoutSnapshots.partitions[used.partition]];
    if (compacted === undefined || all === undefined) continue;
    const { skipped = 0, skipsDeleted = false } = numberingOf(survey, withoutSnapshots, used) ?? {};
    const beganWithoutSnapshot = !skipsDeleted || skipped === 0 || skipped === all.first;
    const needsSnapshot = skipped === compacted.first || isUnfinished(survey, topic);
    if (needsSnapshot && !beganWithoutSnapshot) continue;
    partitions[used.partition] = all;
    stored[used.partition] = must(withoutSnapshots.copy.partitions[used.partition], "the partition's copy");
  }
  return { ...topic, copy: { ...topic.copy, partitions: stored }, partitions };
}

function isUnfinished({ topics }: TargetSurvey, { name }: SelectedTopic): boolean {
  return hasRestoreMark(topics.get(name)?.overrides ?? {});
}

/** Why the topic is in the way, if it is. */
export function conflictOf(survey: TargetSurvey, topic: SelectedTopic): string | undefined {
  const { name, partitions, restoreId } = topic;
  const found = survey.topics.get(name);
  if (found === undefined || survey.obstacles.has(name)) return survey.obstacles.get(name);
  if (standbyMarkOf({ configs: found.overrides }) !== undefined) return closedConflictOf(topic, found);
  // Its own configs are known only to that restore.
  if (hasRestoreMark(found.overrides) && unfinishedBy(restoreId, found.overrides) === undefined)
    return `${name} has the temporary configs of an unfinished restore of another backup or copy`;
  if (found.partitions > partitions.length)
    return `${name} has ${found.partitions} partitions, and ${partitions.length} in the backup`;
  if (topic.way === "keep-offsets") return undefined;
  const placements = partitions.map(placeFirst);
  for (const used of found.used) {
    const result = place(survey, topic, used);
    if (typeof result === "string") return `${name}-${used.partition} ${result}`;
    placements[used.partition] = result;
  }
  const wasFinished = found.used.length > 0 && !hasRestoreMark(found.overrides);
  return wasFinished && lacksRecords(placements) ? `${name} was restored before, with fewer records` : undefined;
}

function lacksRecords(placements: readonly Placement[]): boolean {
  return placements.some(({ found, end }) => found.end < end);
}

/** Returns the conflict if the restore cannot go on in the partition. */
function place(survey: TargetSurvey, topic: SelectedTopic, used: UsedPartition): Placement | string {
  const selected = must(topic.partitions[used.partition], "the partition's records");
  const earlier = numberingOf(survey, topic, used);
  if (earlier !== undefined) {
    const conflict = conflictWith(selected, earlier, used);
    if (conflict !== undefined) return conflict;
    const lacksSnapshot = isUnfinished(survey, topic) && earlier.skipped > selected.first;
    return lacksSnapshot ? "was begun from a snapshot that this run cannot use" : placeBehind(selected, earlier, used);
  }
  return used.start === used.end
    ? "has had records before"
    : "holds records that are not from this backup, or were restored with other options or from an earlier run of it";
}

/** Undefined unless restores of this copy wrote the partition's records. */
function numberingOf(
  { isSource, topics }: TargetSurvey,
  topic: SelectedTopic,
  used: UsedPartition,
): Numbering | undefined {
  const { partition, writer } = used;
  if (writer === "other") return undefined;
  const stored = must(topic.copy.partitions[partition], "the partition's copy");
  if (writer !== "unknown") return markInProducerId(writer, topic.restoreId, endPositionOf(stored));
  // Retention has deleted the last batch. A restore that has skipped no records still shows in the offsets.
  const { prunedRecords, deletedRecords, end } = must(topic.partitions[partition], "the partition's records");
  const isComplete = !isSource && used.end === end;
  const isUnambiguous = hasRestoreMark(topics.get(topic.name)?.overrides ?? {}) && prunedRecords + deletedRecords === 0;
  return isComplete || isUnambiguous ? { skipped: 0, skipsDeleted: false } : undefined;
}

/** Returns its groups' offsets. */
export function planRenumbering(planning: Planning, topic: SelectedTopic): PlacedOffset[] {
  const placements = placeTopic(planning, topic);
  const fills = placements.flatMap((placement, partition) => planFill(planning, topic, partition, placement));
  planning.plan.topics.push({ kind: "renumber", ...planOpenWrite(planning, topic, fills.length > 0), fills });
  return topic.partitions
    .flatMap(({ groups }) => groups)
    .map((stored): PlacedOffset => {
      const placement = must(placements[stored.partition], "the partition's placement");
      const { found, end } = placement;
      const state = { topic: topic.name, foundEnd: found.end, wasUnfilled: found.end < end, overwrites: false };
      return { ...stored, ...state, offset: offsetOf(placement, stored.offset) };
    });
}

function placeTopic({ survey, plan, options }: Planning, topic: SelectedTopic): Placement[] {
  const placements = topic.partitions.map(placeFirst);
  const found = survey.topics.get(topic.name);
  if (found === undefined) return placements;
  let hasExpired = false;
  for (const used of found.used) {
    const { partition, start } = used;
    const placement = place(survey, topic, used);
    assert(typeof placement !== "string", "a topic with a conflict is refused");
    placements[partition] = placement;
    hasExpired ||= start > 0 && start + placement.skipped > must(topic.partitions[partition], "its records").first;
    const name = `${topic.name}-${partition}`;
    if (placement.isInexact)
      plan.problems.push(
        `${name} goes on from records that have been compacted since the interrupted run. It gets every key's newest value, but ` +
          "may get records twice, and keep deleted keys. For an exact copy, delete the topic and restore it again.",
      );
    else if (placement.missed > 0)
      plan.problems.push(
        `${name} goes on without ${counted(placement.missed, "record")} that the backup has pruned since the interrupted run.`,
      );
  }
  const isAskedFor =
    options.topics !== undefined || (options.keepRecords === true && !keepsAllRecords(found.overrides));
  if (hasExpired && isAskedFor)
    plan.problems.push(
      `Topic ${topic.name} has already deleted restored records. To get them all, restore it under another name with --as.`,
    );
  return placements;
}

function planFill(
  { plan }: Planning,
  topic: SelectedTopic,
  partition: number,
  placement: Placement,
): RenumberAction["fills"] {
  const { found, end, skipped } = placement;
  const producerId = Number(encodeMark({ ...placement, kind: "numbering", restoreId: topic.restoreId }));
  const stored = targetOf(topic.directory, topic.copy, { partition, producerId, records: end });
  const target = { ...stored, topic: topic.name, firstSequence: stored.firstSequence - skipped };
  plan.forecast.counts.records += end - found.end;
  plan.forecast.counts.bytes += must(topic.partitions[partition], "its records").estimateBytes(end - found.end);
  return found.end < end ? [{ target, from: found.end }] : [];
}
