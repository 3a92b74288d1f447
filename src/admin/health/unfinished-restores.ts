import { isReservation } from "../../kafka/marks/replacement.ts";
import { counted, someOf } from "../../lib/text/wording.ts";
import type { TopicFacts } from "./facts.ts";

export const UNFINISHED_RESTORE_FIX = "If it is no longer running, run the same odradek restore command again.";

/** A replaced topic is missing for a while, and then only its reservation shows the restore. Undefined if there are none. */
export function closedByRestores(
  topics: readonly Pick<TopicFacts, "name" | "isBeingRestored">[],
): string[] | undefined {
  const closed = topics.filter(({ name, isBeingRestored }) => isBeingRestored === true || isReservation(name));
  return closed.length === 0 ? undefined : closed.map(({ name }) => name);
}

export function unfinishedRestoreText(topics: readonly string[]): string {
  return `A restore has not finished, and keeps ${counted(topics.length, "topic")} closed to writes: ${someOf(topics)}.`;
}

export function unfinishedRestoreLines(topics: readonly string[] | undefined): string[] {
  return topics === undefined ? [] : [unfinishedRestoreText(topics), `  ${UNFINISHED_RESTORE_FIX}`];
}
