import { saysProtected } from "../../../kafka/config/protection.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { PROTECTED_CONFIG } from "../../../kafka/protocol/extensions.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import { counted, lineIf, someOf, timeText } from "../../../lib/text/wording.ts";
import { effectiveConfigs, hasCompaction } from "../../backup/topic-configs.ts";
import type { SelectedTopic } from "../select/selection.ts";
import type { Replacement } from "../survey/reservations.ts";
import { hasConflictingIds, lacksRecordsUntil, type PresentTopic } from "./replacement.ts";

/** A replacement in the user's words. */

export function replacementLine({ topic, kind, timeMs, untilOffsets }: Replacement): string {
  const start = `This restore replaces topic ${topic}`;
  if (kind === "recreated") return `${start}, which was created again after the one in the backup had been deleted.`;
  if (untilOffsets !== undefined) return `${start} with the one in the backup, cut by --until-offset.`;
  if (timeMs === undefined) return `${start} with the one in the backup.`;
  if (kind === "rewound") return `${start} with what it was at ${timeText(timeMs)}.`;
  return `${start}, because retention or a client has deleted records that it had at ${timeText(timeMs)}.`;
}

/** The name of the topic for newer records whose partitions are unknown. */
export function separateTopicOf({ saved }: Replacement): string {
  return saved.slice(saved.lastIndexOf("/") + 1);
}

export function separationReason(replacement: Replacement): string {
  return hasConflictingIds(replacement)
    ? "their ids may be those of restored schemas"
    : "the backup does not show in which partitions their keys belong";
}

export interface Changes {
  readonly replacement: Replacement;
  readonly present: PresentTopic;
  /** With the offsets that the groups get. */
  readonly restored: SelectedTopic;
  /** Whether records with keys cannot follow the restored ones. */
  readonly separatesKeys: boolean;
}

export function describeChanges(changes: Changes): string[] {
  const { replacement, present, restored } = changes;
  const { copy } = restored;
  const records = counted(
    sumOf(restored.partitions, (one) => one.records),
    "record",
  );
  const partitions = counted(copy.partitions.length, "partition");
  const instead =
    present.partitions.length === copy.partitions.length ? "" : ` instead of ${present.partitions.length}`;
  const protection = saysProtected(present.configs[PROTECTED_CONFIG]) ? ", although it is protected" : "";
  const lines = [
    `Close it to writes, and save it in ${replacement.saved}.`,
    `Delete it${protection}, and create it with ${partitions}${instead}.`,
    `Restore ${records} from copy ${copy.number}, which was last backed up at ${timeText(copy.seenMs)}.`,
    ...describeNewerRecords(changes),
    ...describeConfigs(changes),
    ...describeGroups(changes),
  ];
  return [`Plan for topic ${present.name}:`, ...lines.map((line) => `  - ${line}`)];
}

function describeNewerRecords({ replacement, present, restored, separatesKeys }: Changes): string[] {
  const { kind, timeMs = 0 } = replacement;
  if (kind === "emptied") return ["Keep its newer records, at their offsets."];
  if (kind === "rewound") {
    if (lacksRecordsUntil(replacement, restored.copy))
      return [
        `Keep its own records up to ${timeText(timeMs)}. The later ones are then only in the saved topic.`,
        ...lineIf(
          hasCompaction(effectiveConfigs(present)),
          "If compaction has removed a value that no backup had copied, its key gets the value of the last backup, or none.",
        ),
        ...lineIf(
          restored.copy.topicId !== present.topicId,
          "Bring back none that a restore since that backup has left out. For those, restore from the topic that it saved.",
        ),
      ];
    return ["Leave out all its other records. They are then only in the saved topic."];
  }
  const ends = sumOf(present.partitions, ({ sourceStart = 0, next }) => next - sourceStart);
  const newer = `Put its newer records (about ${ends}) behind the restored ones.`;
  if (hasConflictingIds(replacement))
    return [
      `Put its newer records into topic ${separateTopicOf(replacement)}, because ${separationReason(replacement)}.`,
    ];
  if (!separatesKeys) return [newer];
  return [
    `${newer} But if any has a key, put them into topic ${separateTopicOf(replacement)}, ` +
      `because ${separationReason(replacement)}.`,
  ];
}

function describeConfigs({ present, restored: { copy } }: Changes): string[] {
  const keys = new Set([...Object.keys(present.configs), ...Object.keys(copy.configs)]);
  return [...keys]
    .filter((key) => key !== STANDBY_CONFIG && present.configs[key] !== copy.configs[key])
    .toSorted()
    .map((key) => {
      const [from, to] = [present, copy].map(({ configs }) => configs[key] ?? "the default");
      return `Change ${key} from ${from} to ${to}.`;
    });
}

function describeGroups({ replacement, present, restored }: Changes): string[] {
  const found = new Map(present.groups.map(({ group, partition, offset }) => [`${partition} ${group}`, offset]));
  const moves = restored.copy.groups.flatMap(({ group, partition, offset: stored }) => {
    const offset = Math.min(stored, restored.partitions[partition]?.cutOffset ?? Infinity);
    const from = replacement.continuesCopy ? found.get(`${partition} ${group}`) : undefined;
    if (from === offset) return [];
    return `${group} ${from === undefined ? "" : `from offset ${from} `}to offset ${offset} of ${present.name}-${partition}`;
  });
  return lineIf(moves.length > 0, `Move these groups: ${someOf(moves)}.`);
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
    (replacement.kind === "emptied" || lacksRecordsUntil(replacement, copy)) && lost.length > 0,
    `These records were deleted before any backup had copied them, and stay lost: ${someOf(lost)}.`,
  );
}
