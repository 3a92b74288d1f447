import { obstacleText, type DeadLetterTopic } from "../../admin/dead-letters/topic.ts";
import { partitionName } from "../../admin/partitions.ts";
import type { ShareOffsetRow } from "../../admin/share-groups.ts";
import { counted, someOf } from "../../lib/text/wording.ts";

/** Undefined if the group has dropped no job, or the brokers do not say. */
export function droppedJobsNote(group: string, rows: readonly ShareOffsetRow[]): string | undefined {
  const affected = rows.filter(({ dropped = 0 }) => dropped > 0);
  if (affected.length === 0) return undefined;
  const total = (count: "dropped" | "deadLetters"): number => affected.reduce((sum, row) => sum + (row[count] ?? 0), 0);
  return (
    `group ${group} has dropped ${counted(total("dropped"), "job")} of ${someOf(affected.map(partitionName))} ` +
    `(rejected, or at the delivery limit), and has written ${counted(total("deadLetters"), "dead letter")}`
  );
}

export function deadLetterWarnings(checked: DeadLetterTopic | undefined): string[] {
  if (checked === undefined) return [];
  const { topic, obstacles } = checked;
  return obstacles.map(
    (obstacle) => `warning: dead letters cannot be written to ${topic}: ${obstacleText(topic, obstacle)}`,
  );
}
