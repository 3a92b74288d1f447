import { endPositionOf } from "../../backup/copies.ts";
import { OperationalError } from "../../../lib/error.ts";
import { hasRestoreMark, markInProducerId } from "../../../kafka/marks/marks.ts";
import type { RestoredEnds, SelectedTopic } from "../select/selection.ts";
import type { FoundTopic, TargetSurvey } from "./survey.ts";

/** Decides which records the target of a repeated restore already has, so that a run need not read their files. */

/** An unfinished topic is read whole, because the run that turns its retention on warns of what that will delete. */
export function restoredEnds(topic: SelectedTopic, found: FoundTopic | undefined): RestoredEnds {
  return found === undefined || hasRestoreMark(found.overrides) ? new Map() : reachedPositions(topic, found);
}

function reachedPositions({ copy, restoreId }: SelectedTopic, found: FoundTopic | undefined): RestoredEnds {
  const positions = new Map<number, number>();
  for (const { partition, writer, end } of found?.used ?? []) {
    const stored = copy.partitions[partition];
    if (stored === undefined || typeof writer !== "number") continue;
    const numbering = markInProducerId(writer, restoreId, endPositionOf(stored));
    if (numbering !== undefined) positions.set(partition, end + numbering.skipped);
  }
  return positions;
}

/** Throws ERR_RESTORE if a partition now needs files that the run has not verified. */
export function requireRestoredEnds(topics: readonly SelectedTopic[], survey: Pick<TargetSurvey, "topics">): void {
  for (const topic of topics) {
    const reached = reachedPositions(topic, survey.topics.get(topic.name));
    for (const [partition, { unreadEnd }] of topic.partitions.entries()) {
      const neededEnd = Math.max(unreadEnd, topic.withoutSnapshots?.partitions[partition]?.unreadEnd ?? 0);
      if ((reached.get(partition) ?? 0) >= neededEnd) continue;
      throw new OperationalError(
        "ERR_RESTORE",
        `nothing was restored, because ${topic.name}-${partition} lost records while the backup was read. Run the restore again`,
      );
    }
  }
}
