import { saysProtected } from "../../../kafka/config/protection.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { PROTECTED_CONFIG } from "../../../kafka/protocol/extensions.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import { counted, lineIf, someOf, timeText } from "../../../lib/text/wording.ts";
import { storedRecordsOf } from "../../backup/copies.ts";
import type { TopicCopy } from "../../backup/format/manifest.ts";
import { effectiveConfigs, hasCompaction } from "../../backup/topic-configs.ts";
import { positionKey } from "../select/past-runs.ts";
import { positionsOf, type SelectedTopic } from "../select/selection.ts";
import type { ReplaceAction } from "./actions.ts";
import { changesBetween } from "./configs.ts";
import { placeOffsets } from "./copy.ts";
import { describeGaps, describeMargin } from "./old-ends.ts";
import { mergedPositions, newerRecordsOf } from "./replace.ts";
import {
  hasConflictingIds,
  keepsOwnRecords,
  separateTopicOf,
  separationReason,
  type Replacement,
} from "./replacement.ts";
import type { PresentTopic } from "./survey.ts";

/** A replacement in the user's words. */

function replacementLine({ topic, kind, timeMs, untilOffsets, hasHoles, isStreamsState }: Replacement): string {
  const start = `This restore replaces topic ${topic}`;
  if (kind === "recreated") return `${start}, which was created again after the one in the backup had been deleted.`;
  if (untilOffsets !== undefined) return `${start} with the one in the backup, cut by --until-offset.`;
  if (timeMs === undefined) return `${start} with the one in the backup.`;
  const run = isStreamsState === true ? "the last backup before " : "";
  if (kind === "rewound") return `${start} with what it was at ${run}${timeText(timeMs)}.`;
  const cause = hasHoles === true ? "compaction or damage" : "retention or a client";
  return `${start}, because ${cause} has deleted records that it had at ${timeText(timeMs)}.`;
}

export function describeReplacement(action: ReplaceAction): string[] {
  const { replacement, present, topic, stage, reservation } = action;
  const { copy } = topic;
  const records = counted(
    sumOf(topic.partitions, (one) => one.records),
    "record",
  );
  const partitions = counted(copy.partitions.length, "partition");
  const instead =
    present.partitions.length === copy.partitions.length ? "" : ` instead of ${present.partitions.length}`;
  const protection = saysProtected(present.configs[PROTECTED_CONFIG]) ? ", although it is protected" : "";
  const creation = `create it with ${partitions}${instead} and ${counted(action.replicas, "replica")}.`;
  const first = {
    present: [`Close it to writes, and save it in ${replacement.saved}.`, `Delete it${protection}, and ${creation}`],
    deleted: [`It is saved in ${replacement.saved}, and deleted, so ${creation}`],
    filling: [`It is saved in ${replacement.saved}. Delete the half-restored topic, and ${creation}`],
    opened: ["It is restored, so only release its name."],
  };
  const rest = [
    `Restore ${records} from copy ${copy.number}, which was last backed up at ${timeText(copy.seenMs)}.`,
    ...describeNewerRecords(action),
    ...describeConfigs(action),
    ...describeGroups(action),
  ];
  const takeOver =
    replacement.owner === undefined
      ? "Take over from a restore of 0.12.0, which gives no sign of life. Make sure that it has ended."
      : "Take over from an earlier restore, which has stopped.";
  const lines = [...lineIf(reservation !== undefined, takeOver), ...first[stage], ...(stage === "opened" ? [] : rest)];
  // The topic's own records fill the offsets between the copy's end and the old one.
  const describeSkips = keepsOwnRecords(replacement, copy) ? describeMargin : describeGaps;
  return [
    replacementLine(replacement),
    `Plan for topic ${topic.name}:`,
    ...lines.map((line) => `  - ${line}`),
    ...describeSkips(stage === "opened" ? [] : [topic]),
  ];
}

function describeNewerRecords(action: ReplaceAction): string[] {
  const { replacement, present, topic: restored, partitioner, uncopied } = action;
  const count = newerRecordsOf(action);
  if (replacement.kind === "rewound") return describeCut(action);
  if (replacement.kind === "emptied")
    return [
      `Keep its ${counted(count, "newer record")}, at their offsets.`,
      ...lineIf(
        replacement.hasHoles === true && uncopied.compacted > 0,
        `Compaction has removed ${counted(uncopied.compacted, "newer record")} before any backup had copied them. These stay lost.`,
      ),
    ];
  const newer = `Put its newer records (about ${count}) behind the restored ones.`;
  if (hasConflictingIds(replacement))
    return [
      `Put its newer records into topic ${separateTopicOf(replacement)}, because ${separationReason(replacement)}.`,
    ];
  if (partitioner !== undefined || present.partitions.length === restored.partitions.length) return [newer];
  return [
    `${newer} But if any has a key, put them into topic ${separateTopicOf(replacement)}, ` +
      `because ${separationReason(replacement)}.`,
  ];
}

