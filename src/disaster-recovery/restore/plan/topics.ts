import { endPositionOf } from "../../backup/copies.ts";
import { POLICIES } from "../../rules/policies.ts";
import type { Configs } from "../../backup/topic-configs.ts";
import type { OffsetToCommit } from "../../../kafka/client/group-offsets.ts";
import { assert, must } from "../../../lib/assert.ts";
import { counted } from "../../../lib/text/wording.ts";
import {
  encodeMark,
  hasRestoreMark,
  markInProducerId,
  unfinishedBy,
  type Numbering,
} from "../../../kafka/marks/marks.ts";
import type { SelectedTopic } from "../select/selection.ts";
import { targetOf, type TargetPartition } from "../select/target-partition.ts";
import { keepsAllRecords } from "./configs.ts";
import { planGroups } from "./groups.ts";
import { conflictWith, placeBehind, placeFirst, type Placement } from "./placement.ts";
import type { Planning } from "./steps.ts";
import type { TargetSurvey, UsedPartition } from "./survey.ts";
import { planAroundWrites } from "./temporary-configs.ts";

/** Decides whether a topic can be restored whole, and which of its records a client still has to write. */

/** A partition that has records goes on from its own files in the backup, unless it may have stopped within a snapshot. */
export function matchEarlierRuns(survey: TargetSurvey, topic: SelectedTopic): SelectedTopic {
  const { withoutSnapshots } = topic;
  if (withoutSnapshots === undefined) return topic;
  const stored = [...topic.copy.partitions];
  const partitions = [...topic.partitions];
  for (const used of survey.topics.get(topic.name)?.used ?? []) {
    const [compacted, all] = [partitions[used.partition], withoutSnapshots.partitions[used.partition]];
    if (compacted === undefined || all === undefined) continue;
    const { skipped = 0, skipsDeleted = false } = numberingOf(survey, withoutSnapshots, used) ?? {};
    const beganWithoutSnapshot = !skipsDeleted || skipped === 0 || skipped === all.first;
    const needsSnapshot = skipped === compacted.first || used.isFirstFill === true;
    if (needsSnapshot && !beganWithoutSnapshot) continue;
    partitions[used.partition] = all;
    stored[used.partition] = must(withoutSnapshots.copy.partitions[used.partition], "the partition's copy");
  }
  return { ...topic, copy: { ...topic.copy, partitions: stored }, partitions };
}

/** Why the topic is in the way, if it is. */
export function conflictOf(survey: TargetSurvey, topic: SelectedTopic): string | undefined {
  const { name, partitions, restoreId } = topic;
  const found = survey.topics.get(name);
  if (found === undefined || survey.obstacles.has(name)) return survey.obstacles.get(name);
  // Logs on disks are written whole, so they can't go on from a client's work.
  const canContinue = POLICIES[topic.way].continuesFills;
  // Its own configs are known only to that restore.
  if (hasRestoreMark(found.overrides)) {
    const line = `${name} has the temporary configs of an unfinished restore`;
    if (!canContinue) return line;
    if (unfinishedBy(restoreId, found.overrides) === undefined) return `${line} of another backup or copy`;
  }
  if (found.partitions > partitions.length)
    return `${name} has ${found.partitions} partitions, and ${partitions.length} in the backup`;
  for (const used of found.used) {
    const result = canContinue ? place(survey, topic, used) : "has or had records";
    if (typeof result === "string") return `${name}-${used.partition} ${result}`;
  }
  return undefined;
}