function describeCut(action: ReplaceAction): string[] {
  const { replacement, present, topic, uncopied } = action;
  if (!replacement.continuesCopy) return ["Leave out all its other records. They are then only in the saved topic."];
  const cuts = present.partitions.flatMap(({ next: end }, partition) => {
    const own = uncopied.partitions[partition];
    const cut =
      own === undefined
        ? (topic.partitions[partition]?.cutOffset ?? topic.copy.partitions[partition]?.next)
        : own.cutOffset;
    return cut !== undefined && cut < end ? `${topic.name}-${partition} from offset ${cut} to ${end - 1}` : [];
  });
  const keepsOwn = uncopied.partitions.some((own) => own !== undefined);
  return [
    ...lineIf(keepsOwn, `Keep ${counted(newerRecordsOf(action), "record")} from between that backup and that time.`),
    cuts.length > 0
      ? `Leave out ${someOf(cuts)}. Those records are then only in the saved topic.`
      : "Leave out none of its records, because none is later. If you have expected some, check their timestamps.",
    ...lineIf(
      keepsOwn && hasCompaction(effectiveConfigs(present)),
      "If compaction has removed a value that no backup had copied, its key gets the value of the last backup, or none.",
    ),
    ...lineIf(
      keepsOwn && topic.copy.topicId !== present.topicId,
      "Bring back none that a restore since that backup has left out. For those, restore from the topic that it saved.",
    ),
  ];
}

function describeConfigs({ present, configs }: ReplaceAction): string[] {
  const keys = changesBetween(present.configs, configs)
    .map(({ name }) => name)
    .filter((key) => key !== STANDBY_CONFIG);
  const lines = keys
    .toSorted()
    .map((key) => `Change ${key} from ${present.configs[key] ?? "the default"} to ${configs[key] ?? "the default"}.`);
  return [...lines, `Keep its ${keys.length > 0 ? "other " : ""}configs, and all users and ACLs.`];
}

function describeGroups(action: ReplaceAction): string[] {
  const { replacement, present, topic } = action;
  const found = new Map(positionsOf(present).map((position) => [positionKey(position), position.offset]));
  const moves = placeOffsets(topic, mergedPositions(action, present), false).flatMap((position) => {
    const { group, partition, offset } = position;
    const from = replacement.continuesCopy ? found.get(positionKey(position)) : undefined;
    if (from === offset) return [];
    return `${group} ${from === undefined ? "" : `from offset ${from} `}to offset ${offset} of ${topic.name}-${partition}`;
  });
  return lineIf(moves.length > 0, `Move these groups: ${someOf(moves)}.`);
}

export function separateTopicLine(replacement: Replacement, saved: TopicCopy): string {
  return (
    `Topic ${separateTopicOf(replacement)} has the ${counted(storedRecordsOf(saved), "newer record")} of ${replacement.topic}, ` +
    `because ${separationReason(replacement)}. No group reads it yet, and it has no ACLs of its own.`
  );
}

export function unorderedLines({ topic }: Replacement, partitions: readonly number[]): string[] {
  return lineIf(
    partitions.length > 0,
    `The timestamps of ${someOf(partitions.map((partition) => `${topic}-${partition}`))} are missing or out of order. A partition ` +
      "ends before its first record that may be from after --until, so some older ones may be only in the saved topic.",
  );
}

/** The records that were written after the last backup, and deleted before the topic was saved. */
export function lostRecordsLines(replacement: Replacement, { copy }: SelectedTopic, saved: PresentTopic): string[] {
  const lost = copy.partitions.flatMap(({ next }, partition) => {
    const start = saved.partitions[partition]?.sourceStart ?? 0;
    return start > next ? `${copy.name}-${partition} from offset ${next} to ${start - 1}` : [];
  });
  return lineIf(
    keepsOwnRecords(replacement, copy) && lost.length > 0,
    `These records were deleted before any backup had copied them, and stay lost: ${someOf(lost)}.`,
  );
}