/** Returns the conflict if the restore cannot go on in the partition. */
function place(survey: TargetSurvey, topic: SelectedTopic, used: UsedPartition): Placement | string {
  const selected = must(topic.partitions[used.partition], "the partition's records");
  const earlier = numberingOf(survey, topic, used);
  if (earlier !== undefined) {
    const conflict = conflictWith(selected, earlier, used);
    if (conflict !== undefined) return conflict;
    const lacksSnapshot = used.isFirstFill === true && earlier.skipped > selected.first;
    return lacksSnapshot ? "was begun from a snapshot that this run cannot use" : placeBehind(selected, earlier, used);
  }
  return used.start === used.end
    ? "has had records before"
    : "holds records that are not from this backup, or are from another copy or a restore with --keep-offsets";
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
  // No stored end names the writer. A restore that has skipped no records still shows in the offsets.
  const { prunedRecords, deletedRecords, end } = must(topic.partitions[partition], "the partition's records");
  const isComplete = !isSource && used.end === end;
  const isUnambiguous = hasRestoreMark(topics.get(topic.name)?.overrides ?? {}) && prunedRecords + deletedRecords === 0;
  return isComplete || isUnambiguous ? { skipped: 0, skipsDeleted: false } : undefined;
}

/** Returns the configs that each topic has in the end. */
export function planFills(planning: Planning): Map<string, Configs> {
  const placed = new Map(planning.topics.map((topic) => [topic, placeTopic(planning, topic)]));
  const configs = new Map<string, Configs>();
  const ends: OffsetToCommit[] = [];
  for (const [topic, placements] of placed) {
    const needsRecords = placements.some(({ found, end }) => found.end < end);
    configs.set(topic.name, planAroundWrites(planning, topic, needsRecords));
    for (const [partition, placement] of placements.entries()) {
      const { producerId } = planFill(planning, topic, partition, placement);
      const metadata = encodeMark({ kind: "restored-end", producerId });
      if (placement.end > 0) ends.push({ topic: topic.name, partition, offset: placement.end, metadata });
    }
  }
  planGroups(planning, placed);
  // Only another cluster can take a repeated restore.
  if (!planning.survey.isSource && ends.length > 0) planning.plan.steps.push({ kind: "save-ends", offsets: ends });
  return configs;
}

function placeTopic({ survey, plan, options }: Planning, topic: SelectedTopic): Placement[] {
  const placements = topic.partitions.map(placeFirst);
  const found = survey.topics.get(topic.name);
  if (found === undefined) return placements;
  let hasExpired = false;
  for (const used of found.used) {
    const { partition, start, end } = used;
    const placement = place(survey, topic, used);
    assert(typeof placement !== "string", "a topic with a conflict is refused");
    placements[partition] = placement;
    hasExpired ||= start > 0 && start + placement.skipped > must(topic.partitions[partition], "its records").first;
    const name = `${topic.name}-${partition}`;
    if (start === end)
      plan.notices.push(
        `${name} was restored before, and its records have been deleted since. It gets only newer ones.`,
      );
    if (placement.isInexact)
      plan.problems.push(
        `${name} goes on from records that have been compacted since the last restore. It gets every key's newest value, but ` +
          "may get records twice, and keep deleted keys. For an exact copy, delete the topic and restore it again.",
      );
    else if (placement.missed > 0)
      plan.problems.push(
        `${name} goes on without ${counted(placement.missed, "record")} that the backup has pruned since the last restore. ` +
          "No later run can add them. Restore more often, or raise the backup's --keep.",
      );
  }
  if (hasExpired && options.keepRecords === true && !keepsAllRecords(found.overrides))
    plan.problems.push(
      `Topic ${topic.name} has already deleted restored records, and --keep-records keeps only the others. ` +
        "To get them all, restore it under another name with --as.",
    );
  return placements;
}

function planFill(
  { plan, options }: Planning,
  topic: SelectedTopic,
  partition: number,
  placement: Placement,
): TargetPartition {
  const { found, end, skipped } = placement;
  const producerId = Number(encodeMark({ ...placement, kind: "numbering", restoreId: topic.restoreId }));
  const stored = targetOf(options.directory, topic.copy, { partition, producerId, records: end });
  const target = { ...stored, topic: topic.name, firstSequence: stored.firstSequence - skipped };
  if (found.end < end) plan.steps.push({ kind: "fill", target, from: found.end });
  plan.forecast.counts.records += end - found.end;
  plan.forecast.counts.bytes += must(topic.partitions[partition], "its records").estimateBytes(end - found.end);
  return target;
}
